#include "server/replica/shards/link/control_calls.h"

#include <algorithm>
#include <utility>

#include "server/commands/feature_level.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kControlRetry_us = 20'000;
constexpr std::string_view kNoLeaderAnswers = "a shard's leader does not answer";

ControlReply decode_control_reply(std::optional<std::string_view> response) {
  if (!response) return ControlReply::retry(std::string(kNoLeaderAnswers));
  store::Decoder from(*response);
  ControlReply reply{from.enumerator(ControlReply::Kind::kFailed), std::string(from.bytes())};
  const bool is_one_line = reply.is_done() || reply.text.find_first_of("\r\n") == std::string::npos;
  return from.ok() && reply.kind >= ControlReply::Kind::kDone && is_one_line ? reply : ControlReply::malformed();
}

}  // namespace

std::string ControlReply::error() const {
  if (kind == Kind::kRetry) return "INDOUBT outcome unknown: " + text + ". The command may be repeated";
  return is_done() ? std::string() : text;
}

ControlCalls::ControlCalls(ShardRouter& router, const ShardMap& map, Group& group, const Time& now)
    : router_(router), map_(map), group_(group), now_(now) {
  router_.serve(ShardChannel::kMembership,
                [this](std::string_view request, const ShardNetwork::Respond& respond) { serve(request, respond); });
}

void ControlCalls::serve(std::string_view request, const ShardNetwork::Respond& respond) {
  Answer answer = [respond](const ControlReply& reply) {
    respond(store::Encoder().number(static_cast<std::uint64_t>(reply.kind)).bytes(reply.text).take());
  };
  store::Decoder from(request);
  const auto handler = handlers_.find(from.enumerator(ControlRequest::kIntroduce));
  if (handler == handlers_.end()) return answer(ControlReply::malformed());
  if (group_.feature_level() < commands::kThirdLevel) {
    return answer(ControlReply::failed(std::string(kShardsNotSupported)));
  }
  // A new group logs its initial slots before its initial users.
  if (group_.state().store()->users().empty()) return answer(ControlReply::retry("the group is still starting"));
  handler->second(from, std::move(answer));
}

void ControlCalls::call(ShardId to, ControlRequest kind, std::string_view request, Answer answer,
                        std::uint64_t timeout_us) {
  router_.call(
      to, ShardChannel::kMembership, store::Encoder().number(static_cast<std::uint64_t>(kind)).take().append(request),
      timeout_us,
      [then = std::move(answer)](std::optional<std::string_view> response) { then(decode_control_reply(response)); });
}

void ControlCalls::repeat(ShardId to, ControlRequest kind, std::string request, std::uint64_t timeout_us, Answer answer,
                          Condition reached) {
  // This shard's number changes when it joins a cluster.
  const ShardId destination = to == map_.self() ? ShardRoutes::kOwnGroup : to;
  attempt(
      {destination, kind, std::move(request), now_.monotonic_us + timeout_us, std::move(answer), std::move(reached)});
}

void ControlCalls::attempt(Repeated repeated) {
  const std::uint64_t left_us = repeated.until_us - std::min(repeated.until_us, now_.monotonic_us);
  const auto handle_reply = [this, repeated](const ControlReply& reply) {
    if (reply.kind != ControlReply::Kind::kRetry) return repeated.answer(reply);
    if (repeated.reached && repeated.reached()) return repeated.answer(ControlReply::done());
    Repeated next = repeated;
    if (next.reason.empty() || reply.text != kNoLeaderAnswers) next.reason = reply.text;
    if (now_.monotonic_us + kControlRetry_us >= next.until_us) return next.answer(ControlReply::retry(next.reason));
    after(kControlRetry_us, [this, next] { attempt(next); });
  };
  call(repeated.to, repeated.kind, repeated.request, handle_reply, left_us);
}

void ControlCalls::wait(Condition condition, std::uint64_t timeout_us, Continue then) {
  waits_.push_back({std::move(condition), now_.monotonic_us + timeout_us, std::move(then)});
  has_new_waits_ = true;
}

void ControlCalls::after(std::uint64_t delay_us, std::function<void()> then) {
  wait([] { return false; }, delay_us, [run = std::move(then)](bool) { run(); });
}

void ControlCalls::commit(const std::string& change, Continue then) {
  if (!map_.leads() || !group_.takes_writes()) return after(0, [fail = std::move(then)] { fail(false); });
  const std::uint64_t batch = group_.log(commands::CommandId::kShardMap, {change});
  const auto still_leads = [this, term = group_.raft()->term()] {
    return map_.leads() && group_.raft()->term() == term && group_.takes_writes();
  };
  wait([this, batch, still_leads] { return group_.resolved_batch() >= batch || !still_leads(); }, kOperation_us,
       [still_leads, next = std::move(then)](bool over) { next(over && still_leads()); });
}

void ControlCalls::turn() {
  if (waits_.empty()) return;
  checked_at_ = group_.state().applied();
  has_new_waits_ = false;
  for (Wait& waiting : std::exchange(waits_, {})) {
    const bool holds = waiting.condition();
    if (holds || now_.monotonic_us >= waiting.until_us) {
      waiting.then(holds);
    } else {
      waits_.push_back(std::move(waiting));
    }
  }
}

std::uint64_t ControlCalls::next_step_us() const {
  if (waits_.empty()) return ~std::uint64_t{0};
  if (has_new_waits_ || checked_at_ != group_.state().applied()) return now_.monotonic_us;
  return std::ranges::min_element(waits_, {}, &Wait::until_us)->until_us;
}

}  // namespace redraft::replica
