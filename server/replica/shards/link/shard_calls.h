#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/group/group.h"
#include "server/replica/shards/link/shard_router.h"
#include "server/replica/shards/shard_map.h"
#include "server/replica/state/shards/call_reply.h"
#include "server/replica/state/shards/map_changes.h"

namespace redraft::replica {

// Identifies a kind of request. It is the member `kId` of the request's record, and part of the peer protocol.
struct RequestId {
  ShardChannel channel = ShardChannel::kMembership;
  std::uint64_t number = 0;  // precedes the fields; 0 and left out if the channel has only one kind of request

  friend auto operator<=>(const RequestId&, const RequestId&) = default;
};

// An encoded request. A record with a `kId` converts to it.
struct ShardRequest {
  ShardRequest() = default;
  template <class Record, class = decltype(Record::kId)>
  ShardRequest(const Record& record)
      : channel(Record::kId.channel),
        bytes(Record::kId.number == 0 ? store::encode(record) : store::encode(Record::kId.number, record)) {}

  ShardChannel channel = ShardChannel::kMembership;
  std::string bytes;
};

// Carries requests from any node to a shard's leader, and provides the asynchronous steps of which a leader's work for
// them consists: logging and waiting. All callbacks run between log entries, and never from within the call that
// was given them.
class ShardCalls {
 public:
  using Answer = std::function<void(const CallReply&)>;
  using Condition = std::function<bool()>;
  using Continue = std::function<void(bool success)>;

  // A destination besides those of ShardRoutes: whichever shard is home when the request is sent.
  static constexpr ShardId kHome = ~ShardId{0};
  // How long a client waits for an operation, and a leader for another leader.
  static constexpr std::uint64_t kOperation_us = 10'000'000;
  static constexpr std::uint64_t kStep_us = 2'000'000;
  // How long a client waits for a shard without a leader, and a leader for an entry with a reply.
  static constexpr std::uint64_t kPatience_us = 5'000'000;
  static constexpr std::uint64_t kRetryPause_us = 20'000;
  static constexpr std::uint64_t kForever_us = std::uint64_t{1} << 62U;

  struct Call {
    ShardId to = kHome;
    ShardRequest request = {};
    std::uint64_t timeout_us = kOperation_us;
    std::uint64_t resend_us = kForever_us;  // the longest wait for one response
    std::uint64_t delay_us = 0;             // before the first attempt
    Condition reached = {};                 // once it holds, the call ends with kDone instead of being repeated
  };

  // All arguments must outlive this object.
  ShardCalls(ShardNetwork& network, const ShardMap& map, Group& group, const Self& self, const Time& now)
      : network_(network), map_(map), group_(group), self_(self), now_(now) {}

  // ---- Calling
  // Sends a request once. The reply is kUnknown if no response arrives.
  void send(ShardId to, const ShardRequest& request, Answer answer, std::uint64_t timeout_us = kStep_us);
  // Sends an idempotent request until its reply is final, so that it survives changes of leader. After the timeout the
  // reply is kUnknown if any attempt's was, and otherwise kRetry.
  void repeat(Call call, Answer answer);
  // Has a request that is not idempotent carried out at most once. It is sent again only after kRetry. Not for
  // ShardChannel::kMembership.
  void run_once(Call call, Answer answer);

  // ---- Serving
  // The handler runs on the leader for each well-formed request, and must call `answer` exactly once.
  template <class Owner, class Record>
  void handle(Owner* owner, void (Owner::*handler)(const Record&, const Answer&)) {
    add_handler(Record::kId, [owner, handler](store::Decoder& from, const Answer& answer) {
      const auto request = from.read<Record>();
      from.done() ? (owner->*handler)(request, answer) : answer(CallReply::malformed());
    });
  }
  // Logs a record of `map_change`, and calls `then` with true once it is applied and this node still leads.
  template <class Change>
  void commit(const Change& change, Continue then) {
    commit_encoded(encode_map_change(change), std::move(then));
  }
  // Proposes an internal command whose arguments are kAdminRequester and `words`. `finish` gets the reply that the
  // state machine reports, or nothing if this node stops being the leader first.
  void log(commands::CommandId id, std::span<const std::string> words,
           std::function<void(std::optional<std::string_view> reply)> finish);
  // Reports the reply of an applied command whose first argument is kAdminRequester.
  void applied(const Caller& origin, std::string_view reply);

  // ---- Waiting
  // Calls `then` with true once `condition` holds, or with false after the timeout.
  void wait(Condition condition, std::uint64_t timeout_us, Continue then);
  void after(std::uint64_t delay_us, std::function<void()> then);
  // Continues the operations whose wait is over.
  void turn();
  [[nodiscard]] std::uint64_t next_step_us() const;

  // Returns true if this node is the leader and has applied all entries of earlier terms.
  [[nodiscard]] bool leads() const { return map_.leads(); }
  [[nodiscard]] bool leads_home() const { return leads() && shard().self == network_.home(); }
  [[nodiscard]] std::uint64_t term() const { return group_.raft()->term().value; }
  [[nodiscard]] bool leads_in(std::uint64_t raft_term) const { return leads() && term() == raft_term; }
  [[nodiscard]] std::uint64_t now_us() const { return now_.monotonic_us; }
  [[nodiscard]] const store::ShardState& shard() const { return group_.state().store()->shards(); }
  [[nodiscard]] Group& group() { return group_; }
  [[nodiscard]] std::string_view group_id() const { return map_.group_id(); }
  [[nodiscard]] ShardNetwork& network() { return network_; }

 private:
  using Handler = std::function<void(store::Decoder& request, const Answer& answer)>;
  struct Wait {
    Condition condition;
    std::uint64_t until_us = 0;
    Continue then;
  };
  struct Repetition;

  void begin(Call call, bool idempotent, Answer answer);
  void attempt(const std::shared_ptr<Repetition>& repetition);
  void attempt_after(std::uint64_t delay_us, const std::shared_ptr<Repetition>& repetition);
  void add_handler(RequestId id, Handler handler);
  void serve(ShardChannel channel, std::string_view request, const Answer& answer);
  void commit_encoded(const std::string& change, Continue then);
  [[nodiscard]] std::uint64_t own_connection() const;

  ShardNetwork& network_;
  const ShardMap& map_;
  Group& group_;
  const Self& self_;
  const Time& now_;
  std::map<RequestId, Handler> handlers_;
  std::vector<Wait> waits_;
  raft::LogIndex checked_at_;  // the applied index at which all waits were last checked
  bool has_new_waits_ = false;
  // The replies of the logged commands by their numbers, once they are applied.
  std::map<std::uint64_t, std::optional<std::string>> logged_;
  // ConfigSync logs commands under the same connection id, with numbers that count from 1.
  std::uint64_t last_number_ = std::uint64_t{1} << 62U;
};

// Returns the encoded error for a client whose request to the home shard is not done. `duty` says what home does for
// it.
[[nodiscard]] std::string home_error_reply(const CallReply& reply, std::string_view duty);

}  // namespace redraft::replica
