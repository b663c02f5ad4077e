#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/net/connector.h"
#include "server/net/proxy/conversation.h"
#include "server/net/proxy/stream.h"
#include "server/net/tls/context.h"

namespace redraft::proxy {

class ProxyClient;

// Where connections to leaders begin. Shared by all clients of a port, and outlives them.
struct Upstream {
  uv_loop_t* loop;
  std::span<char> scratch;
  std::string node;                   // this node's own socket for proxied clients (net::Listener::own_threads)
  std::size_t held = 0;               // bytes, by all clients
  std::optional<std::string> leader;  // as this node said last: host:port, or empty for itself; none before that
  std::shared_ptr<const net::tls::Context> tls;  // null: nothing is encrypted
  bool leaders_by_tls = false;
  std::vector<ProxyClient*> unsettled = {};  // something happened to them in this turn
};

// One client of a proxy port with the sockets of its conversation.
class ProxyClient final : public Stream::Owner {
 public:
  ProxyClient(net::UniqueStream socket, bool local, Upstream& upstream,
              std::unique_ptr<net::tls::Codec> codec = nullptr);
  ~ProxyClient() override { upstream_.held -= held_; }
  ProxyClient(const ProxyClient&) = delete;
  ProxyClient& operator=(const ProxyClient&) = delete;

  // What it has sent before it came here.
  void begin_with(std::string_view input, bool hung_up);
  // Ten times a second: whoever is silent for too long is given up.
  void advance(std::uint64_t now_ms);
  // Does what follows from all that happened to it, once in a turn and outside of its sockets' callbacks.
  void settle() noexcept;
  // It may be destroyed now.
  [[nodiscard]] bool done() const { return done_ && !unsettled_; }

 private:
  void came(Stream& stream, std::string_view bytes) override;
  void ended(Stream& stream) override;
  void failed(Stream& stream) override;
  void written(Stream& stream) override;

  void unsettle();
  void give_up(std::string_view why);
  void follow_leader();
  void connect(const std::string& leader);
  void connected(int status, net::UniqueStream socket);
  void exchange();
  void exchange_with_client();
  [[nodiscard]] bool takes_requests() const;

  Upstream& upstream_;
  Conversation conversation_;
  Stream client_;
  std::unique_ptr<Stream> leader_;
  std::string leader_name_;  // of that connection, or of the attempt
  std::optional<net::Connector> attempt_;
  std::size_t held_ = 0;  // its share of upstream_.held
  std::uint64_t now_ms_ = 0;
  std::uint64_t began_ms_ = 0;
  std::uint64_t attempt_ms_ = 0;     // when the last one began
  std::uint64_t leaderless_ms_ = 0;  // since then nobody answers as the leader
  std::uint64_t settling_ms_ = 0;    // since then some fate is missing of what a leader refused
  std::uint64_t agreed_ms_ = 0;      // when this node last took the other end for the leader
  std::uint64_t heard_ms_ = 0;       // when that last said anything
  std::uint32_t hops_ = 0;           // redirects in a row
  bool unsettled_ = false;
  bool leader_gone_ = false;
  bool client_ended_ = false;  // it sends no more
  bool client_gone_ = false;   // and reads no more
  bool done_ = false;
};

}  // namespace redraft::proxy
