#include "server/replica/clients/blocking/blocked_clients.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "server/commands/streams.h"
#include "server/replica/clients/blocking/unblocking.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/slice.h"
#include "server/replica/state/once.h"

namespace redraft::replica {

BlockedClients::BlockedClients(const ClientServices& services, ProxiedClients& proxied, Redirects& redirects,
                               Proposer& proposer, ReplyOrder& reply_order)
    : ClientComponent(services),
      proxied_(proxied),
      redirects_(redirects),
      proposer_(proposer),
      reply_order_(reply_order) {}

void BlockedClients::begin(Session& session, std::uint64_t timeout_ms) {
  Pending& head = session.pending.front();
  head.blocked = true;
  head.batch = 0;
  session.blocked_command = head.command;
  if (session.blocking.until_us == 0 && timeout_ms != 0) {
    session.blocking.until_us = session.wait_began_us(now_.monotonic_us) + timeout_ms * 1000;
  }
  proxied_.pop_blocked(session);
  waiting_.insert(session.id());
  if (session.blocking.until_us != 0) by_end_.emplace(session.blocking.until_us, session.id());
  if (head.command->id == commands::CommandId::kXreadgroup && claimer_ids_.insert(session.id()).second) {
    claimers_.emplace(now_.monotonic_us, session.id());
  }
  if (session.half_closed) host_.close_client(session);
}

resp::Writer* BlockedClients::serve(const commands::Origin& origin) {
  Session* session = find_caller(self_, sessions_, origin);
  if (session == nullptr || session->pending.empty()) return nullptr;
  const Pending& head = session->pending.front();
  if (!head.blocked || head.number != origin.number) return nullptr;
  served_.push_back({session, session->output().size()});
  return &session->writer();
}

void BlockedClients::end_served() {
  for (const Served& served : served_) end(served);
  served_.clear();
}

void BlockedClients::end(const Served& served) {
  Session& session = *served.session;
  const std::string_view reply = std::string_view(session.output()).substr(served.begin);
  const Pending& head = session.pending.front();
  CommandReader reader(std::string_view(session.arena).substr(head.offset, head.size));
  CommandHeader header;
  std::vector<std::string_view> arguments;
  const bool whole = reader.next(header, arguments);
  ensure(whole, "a waiting request is kept whole");
  static_cast<void>(take_id(header, arguments));  // the slow log must not show a CLIENT ONCE id as an argument
  output_.executed_later(session, *head.command, arguments, reply);
  output_.count_errors(session, served.begin);
  if (head.silent) session.output().resize(served.begin);
  output_.report(session);
  waiting_.erase(session.id());
  session.writes.last_token = group_.state().token();
  answered(session, group_.state().applied().value);
}

void BlockedClients::answered(Session& session, std::uint64_t index) {
  by_end_.erase({session.blocking.until_us, session.id()});
  session.blocking.until_us = 0;
  session.blocked_command = nullptr;
  reply_order_.answered_write(session, index);
}

// ---- Unblocking through the log

bool BlockedClients::unblock(const Session& session, bool with_error) {
  if (!group_.leading() || !session.newest_request_may_block()) return false;
  log_unblock(group_, self_, session,
              with_error ? commands::UnblockReason::kError : commands::UnblockReason::kUnblocked);
  return true;
}

void BlockedClients::remove(Session& session) {
  withdraw_blocked(group_, self_, session);
  waiting_.erase(session.id());
  by_end_.erase({session.blocking.until_us, session.id()});
}

// ---- Timeouts

void BlockedClients::time_out() {
  if (!group_.leading()) return;
  const Slice slice(host_);
  while (!by_end_.empty() && by_end_.begin()->first <= now_.monotonic_us && !slice.over()) {
    Session* session = sessions_.find(by_end_.begin()->second);
    by_end_.erase(by_end_.begin());
    if (session != nullptr) log_unblock(group_, self_, *session, commands::UnblockReason::kTimeout);
  }
  wake_claimers();
}

const store::Waiter* BlockedClients::waiter_of(const Session& session) {
  if (session.pending.empty() || !session.pending.front().blocked || group_.state().store() == nullptr) return nullptr;
  return group_.state().store()->waiters().find(
      {self_.node, connection_of(self_, session), session.pending.front().number});
}

// Pending entries become idle without any entry in the log, so the leader looks for them and then logs one.
void BlockedClients::wake_claimers() {
  constexpr std::uint64_t kCheckEvery_us = 20'000;
  constexpr std::uint64_t kCheckAfterLogging_us = 100'000;
  if (claimers_.empty()) return;
  const Slice slice(host_);
  store::NoBreather nobody;
  while (!claimers_.empty() && claimers_.begin()->first <= now_.monotonic_us && !slice.over()) {
    const std::uint64_t id = claimers_.extract(claimers_.begin()).value().second;
    const Session* const session = sessions_.find(id);
    const store::Waiter* const waiter = session == nullptr ? nullptr : waiter_of(*session);
    std::vector<std::string_view> arguments;
    if (waiter != nullptr && waiter->command == static_cast<std::uint16_t>(commands::CommandId::kXreadgroup)) {
      arguments.assign(waiter->arguments.begin(), waiter->arguments.end());
    }
    if (waiter == nullptr || !commands::xreadgroup_claims(arguments)) {
      claimer_ids_.erase(id);
      continue;
    }
    store::Store& store = *group_.state().store();
    const bool due = group_.takes_writes() && !store.follows() &&
                     commands::xreadgroup_can_claim(store, waiter->db, arguments, group_.clock_ms(), nobody);
    if (due) log_unblock(group_, self_, *session, commands::UnblockReason::kClaimable);
    claimers_.emplace(now_.monotonic_us + (due ? kCheckAfterLogging_us : kCheckEvery_us), id);
  }
}

// ---- The end of a term

bool BlockedClients::doubt_is_due() {
  if (group_.leading() || doubted_us_ == group_.stepped_down_us()) return false;
  if (now_.monotonic_us < group_.stepped_down_us() + Group::kDoubtAfter_us) return false;
  doubted_us_ = group_.stepped_down_us();
  return true;
}

void BlockedClients::end_in_doubt() {
  by_end_.clear();
  for (const std::uint64_t id : std::exchange(waiting_, {})) {
    host_.pump();
    Session* session = sessions_.find(id);
    if (session == nullptr || session->pending.empty() || !session->pending.front().blocked) continue;
    {
      const ClientOutput::Reply written(output_, *session, session->pending.front().silent);
      session->write_own_error(session->writer(),
                               "INDOUBT outcome unknown: the blocked command may or may not have been served");
    }
    answered(*session, session->writes.last_index);
  }
}

void BlockedClients::restart() {
  by_end_.clear();
  const auto proxied_count = static_cast<std::uint64_t>(std::ranges::count_if(waiting_, [this](std::uint64_t id) {
    const Session* const session = sessions_.find(id);
    return session != nullptr && session->proxy.link != nullptr;
  }));
  for (const std::uint64_t id : std::exchange(waiting_, {})) {
    host_.pump();
    Session* session = sessions_.find(id);
    if (session == nullptr || session->pending.empty() || !session->pending.front().blocked) continue;
    Pending& head = session->pending.front();
    CommandReader reader(std::string_view(session->arena).substr(head.offset, head.size));
    CommandHeader header;
    std::vector<std::string_view> arguments;
    const bool whole = reader.next(header, arguments);
    ensure(whole, "a waiting request is kept whole");
    if (group_.leading()) {
      head.blocked = false;
      proposer_.log_again(*session, header, arguments);
      continue;
    }
    proxied_.pop_interrupted(*session, proxied_count);
    {
      const ClientOutput::Reply written(output_, *session, head.silent);
      redirects_.redirect(*session, head, arguments, session->writer());
    }
    answered(*session, session->writes.last_index);
  }
}

}  // namespace redraft::replica
