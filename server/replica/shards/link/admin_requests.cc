#include "server/replica/shards/link/admin_requests.h"

#include <algorithm>
#include <utility>

#include "server/replica/state/connection_id.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kAdminRetryPause_us = 20'000;
constexpr std::uint64_t kAdminProbeRepeat_us = 1'000'000;
// A leader whose log makes no progress gives up on a command after this time.
constexpr std::uint64_t kAdminLogTimeout_us = 5'000'000;

}  // namespace

bool AdminRequests::leads() const {
  return group_.leading() && group_.state().applied_term() == group_.raft()->term();
}

// ---- Calls

void AdminRequests::call(const Call& call, const Finish& finish) {
  if (call.repeat_us != 0) return attempt(call, now_us() + call.timeout_us, false, finish);
  // The network cannot tell whether a request without a response was ever sent. Find the leader with an empty request
  // first, so that a shard without one causes a definite error.
  const Call probe{.to = call.to, .channel = call.channel, .repeat_us = kAdminProbeRepeat_us};
  attempt(probe, now_us() + probe.timeout_us, false, [this, call, finish](const CallReply& reply) {
    reply.is_done() ? attempt(call, now_us() + call.timeout_us, false, finish) : finish(CallReply::retry());
  });
}

void AdminRequests::attempt(const Call& call, std::uint64_t until_us, bool may_have_run, const Finish& finish) {
  using Kind = CallReply::Kind;
  if (now_us() >= until_us) return finish({may_have_run ? Kind::kUnknown : Kind::kRetry});
  const std::uint64_t left_us = until_us - now_us();
  const auto responded = [this, call, until_us, may_have_run, finish](std::optional<std::string_view> response) {
    const CallReply reply = response ? CallReply::decode(*response) : CallReply::unknown();
    const bool unknown = reply.kind == Kind::kUnknown;
    if (reply.kind != Kind::kRetry && !(unknown && call.repeat_us != 0)) return finish(reply);
    retry([this, call, until_us, ran = may_have_run || unknown, finish] { attempt(call, until_us, ran, finish); });
  };
  network_.call(call.to == kHome ? network_.home() : call.to, call.channel, call.request,
                call.repeat_us == 0 ? left_us : std::min(left_us, call.repeat_us), responded);
}

void AdminRequests::serve(ShardChannel channel, Serve serve) {
  network_.serve(channel, [this, serve = std::move(serve)](std::string_view request, ShardNetwork::Respond respond) {
    const Finish finish = [respond = std::move(respond)](const CallReply& reply) { respond(reply.encode()); };
    if (!leads() || !group_.takes_writes() || !shard().active()) return finish(CallReply::retry());
    request.empty() ? finish(CallReply::done()) : serve(request, finish);
  });
}

// ---- The log

std::uint64_t AdminRequests::own_connection() const {
  return ConnectionId{static_cast<std::uint32_t>(self_.boot), 0}.in_log();
}

void AdminRequests::log(commands::CommandId id, std::span<const std::string> words,
                        std::function<void(std::optional<std::string_view> reply)> finish) {
  std::vector<std::string_view> arguments{kAdminRequester};
  arguments.insert(arguments.end(), words.begin(), words.end());
  const std::uint64_t number = ++last_number_;
  logged_[number] = std::nullopt;
  group_.log({.id = id, .connection = own_connection(), .number = number}, arguments);
  poll([this, number, logged_term = term(), until_us = now_us() + kAdminLogTimeout_us, finish = std::move(finish)] {
    if (!logged_.at(number) && leads() && term() == logged_term && now_us() < until_us) return false;
    const std::optional<std::string> reply = std::move(logged_.extract(number).mapped());
    finish(reply);
    return true;
  });
}

void AdminRequests::applied(const Caller& origin, std::string_view reply) {
  if (origin.node != self_.node || origin.connection != own_connection()) return;
  if (const auto logged = logged_.find(origin.number); logged != logged_.end()) logged->second = reply;
}

// ---- Waiting

void AdminRequests::retry(std::function<void()> action) {
  retries_.emplace(now_us() + kAdminRetryPause_us, std::move(action));
}

void AdminRequests::turn() {
  while (!retries_.empty() && retries_.begin()->first <= now_us()) retries_.extract(retries_.begin()).mapped()();
  // A callback may add another, which then runs in this same pass.
  std::vector<std::function<bool()>> waiting;
  while (!polled_.empty()) {
    for (std::function<bool()>& done : std::exchange(polled_, {})) {
      if (!done()) waiting.push_back(std::move(done));
    }
  }
  polled_ = std::move(waiting);
}

std::uint64_t AdminRequests::next_step_us() const {
  return retries_.empty() ? ~std::uint64_t{0} : retries_.begin()->first;
}

}  // namespace redraft::replica
