#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "server/replica/shards/link/link_identity.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/replica/shards/link/shard_routes.h"

namespace redraft::replica {

// The implementation of ShardNetwork. It holds messages and requests until their shard's leader is found, matches
// responses to calls, and checks who may send what to this node. It also relays for nodes that cannot reach a leader.
class ShardRouter final : public ShardNetwork {
 public:
  // All arguments must outlive the router.
  ShardRouter(ShardLinks& links, const ShardMap& map, Group& group, Peers& peers, const Time& now);

  // Runs the callbacks for what has arrived or timed out, and sends what has waited for a route.
  void deliver();
  // Returns the time at which `deliver` next has work.
  [[nodiscard]] std::uint64_t next_step_us() const;

  // `call` also accepts the destinations of ShardRoutes.
  [[nodiscard]] ShardRoutes& routes() { return routes_; }
  [[nodiscard]] std::string save_catalog() const { return catalog_.save ? catalog_.save() : std::string(); }
  [[nodiscard]] bool load_catalog(std::string_view bytes, bool reattaches = false) const {
    return !catalog_.load || catalog_.load(bytes, reattaches);
  }
  // Sets the function that is called on the leader when another shard reports that this one was removed.
  void on_expelled(std::function<void()> expelled) { expelled_ = std::move(expelled); }

  // ShardNetwork
  void send(ShardId to, ShardChannel channel, std::string message) override;
  void listen(ShardChannel channel, Receive receive) override { receivers_[channel] = std::move(receive); }
  [[nodiscard]] bool is_congested(ShardId to) override;
  void call(ShardId to, ShardChannel channel, std::string request, std::uint64_t timeout_us, Finish finish) override;
  void serve(ShardChannel channel, Serve serve) override { servers_[channel] = std::move(serve); }
  void transfer_catalog(CatalogTransfer transfer) override { catalog_ = std::move(transfer); }
  [[nodiscard]] std::vector<ShardId> shards() const override;
  [[nodiscard]] ShardId home() const override { return map_.cluster().home; }
  [[nodiscard]] bool has_left(ShardId shard) const override { return map_.has_left(shard); }
  [[nodiscard]] bool reaches(ShardId shard) const override { return routes_.reaches(shard); }
  [[nodiscard]] std::uint32_t level_of(ShardId shard) const override;
  [[nodiscard]] ShardId shard_of_node(std::string_view node_name) const override;
  [[nodiscard]] std::optional<Endpoint> leader_of(ShardId shard) const override;
  [[nodiscard]] Identity identity_of(ShardId shard) const override { return identity_.of(shard); }
  [[nodiscard]] std::map<ShardId, store::SlotSet> slots_by_owner() const override { return map_.slots_by_owner(); }
  [[nodiscard]] std::uint32_t slots_moving() const override { return map_.slots_moving(); }
  [[nodiscard]] std::uint64_t last_job_of(ShardId shard) const override;

 private:
  struct Call {
    ShardId destination = store::kNoShard;
    ShardChannel channel = ShardChannel::kMap;
    std::string request;
    std::uint64_t until_us = 0;
    Finish finish;
    // The link on which the request was sent, or LinkId{} if this node serves it. Empty while it waits for a route.
    std::optional<LinkId> sent_on = {};
  };
  struct Message {
    ShardChannel channel = ShardChannel::kMap;
    std::string bytes;
    std::uint64_t until_us = 0;
  };
  struct Backlog {
    std::deque<Message> messages;
    std::size_t bytes = 0;
  };
  // A request of another node that this node has forwarded.
  struct RelayedCall {
    LinkId origin;
    std::uint64_t call = 0;  // the origin's number for it
    LinkId sent_on;
    std::uint64_t until_us = 0;
  };

  [[nodiscard]] ShardEnvelope envelope(ShardEnvelope::Kind kind, ShardId destination) const;
  bool send_on(ShardRoutes::Hop hop, const ShardEnvelope& sent);
  [[nodiscard]] bool transmit(ShardId to, const Message& message);
  [[nodiscard]] bool transmit(std::uint64_t id, Call& call);
  void send_waiting();
  void time_out_calls();
  void finish(std::uint64_t id, std::optional<std::string_view> response);
  void wake_at(std::uint64_t at_us) { next_step_us_ = std::min(next_step_us_, at_us); }

  void handle(const ShardLinks::Event& event);
  void receive(const ShardLinks::Event& event, const ShardEnvelope& received);
  void receive_addressed(const ShardLinks::Event& event, const ShardEnvelope& received);
  [[nodiscard]] bool is_addressee(const ShardLinks::Event& event, const ShardEnvelope& received) const;
  void relay(const ShardLinks::Event& event, std::string_view bytes);
  // Passes `received` on if it answers a relayed call.
  void relay_answer(LinkId link, const ShardEnvelope& received);
  void answer(LinkId link, ShardEnvelope::Kind kind, std::uint64_t call, std::string_view payload = {});
  void serve_own(std::uint64_t id);

  ShardLinks& links_;
  const ShardMap& map_;
  Group& group_;
  Peers& peers_;
  const Time& now_;
  ShardRoutes routes_;
  LinkIdentity identity_{map_, group_, peers_, routes_};
  std::map<ShardChannel, Receive> receivers_;
  std::map<ShardChannel, Serve> servers_;
  CatalogTransfer catalog_;
  std::function<void()> expelled_;

  std::map<ShardId, std::uint32_t> levels_;
  std::map<std::uint64_t, Call> calls_;
  std::map<std::uint64_t, RelayedCall> relayed_calls_;  // they share their numbers with `calls_`
  std::uint64_t last_call_ = 0;
  std::map<ShardId, Backlog> backlogs_;       // the messages that wait for a route
  std::vector<std::function<void()>> local_;  // deliveries within this node
  std::uint64_t next_step_us_ = ~std::uint64_t{0};
};

}  // namespace redraft::replica
