#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_set>
#include <vector>

#include "server/net/handle.h"
#include "server/net/io/mail.h"
#include "server/net/io/socket.h"

namespace redraft::net::io {

// A request from the main loop to a socket's I/O thread.
struct Order {
  enum class Kind : std::uint8_t {
    kAdopt,      // take over the socket
    kRead,       // start reading
    kStop,       // stop reading
    kWrite,      // write the payload
    kWriteText,  // write the queue's next long string
    kTell,       // report when everything is written
    kRest,       // free the buffers that an idle connection does not need
    kGiveBack,   // return the socket to the main loop, if everything is written
    kClose,
  };
  Socket* socket;
  Kind kind;
  std::uint32_t size = 0;
};

// An event that an I/O thread reports to the main loop.
struct News {
  enum class Kind : std::uint8_t {
    kInput,    // the payload was read from the client
    kMore,     // there is more to read, and the thread waits for kRead
    kWritten,  // only reports `written`
    kEnd,      // the client will send no more input
    kDeaf,     // the socket cannot be written to; unwritten output is discarded
    kGivenBack,
    kStays,   // kGiveBack was declined because output remains to be written
    kClosed,  // the thread no longer uses the socket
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
  // `news` must outlive the thread. `name` is shown by ps -T.
  Thread(const std::string& name, Mailbox<News>& news);
  // Stops watching the sockets. Their owner closes them.
  ~Thread();
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  [[nodiscard]] Mailbox<Order>& orders() { return orders_; }

 private:
  void run();
  void carry_out_orders();
  void carry_out(const Order& order, std::string_view bytes);
  template <class Work>
  void guard(Socket& socket, Work work) noexcept;
  void adopt(Socket& socket);
  void leave(Socket& socket, News::Kind how);

  void watch(Socket& socket);
  void ready(Socket& socket, bool failed, int events);
  void read(Socket& socket);
  void unseal(Socket& socket);
  void end(Socket& socket);
  void lose_reader(Socket& socket);

  void write(Socket& socket, std::string_view bytes);
  void write_text(Socket& socket, std::string text);
  void write_more(Socket& socket);
  void write_sealed(Socket& socket);
  [[nodiscard]] std::size_t send(Socket& socket, std::string_view bytes);
  void wrote(Socket& socket, std::size_t size);

  void tell(Socket& socket, News::Kind kind, std::size_t size = 0);
  void tell_written();
  void send_news();

  Loop loop_;
  UniqueHandle<uv_timer_t> debts_due_;
  Mailbox<Order> orders_;
  Mailbox<News>& news_box_;
  Mail<Order> taken_;
  Mail<News> news_;
  bool urgent_ = false;               // there are events to send to the main loop
  std::vector<Socket*> debts_;        // sockets that may have unreported writes
  std::vector<char> sealed_input_;    // buffer for ciphertext; empty until the first TLS client
  std::unordered_set<Socket*> mine_;  // all sockets on this thread
  std::thread thread_;
};

}  // namespace redraft::net::io
