#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/proxy/proxied_connection.h"
#include "server/proxy/read_pool.h"
#include "server/proxy/stream.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// One client of the proxy port: its ProxiedConnection and the sockets for it.
class ProxyClient final : public Stream::Owner {
 public:
  ProxyClient(net::UniqueStream socket, bool local, Upstream& upstream, ReadPool& pool,
              std::unique_ptr<net::tls::Codec> codec = nullptr);
  ~ProxyClient() override { upstream_.held -= held_; }
  ProxyClient(const ProxyClient&) = delete;
  ProxyClient& operator=(const ProxyClient&) = delete;

  // Supplies the input that the client sent before it was passed to the proxy.
  void begin_with(std::string_view input, bool half_closed);
  // Handles timeouts and retries. Called ten times a second.
  void advance(std::uint64_t now_ms);
  // Acts on all events since the last call. Called once per event loop iteration, outside the sockets' callbacks.
  void process() noexcept;
  // Returns true if this object may be destroyed.
  [[nodiscard]] bool done() const { return done_ && !scheduled_; }

 private:
  void on_data(Stream& stream, std::string_view bytes) override;
  void ended(Stream& stream) override;
  void failed(Stream& stream) override;
  void written(Stream& stream) override;

  void schedule();
  void give_up(std::string_view why);
  void watch_leader();
  void follow_leader();
  void connect(const std::string& leader);
  void connected(std::unique_ptr<Stream> stream);
  void reads_returned();
  void exchange();
  void exchange_with_client();
  [[nodiscard]] bool takes_requests() const;

  Upstream& upstream_;
  ReadPool& pool_;
  ProxiedConnection proxied_;
  Stream client_;
  std::unique_ptr<Stream> leader_;
  Dial dial_{upstream_, *this, [this](std::unique_ptr<Stream> stream) { connected(std::move(stream)); }};
  std::size_t held_ = 0;  // this client's share of upstream_.held
  std::uint64_t now_ms_ = 0;
  std::uint64_t began_ms_ = 0;
  std::uint64_t attempt_ms_ = 0;     // when the last connection attempt began
  std::uint64_t leaderless_ms_ = 0;  // the time since which no node has answered as the leader
  std::uint64_t trusted_ms_ = 0;     // when the connected node last sent data, or was last believed to be the leader
  std::uint32_t redirects_ = 0;      // consecutive redirects
  bool scheduled_ = false;
  bool reads_returned_ = false;  // the read pool has answered or returned this client's reads
  bool leader_gone_ = false;
  bool client_ended_ = false;  // the client will send no more input
  bool client_gone_ = false;   // the client's socket has failed, so replies cannot be written to it
  bool done_ = false;
};

}  // namespace redraft::proxy
