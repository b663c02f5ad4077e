#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <string_view>

#include "server/net/clients/client_sink.h"
#include "server/net/handle.h"
#include "server/net/io/socket.h"
#include "server/net/io/thread.h"
#include "server/net/passed_client.h"
#include "server/net/tls/codec.h"
#include "server/replica/session.h"
#include "server/replica/settings.h"

namespace redraft::net {

class Clients;

// One client connection: the socket of one replica::Session. Reads straight into the session's input; writes its output
// once per turn. Owned by `Clients`, which also decides when it goes.
class Client {
 public:
  // Starts to read. `clients` outlives it. `tls`: null on a plain connection, else open.
  Client(Clients& clients, UniqueStream socket, replica::Session& session, std::uint64_t number,
         std::unique_ptr<tls::Codec> tls);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  [[nodiscard]] replica::Session& session() { return session_; }
  [[nodiscard]] const replica::Session& session() const { return session_; }
  [[nodiscard]] std::uint64_t number() const { return number_; }

  // Who does not want input: the replica, or the host because too much of it waits behind a held request, because all
  // clients together have sent too much of unfinished ones, or because a script runs and it is busy already.
  enum class Pause : std::uint8_t { kReplica = 1, kFull = 2, kCrowd = 4, kScript = 8 };
  void pause(Pause reason);
  void resume(Pause reason);
  [[nodiscard]] bool paused(Pause reason) const { return (pauses_ & static_cast<std::uint8_t>(reason)) != 0; }
  // Writes what the session has, one system call if the kernel takes all of it. What it does not take is left to libuv,
  // and later output waits in the session. What a client that is gone should have got goes nowhere.
  void flush();
  // By TLS: takes what came with the end of the handshake.
  void begin();
  // Outside the main loop's run (busy_clients.h): what there is to read, at once. libuv's view of the socket stays
  // true, since it asks the kernel anew whenever its loop runs.
  void read_now();
  [[nodiscard]] bool reading() const { return reading_; }
  [[nodiscard]] int descriptor() const { return session_.address().fd; }
  // No more input; gone once everything is written.
  void close_after_output();
  // No more input or output, now. The session is told by `Clients`.
  void close();

  // The connection for somebody else to go on with; this object is to be closed then.
  [[nodiscard]] std::unique_ptr<PassedClient> pass();

  [[nodiscard]] bool closed() const { return socket_ == nullptr; }

  // Whether an I/O thread reads and writes the socket (io/threads.h).
  [[nodiscard]] bool on_io_thread() const { return io_socket_ != nullptr; }
  // Moves the socket to an I/O thread, or asks for its return. Does nothing if the connection is not ready to move.
  void switch_thread();
  // Handles an event from the socket's I/O thread.
  void handle_event(const io::IoEvent& event, std::string_view bytes);
  // Asks the I/O thread to report as soon as all output is written.
  void request_flush_notice();
  // Everything the replica has answered is in the kernel's hands.
  [[nodiscard]] bool all_written() const { return session_.output_at_host == 0 && unsent_in_session() == 0; }
  [[nodiscard]] std::size_t unsent_bytes() const { return session_.unsent(); }
  // Closing or gone, and nothing is left to be run or written.
  [[nodiscard]] bool finished() const;

  // Has exceeded client-output-buffer-limit: hard_bytes now, or soft_bytes for all of soft_seconds.
  [[nodiscard]] bool over_limit(const replica::OutputLimit& limit, std::uint64_t now_us);

  // A large buffer that was kept for its next output is not needed, as it seems.
  void give_back_output();
  void shrink_buffers();

  [[nodiscard]] std::size_t unparsed_bytes() const { return session_.input.size(); }

  // Of Clients.
  bool queued_for_flush = false;
  std::size_t counted_bytes = 0;  // unparsed ones, as they were counted last
  std::size_t kept_bytes = 0;     // of a large output buffer that it keeps while it is empty
  std::size_t counted_unsent = 0;
  std::uint64_t crowd_place = 0;  // 0: in no crowd
  std::uint64_t stuck_at = 0;     // bytes_out when it was looked at last, while it sends but does not read
  std::uint32_t stuck_s = 0;

  // Of ClientEviction.
  std::size_t counted_memory = 0;
  std::uint64_t memory_epoch = 0;

 private:
  struct Write;

  // libuv's callbacks. Nothing is thrown through it: what goes wrong with one client's bytes is that client's end, and
  // what goes wrong with the turn that they begin is the process's.
  static void allocate(uv_handle_t* handle, std::size_t suggested, uv_buf_t* buffer) noexcept;
  static void read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) noexcept;
  static void written(uv_write_t* request, int status) noexcept;
  template <class Work>
  void guard(Work work) noexcept;
  void received(ssize_t size, const uv_buf_t& buffer);
  void take_sealed();
  void hang_up();
  void lose_reader();
  void read_or_stop();
  [[nodiscard]] bool wants_input() const { return pauses_ == 0 && !closing_ && !session_.half_closed; }
  [[nodiscard]] std::size_t unsent_in_session() const { return session_.output().size() - session_.output_sent; }
  void wrote(std::size_t size);
  void keep_output();
  void empty_output();
  void flush_sealed();
  void flush_to_io_thread();
  void take_input(std::string_view bytes);
  void take_written(std::size_t size);
  void return_to_main_loop();
  void write_rest(std::unique_ptr<Write> write);
  void write_more(std::unique_ptr<Write> write);
  [[nodiscard]] bool seal(Write& write);
  void take_back(std::string& bytes);

  Clients& clients_;
  UniqueStream socket_;
  std::unique_ptr<io::Socket> io_socket_;  // while another thread reads and writes `socket_`
  replica::Session& session_;
  std::uint64_t number_;  // position in the order of connections, never reused
  std::unique_ptr<tls::Codec> tls_;
  std::size_t read_size_;
  std::uint64_t soft_limit_since_us_ = 0;
  std::uint8_t pauses_ = 0;
  bool reading_ = false;
  bool allocating_ = false;
  bool closing_ = false;  // close_after_output
};

}  // namespace redraft::net
