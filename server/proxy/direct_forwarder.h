#pragma once

#include "server/proxy/forwarder.h"
#include "server/proxy/leader_connection.h"

namespace redraft::proxy {

// Gives a client's bytes to its only connection, which writes the replies to the client's output itself.
class DirectForwarder final : public Forwarder {
 public:
  explicit DirectForwarder(LeaderConnection& leader) : Forwarder(leader.proxied().client()), leader_(leader) {}

  void from_client(std::string_view bytes, std::uint64_t) override { leader_.proxied().from_client(bytes); }
  void hang_up(std::uint64_t) override { leader_.proxied().hang_up(); }
  [[nodiscard]] bool is_between_requests() const override {
    return leader_.proxied().requests().unanswered().empty() && !leader_.proxied().state().answered().is_prepared();
  }
  [[nodiscard]] bool awaits_reply() const override { return leader_.proxied().awaits_reply(); }
  [[nodiscard]] bool must_stop(const ProxiedConnection&, bool client_stops) const override { return client_stops; }
  [[nodiscard]] bool full(std::size_t bytes_max, bool knows_leader) const override {
    return leader_.memory().full(bytes_max, knows_leader);
  }

  // No request or reply waits in this class.
  void advance(std::uint64_t) override {}
  [[nodiscard]] bool pass_messages() override { return true; }
  void set_forwards_long_request(bool) override {}
  void trim_and_count(std::size_t, MemoryUse&) override {}

 private:
  LeaderConnection& leader_;
};

}  // namespace redraft::proxy
