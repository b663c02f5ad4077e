#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/group/group.h"
#include "server/replica/shards/link/shard_network.h"
#include "server/replica/state/call_reply.h"

namespace redraft::replica {

// Carries administrative requests to a shard's leader and through its log. All callbacks run between log entries.
class AdminRequests {
 public:
  using Finish = std::function<void(const CallReply& reply)>;
  using Serve = std::function<void(std::string_view request, const Finish& finish)>;

  // As a destination: whichever shard is home when the request is sent.
  static constexpr ShardId kHome = store::kNoShard;

  struct Call {
    ShardId to = kHome;
    ShardChannel channel = ShardChannel::kJobs;
    std::string request = {};
    std::uint64_t timeout_us = 5'000'000;
    // If not 0, the request is idempotent, and is sent again when it has had no response for this long.
    std::uint64_t repeat_us = 0;
  };

  // All references must outlive this object.
  AdminRequests(Group& group, ShardNetwork& network, const Self& self, const Time& now)
      : group_(group), network_(network), self_(self), now_(now) {}

  // Sends a request from any node. A request that no leader could serve is sent again until the timeout.
  void call(const Call& call, const Finish& finish);
  // Passes a channel's requests to `serve` while `leads` is true. No request is empty.
  void serve(ShardChannel channel, Serve serve);

  // Proposes an internal command whose arguments are kAdminRequester and `words`. `finish` gets the reply that the
  // state machine reports, or nothing if this node stops being the leader first.
  void log(commands::CommandId id, std::span<const std::string> words,
           std::function<void(std::optional<std::string_view> reply)> finish);
  // Reports the reply of an applied command whose first argument is kAdminRequester.
  void applied(const Caller& origin, std::string_view reply);

  // Calls `done` once in every event loop iteration, until it returns true.
  void poll(std::function<bool()> done) { polled_.push_back(std::move(done)); }
  // Calls `action` after a short pause.
  void retry(std::function<void()> action);
  void turn();
  [[nodiscard]] std::uint64_t next_step_us() const;

  // Returns true if this node is the leader and has applied all entries of earlier terms.
  [[nodiscard]] bool leads() const;
  [[nodiscard]] bool leads_home() const { return leads() && shard().self == network_.home(); }
  [[nodiscard]] std::uint64_t term() const { return group_.raft()->term().value; }
  [[nodiscard]] std::uint64_t now_us() const { return now_.monotonic_us; }
  [[nodiscard]] const store::ShardState& shard() const { return group_.state().store()->shards(); }
  [[nodiscard]] Group& group() { return group_; }
  [[nodiscard]] ShardNetwork& network() { return network_; }

 private:
  void attempt(const Call& call, std::uint64_t until_us, bool may_have_run, const Finish& finish);
  [[nodiscard]] std::uint64_t own_connection() const;

  Group& group_;
  ShardNetwork& network_;
  const Self& self_;
  const Time& now_;

  std::vector<std::function<bool()>> polled_;
  std::multimap<std::uint64_t, std::function<void()>> retries_;  // by the time at which they are due
  // The replies of the logged commands by their numbers, once they are applied.
  std::map<std::uint64_t, std::optional<std::string>> logged_;
  // ConfigSync logs commands under the same connection id, with numbers that count from 1.
  std::uint64_t last_number_ = std::uint64_t{1} << 62;
};

}  // namespace redraft::replica
