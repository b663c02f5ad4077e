#pragma once

#include <uv.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "server/multiplex/byte_stream.h"
#include "server/net/clients/client_sink.h"
#include "server/net/handle.h"
#include "server/net/io/socket.h"
#include "server/net/io/thread.h"
#include "server/net/io/threads.h"
#include "server/net/passed_client.h"
#include "server/net/tls/codec.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"

namespace redraft::net {

class Client;

// The calls from a Client to the collection that owns it. `Clients` implements them.
class ClientOwner {
 public:
  virtual ~ClientOwner() = default;
  [[nodiscard]] virtual ClientSink& sink() = 0;
  // Returns the shared buffer into which TLS ciphertext is read. The caller must decrypt the data at once.
  [[nodiscard]] virtual std::span<char> sealed_input() = 0;
  virtual void output_ready(Client& client) = 0;
  virtual void count_unsent(Client& client) = 0;
  [[nodiscard]] virtual io::Threads& threads() = 0;
  // Enforces the input limits after a client has sent data. Closes the client if it exceeds client-query-buffer-limit.
  // Pauses reading if too much input follows a request that has to wait, so that TCP makes the client wait
  // (architecture, "Backpressure"). While all clients together exceed client-memory-max, clients with long incomplete
  // requests are read one at a time.
  virtual void check_input(Client& client) = 0;
  // Has `Client::on_closed_unread` called when the client closes its socket, which is no longer read.
  virtual void watch_for_close(Client& client) = 0;
  // Closes a client after an error that affects only that client, and logs the reason.
  virtual void give_up(Client& client, std::string_view why) = 0;
  // Closes a client immediately and discards its unsent replies.
  virtual void drop(Client& client) = 0;
  // Returns whether a client may keep an emptied output buffer of this capacity until the next `sweep`.
  [[nodiscard]] virtual bool may_keep_output(Client& client, std::size_t capacity) = 0;
};

// One client connection: the socket of one replica::Session, or its stream of a proxy's link. It reads into the
// session's input buffer, and writes the session's output once per event loop iteration. `Clients` owns it and decides
// when to close it.
class Client final : private multiplex::ByteStream::Owner {
 public:
  // Starts reading from the socket. `clients` must outlive this object. `tls` is null for a plaintext connection;
  // otherwise its handshake must be complete.
  Client(ClientOwner& clients, UniqueStream socket, replica::Session& session, std::uint64_t number,
         std::unique_ptr<tls::Codec> tls);
  Client(ClientOwner& clients, std::unique_ptr<multiplex::ByteStream> stream, replica::Session& session,
         std::uint64_t number);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  [[nodiscard]] replica::Session& session() { return session_; }
  [[nodiscard]] const replica::Session& session() const { return session_; }
  [[nodiscard]] std::uint64_t number() const { return number_; }

  // The reasons for pausing reads from the socket. kReplica: the replica asked for the pause. kFull: too much input is
  // buffered after a request that has to wait. kCrowd: the incomplete requests of all clients together exceed
  // client-memory-max. kScript: a script is running, and this client's input has to wait until the script ends.
  enum class Pause : std::uint8_t { kReplica = 1, kFull = 2, kCrowd = 4, kScript = 8 };
  void pause(Pause reason);
  void resume(Pause reason);
  [[nodiscard]] bool paused(Pause reason) const { return (pauses_ & static_cast<std::uint8_t>(reason)) != 0; }
  // Writes the session's output, with one system call if the kernel accepts all of it. libuv sends any remainder, and
  // later output waits in the session meanwhile. Output for a client that has disconnected is discarded.
  void flush();
  // For a TLS client, processes the input that arrived together with the end of the handshake.
  void begin();
  // Reads the available input immediately, from outside the event loop (busy_clients.h). This does not confuse libuv,
  // which polls the socket again whenever its loop runs.
  void read_now();
  [[nodiscard]] bool reading() const { return reading_; }
  [[nodiscard]] int descriptor() const { return session_.address().fd; }
  // Records that the client has closed or half-closed its connection, although not all of its input has been read.
  void on_closed_unread(bool gave_up) override;
  // Stops reading, unless the session is dismissed. The connection is closed once all output has been written.
  void close_after_output();
  // Closes the socket immediately. `Clients` notifies the replica later.
  void close();

  // Returns the connection so that the proxy or a link can take it over. The caller must then close this object.
  [[nodiscard]] std::unique_ptr<PassedClient> pass();

  [[nodiscard]] bool closed() const { return socket_ == nullptr && stream_ == nullptr; }
  [[nodiscard]] bool on_link() const { return session_.address().on_link; }
  void note_link_waits() {
    session_.waits_for_link = stream_ != nullptr && stream_->waits_for_link();
    session_.is_queued_at_proxy = stream_ != nullptr && stream_->take_queued();
  }
  [[nodiscard]] uv_loop_t* loop() const { return socket_->handle.loop; }

  // Whether an I/O thread reads and writes the socket (io/threads.h).
  [[nodiscard]] bool on_io_thread() const { return io_socket_ != nullptr; }
  // Moves the socket to an I/O thread, or asks for its return. Does nothing if the connection is not ready to move.
  void switch_thread();
  // Handles an event from the socket's I/O thread.
  void handle_event(const io::IoEvent& event, std::string_view bytes);
  // Asks the I/O thread to report as soon as all output is written.
  void request_flush_notice();
  // Returns true if the kernel has accepted all replies for this client.
  [[nodiscard]] bool all_written() const { return session_.output_at_host == 0 && unsent_in_session() == 0; }
  [[nodiscard]] std::size_t unsent_bytes() const { return session_.unsent(); }
  // Returns true if the connection is closing or half-closed, and has nothing left to run or write.
  [[nodiscard]] bool finished() const;
  // Returns true if the next request waits, and is dropped if the client gives up.
  [[nodiscard]] bool can_abandon() const {
    return session_.held(replica::Hold::kClientPause) || session_.held(replica::Hold::kNoLeader);
  }

  // Returns true if the unsent output has reached client-output-buffer-limit: the hard limit now, or the soft limit for
  // longer than soft_seconds.
  [[nodiscard]] bool over_limit(const replica::OutputLimit& limit, std::uint64_t now_us);

  // Frees the large output buffer that was kept for later replies, if the buffer is empty.
  void give_back_output();
  void shrink_buffers();

  [[nodiscard]] std::size_t unparsed_bytes() const { return session_.input.size(); }
  // Returns true if the client is deadlocked: its requests wait until it reads replies, but it apparently reads only
  // after sending more than its query buffer holds. Call it once a second.
  [[nodiscard]] bool is_stuck();

  // The following members are bookkeeping for the class `Clients`.
  std::size_t* count = nullptr;  // the count for maxclients that includes this client, if there is one
  bool queued_for_flush = false;
  bool is_watched_for_close = false;
  std::size_t counted_bytes = 0;  // this client's unparsed input bytes, as last added to the total of all clients
  std::size_t kept_bytes = 0;     // capacity of the large output buffer that this client may keep while it is empty
  std::size_t counted_unsent = 0;
  std::uint64_t crowd_place = 0;   // position in the queue of clients that wait for client-memory-max; 0 if not queued
  std::size_t counted_memory = 0;  // its memory, as last added to the total for maxmemory-clients

 private:
  struct Write;

  // These are libuv's callbacks, so no exception may leave them. An exception while handling one client's data closes
  // that client. An exception while beginning the event loop iteration terminates the process.
  static void allocate(uv_handle_t* handle, std::size_t suggested, uv_buf_t* buffer) noexcept;
  static void read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) noexcept;
  static void written(uv_write_t* request, int status) noexcept;
  template <class Work>
  void guard(Work work) noexcept;
  void on_data(std::string_view bytes) override;
  void on_end(multiplex::End end) override;
  void on_written() override { clients_.output_ready(*this); }
  void on_mark(std::uint64_t mark) override { clients_.sink().client_marked(session_, mark); }
  void flush_to_stream();
  void received(ssize_t size, const uv_buf_t& buffer);
  void take_sealed();
  void hang_up();
  void lose_reader();
  void read_or_stop();
  [[nodiscard]] bool takes_input() const { return !closing_ || session_.held(replica::Hold::kLeaving); }
  // The end of the input must be seen before a request that waits can run. The rest only moves here from the kernel.
  [[nodiscard]] bool reads_to_end() const { return closed_unread_ && can_abandon() && !paused(Pause::kScript); }
  [[nodiscard]] bool wants_input() const {
    return (pauses_ == 0 || reads_to_end()) && takes_input() && !session_.half_closed;
  }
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

  ClientOwner& clients_;
  UniqueStream socket_;
  std::unique_ptr<io::Socket> io_socket_;          // set while an I/O thread reads and writes `socket_`
  std::unique_ptr<multiplex::ByteStream> stream_;  // set instead of `socket_` for a client on a link
  replica::Session& session_;
  std::uint64_t number_;  // position in the order of connections, never reused
  std::unique_ptr<tls::Codec> tls_;
  std::size_t read_size_;
  std::uint64_t soft_limit_since_us_ = 0;
  std::uint8_t pauses_ = 0;
  bool reading_ = false;
  bool allocating_ = false;
  bool closing_ = false;  // `close_after_output` has been called
  bool closed_unread_ = false;
  bool gave_up_ = false;  // it has half-closed after waiting for a reply, and not right after sending
  replica::StallWatch reading_replies_;
};

}  // namespace redraft::net
