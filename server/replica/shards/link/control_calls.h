#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/shards/link/shard_router.h"
#include "server/replica/shards/shard_map.h"

namespace redraft::replica {

// The requests on ShardChannel::kMembership (docs/internals/shard-map.md). The numbers are part of the peer protocol.
enum class ControlRequest : std::uint8_t {
  kMeet = 1,
  kInquire = 2,
  kJoin = 3,
  kAddSlots = 4,
  kAssign = 5,
  kInspect = 6,
  kLeave = 7,
  kRemove = 8,
  kTakeHome = 9,
  kChangeMembers = 10,
  kAddLearner = 11,
  kConfirmLoss = 12,
  kIntroduce = 13,
};

struct ControlReply {
  enum class Kind : std::uint8_t { kDone = 1, kRetry = 2, kFailed = 3 };

  Kind kind = Kind::kRetry;
  // With kDone, the result. With kRetry, what the request is waiting for. With kFailed, the error reply for the client.
  std::string text;

  [[nodiscard]] static ControlReply done(std::string result = {}) { return {Kind::kDone, std::move(result)}; }
  [[nodiscard]] static ControlReply retry(std::string reason) { return {Kind::kRetry, std::move(reason)}; }
  [[nodiscard]] static ControlReply failed(std::string error) { return {Kind::kFailed, std::move(error)}; }
  [[nodiscard]] static ControlReply malformed() { return failed("ERR Another node has sent a malformed message"); }
  [[nodiscard]] bool is_done() const { return kind == Kind::kDone; }
  // Returns the error reply for a client that stops waiting with this reply, or an empty string after kDone.
  [[nodiscard]] std::string error() const;
};

// The asynchronous steps of which the control plane's operations consist. Every request is idempotent: its handler
// takes the next step that the replicated state calls for, and answers kRetry until the goal is reached. The node that
// serves the client repeats the request, so operations survive changes of leader.
class ControlCalls {
 public:
  using Answer = std::function<void(const ControlReply&)>;
  using Handler = std::function<void(store::Decoder& request, Answer answer)>;
  using Condition = std::function<bool()>;
  using Continue = std::function<void(bool success)>;

  // How long a client waits for an operation, and a leader for another leader.
  static constexpr std::uint64_t kOperation_us = 10'000'000;
  static constexpr std::uint64_t kStep_us = 2'000'000;
  static constexpr std::uint64_t kForever_us = std::uint64_t{1} << 62U;

  ControlCalls(ShardRouter& router, const ShardMap& map, Group& group, const Time& now);

  // The handler runs on the leader, and must call `answer` exactly once.
  void handle(ControlRequest kind, Handler handler) { handlers_[kind] = std::move(handler); }
  // Sends a request once. The reply is kRetry if no response arrives.
  void call(ShardId to, ControlRequest kind, std::string_view request, Answer answer,
            std::uint64_t timeout_us = kStep_us);
  // Repeats a request while the reply is kRetry, for at most `timeout_us`. It also ends, with kDone, once `reached`
  // holds.
  void repeat(ShardId to, ControlRequest kind, std::string request, std::uint64_t timeout_us, Answer answer,
              Condition reached = {});
  // Calls `then` in a later event loop iteration, with true once `condition` holds, or with false after the timeout.
  void wait(Condition condition, std::uint64_t timeout_us, Continue then);
  void after(std::uint64_t delay_us, std::function<void()> then);
  // Logs a change of the map, and calls `then` with true once it is applied and this node still leads.
  void commit(const std::string& change, Continue then);

  // Continues the operations whose wait is over.
  void turn();
  [[nodiscard]] std::uint64_t next_step_us() const;

 private:
  struct Wait {
    Condition condition;
    std::uint64_t until_us = 0;
    Continue then;
  };
  struct Repeated {
    ShardId to = store::kNoShard;
    ControlRequest kind = ControlRequest::kMeet;
    std::string request;
    std::uint64_t until_us = 0;
    Answer answer;
    Condition reached;
    std::string reason = {};  // of the last kRetry that a leader sent
  };

  void serve(std::string_view request, const ShardNetwork::Respond& respond);
  void attempt(Repeated repeated);

  ShardRouter& router_;
  const ShardMap& map_;
  Group& group_;
  const Time& now_;
  std::map<ControlRequest, Handler> handlers_;
  std::vector<Wait> waits_;
  raft::LogIndex checked_at_;  // the applied index at which all waits were last checked
  bool has_new_waits_ = false;
};

}  // namespace redraft::replica
