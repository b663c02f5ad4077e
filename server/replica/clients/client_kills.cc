#include "server/replica/clients/client_kills.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/replica/settings/shared_setting.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kKillWait_us = 5'000'000;  // as long as a proxied request waits for a leader
constexpr std::string_view kKillNotLogged =
    "CLIENT KILL has closed the clients of this node, but the cluster has not confirmed it. Repeat it when "
    "every shard has a leader that takes writes";

}  // namespace

ClientKills::ClientKills(const ClientServices& services, OwnChanges& own_changes, Users& users, Closer& closer,
                         ReadyQueue& ready)
    : ClientComponent(services), own_changes_(own_changes), users_(users), closer_(closer), ready_(ready) {}

bool ClientKills::concerns_logins(const KillScope& scope) const {
  if (group_.raft() == nullptr || group_.removed()) return false;
  return std::ranges::any_of(users_.present().all(), [&scope](const auto& one) {
    const auto& [name, user] = one;
    return (scope.user.empty() || scope.user == name) && !(user.enabled && user.no_password);
  });
}

void ClientKills::revoke(Session& caller, local::Kill kill) {
  kill.scope.caller = login_of(caller, caller.user).name();
  if (!kill.reply.empty()) caller.hold(Hold::kBlocked);
  unlogged_.emplace(++last_id_,
                    Unlogged{std::move(kill), caller.id(), caller.silent, now_.monotonic_us + kKillWait_us});
  has_news_ = true;
}

KillVerdict ClientKills::judge(const ClientLogin& login, std::uint64_t number) const {
  KillVerdict verdict = applied_.judge(login, number);
  for (const auto& [id, unlogged] : unlogged_) verdict = std::max(verdict, unlogged.kill.scope.judge(login));
  return verdict;
}

// A client that could log in again would only reconnect, and may have done so since its own node has closed it.
bool ClientKills::adopt() {
  const std::uint64_t before = std::exchange(applied_, Revocations::of(*group_.state().store())).newest();
  if (applied_.newest() == before) return false;
  sessions_.for_each([&](Session& session) {
    if (!session.authenticated || session.closing || !session.is_client()) return;
    if (applied_.judge(login_of(session, session.user), before) < KillVerdict::kForgotten) return;
    if (users_.could_log_in_again(session)) return;
    Users::deny_all(session);
    closer_.kill(session);
  });
  return true;
}

void ClientKills::turn() {
  has_news_ = false;
  for (auto next = unlogged_.begin(); next != unlogged_.end();) {
    const auto one = next++;
    Unlogged& unlogged = one->second;
    if (unlogged.is_applied || now_.monotonic_us >= unlogged.until_us) {
      answer(unlogged_.extract(one).mapped());
    } else if (group_.raft() != nullptr &&
               (now_.monotonic_us >= unlogged.resend_us || unlogged.term != group_.raft()->term().value)) {
      send(one->first, unlogged);
    }
  }
}

void ClientKills::send(std::uint64_t id, Unlogged& unlogged) {
  const auto finish = [this, id](std::string_view reply) {
    const auto found = unlogged_.find(id);
    if (found != unlogged_.end() && !reply.starts_with('-')) has_news_ = found->second.is_applied = true;
  };
  const std::array change{UserChange{true, {std::string(kRevoke), store::encode(unlogged.kill.scope)}}};
  if (own_changes_.send(change, finish) != OwnChanges::Sent::kYes) return;
  unlogged.term = group_.raft()->term().value;
  unlogged.resend_us = now_.monotonic_us + Group::kDoubtAfter_us;
}

void ClientKills::answer(const Unlogged& unlogged) {
  Session* const caller = unlogged.kill.reply.empty() ? nullptr : sessions_.find(unlogged.caller);
  if (caller == nullptr || unlogged.silent) {
    if (!unlogged.is_applied) host_.log(LogLevel::kWarning, std::string(kKillNotLogged));
  } else if (unlogged.is_applied) {
    caller->writer().raw(unlogged.kill.reply);
  } else {
    caller->writer().error("INDOUBT " + std::string(kKillNotLogged));
  }
  if (caller == nullptr) return;
  output_.report(*caller);
  ready_.resume(*caller, Hold::kBlocked);
  if (unlogged.kill.closes_caller) closer_.kill(*caller);
}

}  // namespace redraft::replica
