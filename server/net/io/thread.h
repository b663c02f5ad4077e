#pragma once

#include <uv.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_set>
#include <vector>

#include "server/net/handle.h"
#include "server/net/io/queue.h"
#include "server/net/io/socket.h"

namespace redraft::net::io {

// A request from the main loop to a socket's I/O thread.
struct IoRequest {
  enum class Kind : std::uint8_t {
    kAdopt,  // take over the socket
    kStartReading,
    kStopReading,
    kWrite,              // write the payload
    kWriteString,        // write the queue's next long string
    kNotifyWhenFlushed,  // report when everything is written
    kShrinkBuffers,      // free the buffers that an idle connection does not need
    kReturn,             // return the socket to the main loop, if everything is written
    kClose,
  };
  Socket* socket;
  Kind kind;
  std::uint32_t size = 0;
};

// An event that an I/O thread reports to the main loop.
struct IoEvent {
  enum class Kind : std::uint8_t {
    kInput,        // the payload was read from the client
    kReadPaused,   // there is more to read, and the thread waits for kStartReading
    kWritten,      // the event only reports the field `written`
    kEndOfInput,   // the client will send no more input
    kWriteFailed,  // the socket cannot be written to; unwritten output is discarded
    kReturned,
    kReturnDeclined,  // kReturn was declined because output remains to be written
    kClosed,          // the thread no longer uses the socket
  };
  Socket* socket;
  Kind kind;
  std::uint32_t size = 0;
  std::uint64_t written = 0;  // reply bytes that the kernel has accepted since the previous event
};

// An I/O thread, which reads and writes the sockets of many clients for the main loop and handles their TLS. It does
// not interpret the data (docs/internals/decisions/0015-io-threads.md).
class Thread {
 public:
  // `events` must outlive the thread. `name` is shown by ps -T.
  Thread(const std::string& name, Channel<IoEvent>& events);
  // Stops watching the sockets. Their owner closes them.
  ~Thread();
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  [[nodiscard]] Channel<IoRequest>& requests() { return request_channel_; }

 private:
  void run();
  void execute_requests();
  void execute(const IoRequest& request, std::string_view bytes);
  template <class Work>
  void guard(Socket& socket, Work work) noexcept;
  void adopt(Socket& socket);
  void release(Socket& socket, IoEvent::Kind how);

  void watch(Socket& socket);
  void ready(Socket& socket, bool failed, int events);
  void read(Socket& socket);
  void decrypt(Socket& socket);
  void end_input(Socket& socket);
  void fail_writes(Socket& socket);

  void write(Socket& socket, std::string_view bytes);
  void write_string(Socket& socket, std::string text);
  void write_more(Socket& socket);
  void write_encrypted(Socket& socket);
  [[nodiscard]] std::size_t send(Socket& socket, std::string_view bytes);
  void wrote(Socket& socket, std::size_t size);

  void add_event(Socket& socket, IoEvent::Kind kind, std::size_t size = 0);
  void report_writes();
  void send_events();

  Loop loop_;
  UniqueHandle<uv_timer_t> report_timer_;
  Channel<IoRequest> request_channel_;
  Channel<IoEvent>& event_channel_;
  Queue<IoRequest> requests_;
  Queue<IoEvent> events_;
  bool has_events_ = false;                 // there are events to send to the main loop
  std::vector<Socket*> unreported_writes_;  // sockets that may have unreported writes
  std::vector<char> ciphertext_input_;      // buffer for ciphertext; empty until the first TLS client
  std::unordered_set<Socket*> sockets_;     // all sockets on this thread
  std::thread thread_;
};

}  // namespace redraft::net::io
