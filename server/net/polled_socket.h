#pragma once

#include <uv.h>

#include <condition_variable>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "base/unique_fd.h"
#include "server/multiplex/byte_stream.h"
#include "server/net/handle.h"
#include "server/net/lingering_sockets.h"
#include "server/net/tls/codec.h"

namespace redraft::net {

class PolledSocket;

// Holds the read buffers, the heartbeat thread and the closing sockets for all PolledSockets of one event loop. It must
// outlive them.
class SocketGroup {
 public:
  // `wake` is called before a socket handles an event. It must not destroy a socket.
  explicit SocketGroup(std::function<void()> wake = [] {}) : wake_(std::move(wake)) {}
  ~SocketGroup();
  SocketGroup(const SocketGroup&) = delete;
  SocketGroup& operator=(const SocketGroup&) = delete;

  // Calls `end_if_untrusted` for the sockets that are links to other processes.
  void end_untrusted_links(const tls::Context& context);

  LingeringSockets lingering;  // the group's owner advances them

 private:
  friend class PolledSocket;

  static constexpr std::size_t kReadSize = std::size_t{256} << 10;
  static constexpr std::size_t kPlainSize = 2 * kReadSize;  // TLS may complete a record that began in an earlier read

  void start_heartbeats(PolledSocket& socket);
  void stop_heartbeats(PolledSocket& socket);
  void send_heartbeats();

  std::function<void()> wake_;
  std::unique_ptr<char[]> input_ = std::make_unique_for_overwrite<char[]>(kReadSize);
  std::unique_ptr<char[]> plain_ = std::make_unique_for_overwrite<char[]>(kPlainSize);

  std::mutex mutex_;  // guards `beating_` and `stopped_`
  std::condition_variable stop_;
  std::vector<PolledSocket*> beating_;
  bool stopped_ = false;
  std::thread thread_;
};

// Takes a socket from libuv. The result is not valid if the process has no file descriptor left.
[[nodiscard]] UniqueFd take_descriptor(UniqueStream socket);

// A connected socket of the proxy port, a link or MIGRATE, with or without TLS. libuv only polls it. The class does its
// own writing, so that the heartbeat thread can continue a write while the event loop is busy.
class PolledSocket final : public multiplex::Socket {
 public:
  PolledSocket(SocketGroup& group, uv_loop_t* loop, UniqueFd fd, std::unique_ptr<tls::Codec> codec);
  ~PolledSocket() override;

  void read(bool wanted) override;
  void write(std::string& bytes) override;
  [[nodiscard]] std::size_t unsent() const override { return unsent_; }
  void finish() override;
  void start_heartbeats() override;
  void pause_heartbeats(bool paused) override;
  void linger() override { lingers_ = true; }
  void shrink_buffers() override;
  void read_now() override;
  [[nodiscard]] bool peer_gave_up() const override;
  [[nodiscard]] bool in_handshake() const override { return in_handshake_; }
  [[nodiscard]] std::string tls_error() const override;
  // Returns true if bytes have been discarded instead of sent.
  [[nodiscard]] bool write_failed() const;
  // Breaks the connection if no CA of `context` has signed the certificate of the other end.
  void end_if_untrusted(const tls::Context& context);

 private:
  friend class SocketGroup;

  enum class Sending : std::uint8_t { kOpen, kFinishing, kFinished };

  void on_events(int events);
  void watch();
  void decrypt(std::string_view bytes);
  void end_input(multiplex::End end);
  void send_heartbeat();
  void flush(std::unique_lock<std::mutex> lock);
  // These require the lock.
  [[nodiscard]] std::string& pending() { return codec_ != nullptr ? codec_->unsent() : plain_output_; }
  void encrypt_piece();
  void send_pending();

  SocketGroup& group_;
  UniqueFd fd_;
  UniqueHandle<uv_poll_t> poll_;
  int watched_ = 0;
  bool reading_ = false;
  bool has_seen_close_ = false;
  bool in_handshake_ = false;
  bool has_heartbeats_ = false;
  bool lingers_ = false;
  Sending sending_ = Sending::kOpen;
  std::size_t unsent_ = 0;  // as the event loop has last seen it

  mutable std::mutex mutex_;  // guards the following members against the heartbeat thread
  std::unique_ptr<tls::Codec> codec_;
  std::string plain_output_;
  std::size_t encrypted_ = 0;  // with TLS: the bytes at the front of `plain_output_` that the codec has taken
  std::size_t sent_ = 0;       // bytes at the front of `pending`
  bool write_failed_ = false;
  bool heartbeats_are_paused_ = false;
};

}  // namespace redraft::net
