#include "server/replica/shards/link/shard_calls.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/commands/feature_level.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/state/connection_id.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLeaderProbeResend_us = 1'000'000;
constexpr std::string_view kNoLeaderAnswers = "a shard's leader does not answer";

// The form of a CallReply on ShardChannel::kMembership. All requests there are idempotent, so kUnknown is sent as
// kRetry.
struct MembershipReply {
  enum class Kind : std::uint8_t { kDone = 1, kRetry = 2, kFailed = 3 };

  Kind kind = Kind::kRetry;
  std::string_view text;

  void fields(auto& codec) { codec(store::at_most(kind, Kind::kFailed), text); }
  [[nodiscard]] bool well_formed() const {
    return kind == Kind::kDone || (kind > Kind::kDone && text.find_first_of("\r\n") == std::string_view::npos);
  }
};

std::string encode_call_reply(ShardChannel channel, const CallReply& reply) {
  using Kind = MembershipReply::Kind;
  if (channel != ShardChannel::kMembership) return reply.encode();
  const Kind kind = reply.is_done() ? Kind::kDone : reply.is_failed() ? Kind::kFailed : Kind::kRetry;
  return store::encode(MembershipReply{kind, reply.text});
}

CallReply decode_call_reply(ShardChannel channel, std::optional<std::string_view> response) {
  using Kind = MembershipReply::Kind;
  if (!response) return {CallReply::Kind::kUnknown, std::string(kNoLeaderAnswers)};
  if (channel == ShardChannel::kSearch) return CallReply::done(std::string(*response));  // a bare ScanResponse
  if (channel != ShardChannel::kMembership) return CallReply::decode(*response);
  MembershipReply reply;
  if (!store::Decoder(*response)(reply).ok()) return CallReply::malformed();
  if (reply.kind == Kind::kFailed) return CallReply::failed(reply.text);
  return {reply.kind == Kind::kDone ? CallReply::Kind::kDone : CallReply::Kind::kRetry, std::string(reply.text)};
}

}  // namespace

std::string home_error_reply(const CallReply& reply, std::string_view duty) {
  std::string encoded;
  resp::Writer writer(encoded, resp::Writer::Protocol::kResp2);
  if (reply.is_failed()) {
    writer.error(reply.text);
  } else if (reply.kind == CallReply::Kind::kRetry) {
    writer.error("CLUSTERDOWN The home shard, which " + std::string(duty) + ", has no leader");
  } else {
    writer.error("INDOUBT outcome unknown: the leader of the home shard has not answered");
  }
  return encoded;
}

// ---- Calling

struct ShardCalls::Repetition {
  Call call;
  bool idempotent = false;
  Answer answer;
  std::uint64_t until_us = 0;
  CallReply at_timeout = CallReply::retry();  // has the reason of the last kRetry that a leader sent

  [[nodiscard]] bool has_reached() const { return call.reached && call.reached(); }
};

void ShardCalls::send(ShardId to, const ShardRequest& request, Answer answer, std::uint64_t timeout_us) {
  network_.call(to == kHome ? network_.home() : to, request.channel, request.bytes, timeout_us,
                [channel = request.channel, then = std::move(answer)](std::optional<std::string_view> response) {
                  then(decode_call_reply(channel, response));
                });
}

void ShardCalls::repeat(Call call, Answer answer) {
  // This shard's number changes when it joins a cluster.
  if (call.to == map_.self() && call.request.channel == ShardChannel::kMembership) call.to = ShardRoutes::kOwnGroup;
  begin(std::move(call), true, std::move(answer));
}

// The network cannot tell whether a request without a response was ever sent. Find the leader with an empty request
// first, so that a shard without one causes a definite error.
void ShardCalls::run_once(Call call, Answer answer) {
  Call probe{.to = call.to, .timeout_us = kPatience_us, .resend_us = kLeaderProbeResend_us};
  probe.request.channel = call.request.channel;
  repeat(std::move(probe), [this, probed = std::move(call), then = std::move(answer)](const CallReply& reply) {
    reply.is_done() ? begin(probed, false, then) : then(CallReply::retry());
  });
}

void ShardCalls::begin(Call call, bool idempotent, Answer answer) {
  const std::uint64_t until_us = now_.monotonic_us + call.timeout_us;
  const auto repetition =
      std::make_shared<Repetition>(Repetition{std::move(call), idempotent, std::move(answer), until_us});
  repetition->call.delay_us == 0 ? attempt(repetition) : attempt_after(repetition->call.delay_us, repetition);
}

void ShardCalls::attempt_after(std::uint64_t delay_us, const std::shared_ptr<Repetition>& repetition) {
  after(delay_us, [this, repetition] {
    repetition->has_reached() ? repetition->answer(CallReply::done()) : attempt(repetition);
  });
}

void ShardCalls::attempt(const std::shared_ptr<Repetition>& repetition) {
  const auto handle_reply = [this, repetition](const CallReply& reply) {
    Repetition& own = *repetition;
    const bool is_unknown = reply.kind == CallReply::Kind::kUnknown;
    if (reply.is_final() || (is_unknown && !own.idempotent)) return own.answer(reply);
    if (own.has_reached()) return own.answer(CallReply::done());
    if (is_unknown) own.at_timeout.kind = reply.kind;
    if (own.at_timeout.text.empty() || reply.text != kNoLeaderAnswers) own.at_timeout.text = reply.text;
    if (now_.monotonic_us + kRetryPause_us >= own.until_us) return own.answer(own.at_timeout);
    attempt_after(kRetryPause_us, repetition);
  };
  const std::uint64_t left_us = repetition->until_us - std::min(repetition->until_us, now_.monotonic_us);
  send(repetition->call.to, repetition->call.request, handle_reply, std::min(left_us, repetition->call.resend_us));
}

// ---- Serving

void ShardCalls::add_handler(RequestId id, Handler handler) {
  const bool is_new = handlers_.emplace(id, std::move(handler)).second;
  ensure(is_new, "each kind of request has one handler");
  network_.serve(id.channel, [this, channel = id.channel](std::string_view request, ShardNetwork::Respond respond) {
    serve(channel, request,
          [channel, then = std::move(respond)](const CallReply& reply) { then(encode_call_reply(channel, reply)); });
  });
}

void ShardCalls::serve(ShardChannel channel, std::string_view request, const Answer& answer) {
  if (channel == ShardChannel::kMembership) {
    // A new group logs its initial slots before its initial users.
    if (group_.state().store()->users().empty()) return answer(CallReply::retry("the group is still starting"));
  } else {
    if (!leads() || !group_.takes_writes() || !shard().active()) return answer(CallReply::retry());
    if (request.empty()) return answer(CallReply::done());  // the probe of `run_once`
  }
  store::Decoder from(request);
  const auto handler = handlers_.find({channel, handlers_.contains({channel, 0}) ? 0 : from.number()});
  handler == handlers_.end() ? answer(CallReply::malformed()) : handler->second(from, answer);
}

void ShardCalls::commit_encoded(const std::string& change, Continue then) {
  if (!map_.leads() || !group_.takes_writes()) return after(0, [fail = std::move(then)] { fail(false); });
  const std::uint64_t batch = group_.log(commands::CommandId::kShardMap, {change});
  const auto still_leads = [this, logged_term = term()] { return leads_in(logged_term) && group_.takes_writes(); };
  wait([this, batch, still_leads] { return group_.resolved_batch() >= batch || !still_leads(); }, kOperation_us,
       [still_leads, next = std::move(then)](bool over) { next(over && still_leads()); });
}

std::uint64_t ShardCalls::own_connection() const {
  return ConnectionId{static_cast<std::uint32_t>(self_.boot), 0}.in_log();
}

void ShardCalls::log(commands::CommandId id, std::span<const std::string> words,
                     std::function<void(std::optional<std::string_view> reply)> finish) {
  std::vector<std::string_view> arguments{kAdminRequester};
  arguments.insert(arguments.end(), words.begin(), words.end());
  const std::uint64_t number = ++last_number_;
  logged_[number] = std::nullopt;
  group_.log({.id = id, .connection = own_connection(), .number = number}, arguments);
  wait([this, number, logged_term = term()] { return logged_.at(number) || !leads_in(logged_term); }, kPatience_us,
       [this, number, then = std::move(finish)](bool) { then(logged_.extract(number).mapped()); });
}

void ShardCalls::applied(const Caller& origin, std::string_view reply) {
  if (origin.node != self_.node || origin.connection != own_connection()) return;
  if (const auto logged = logged_.find(origin.number); logged != logged_.end()) logged->second = reply;
}

// ---- Waiting

void ShardCalls::wait(Condition condition, std::uint64_t timeout_us, Continue then) {
  waits_.push_back({std::move(condition), now_.monotonic_us + timeout_us, std::move(then)});
  has_new_waits_ = true;
}

void ShardCalls::after(std::uint64_t delay_us, std::function<void()> then) {
  wait([] { return false; }, delay_us, [run = std::move(then)](bool) { run(); });
}

void ShardCalls::turn() {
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

std::uint64_t ShardCalls::next_step_us() const {
  if (waits_.empty()) return ~std::uint64_t{0};
  if (has_new_waits_ || checked_at_ != group_.state().applied()) return now_.monotonic_us;
  return std::ranges::min_element(waits_, {}, &Wait::until_us)->until_us;
}

}  // namespace redraft::replica
