#include "server/replica/clients/blocked_clients.h"

#include <array>
#include <string>
#include <utility>

#include "server/replica/clients/clients.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

bool may_wait(const Pending& pending) {
  return pending.kind == Pending::Kind::kWrite && pending.may_wait;
}

}  // namespace

void BlockedClients::begin(Session& session, std::uint64_t timeout_ms) {
  Pending& head = session.pending.front();
  head.blocked = true;
  head.batch = 0;
  session.blocked_command = head.command;
  if (session.blocked_until_us == 0 && timeout_ms != 0) {
    session.blocked_until_us = session.wait_began_us(now_.monotonic_us) + timeout_ms * 1000;
  }
  clients_.proxied().pop_blocked(session);
  waiting_.insert(session.id());
  if (session.blocked_until_us != 0) by_end_.emplace(session.blocked_until_us, session.id());
  if (session.hung_up) host_.close_client(session);
}

resp::Writer* BlockedClients::serve(const commands::Origin& origin) {
  Session* session = clients_.find(origin);
  if (session == nullptr || session->pending.empty()) return nullptr;
  const Pending& head = session->pending.front();
  if (!head.blocked || head.number != origin.number) return nullptr;
  served_.push_back({session, session->output().size()});
  return &session->writer();
}

void BlockedClients::finish_served() {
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
  clients_.output().executed_later(session, *head.command, arguments, reply);
  clients_.output().count_errors(session, served.begin);
  clients_.output().report(session);
  waiting_.erase(session.id());
  answered(session, group_.state().applied().value);
}

void BlockedClients::answered(Session& session, std::uint64_t index) {
  by_end_.erase({session.blocked_until_us, session.id()});
  session.blocked_until_us = 0;
  session.blocked_command = nullptr;
  clients_.answered_write(session, index);
}

// ---- Unblocking through the log

void BlockedClients::unblock(Session& session, commands::UnblockReason reason) {
  propose({self_.node, clients_.connection_of(session), session.pending.back().number}, reason);
}

// Unblocks a client that has disconnected. The unblock command is logged after the client's blocking command, which may
// not be applied yet, and before any later push.
void BlockedClients::withdraw(Session& session) {
  if (session.pending.empty() || !group_.leading()) return;
  if (may_wait(session.pending.back())) unblock(session, commands::UnblockReason::kClosed);
}

void BlockedClients::withdraw(const commands::Origin& origin) {
  if (group_.leading()) propose(origin, commands::UnblockReason::kClosed);
}

void BlockedClients::remove(Session& session) {
  withdraw(session);
  waiting_.erase(session.id());
  by_end_.erase({session.blocked_until_us, session.id()});
}

void BlockedClients::propose(const commands::Origin& origin, commands::UnblockReason reason) {
  const std::string node = std::to_string(origin.node);
  const std::string connection = std::to_string(origin.connection);
  const std::string number = std::to_string(origin.number);
  const std::string why = std::to_string(static_cast<int>(reason));
  const std::array<std::string_view, 5> arguments{"unblock", node, connection, number, why};
  group_.log({.id = commands::CommandId::kUnblockWaiter}, arguments);
}

// ---- Timeouts

void BlockedClients::time_out() {
  if (!group_.leading()) return;
  const Slice slice(host_);
  while (!by_end_.empty() && by_end_.begin()->first <= now_.monotonic_us && !slice.over()) {
    Session* session = clients_.sessions().find(by_end_.begin()->second);
    by_end_.erase(by_end_.begin());
    if (session != nullptr) unblock(*session, commands::UnblockReason::kTimeout);
  }
}

// ---- The end of a term

void BlockedClients::doubt() {
  if (group_.leading() || doubted_us_ == group_.stepped_down_us()) return;
  if (now_.monotonic_us < group_.stepped_down_us() + Group::kDoubtAfter_us) return;
  doubted_us_ = group_.stepped_down_us();
  end_in_doubt();
}

void BlockedClients::end_in_doubt() {
  clients_.restart_read_waits();
  by_end_.clear();
  for (const std::uint64_t id : std::exchange(waiting_, {})) {
    host_.pump();
    Session* session = clients_.sessions().find(id);
    if (session == nullptr || session->pending.empty() || !session->pending.front().blocked) continue;
    {
      const ClientOutput::Reply written(clients_.output(), *session, session->pending.front().silent);
      session->writer().error("INDOUBT outcome unknown: the wait may or may not have been served");
    }
    answered(*session, session->last_write_index);
  }
}

void BlockedClients::restart() {
  clients_.restart_read_waits();
  by_end_.clear();
  for (const std::uint64_t id : std::exchange(waiting_, {})) {
    host_.pump();
    Session* session = clients_.sessions().find(id);
    if (session == nullptr || session->pending.empty() || !session->pending.front().blocked) continue;
    Pending& head = session->pending.front();
    CommandReader reader(std::string_view(session->arena).substr(head.offset, head.size));
    CommandHeader header;
    std::vector<std::string_view> arguments;
    const bool whole = reader.next(header, arguments);
    ensure(whole, "a waiting request is kept whole");
    if (group_.leading()) {
      head.blocked = false;
      clients_.log_again(*session, header, arguments);
      continue;
    }
    clients_.proxied().pop_interrupted(*session);
    {
      const ClientOutput::Reply written(clients_.output(), *session, head.silent);
      clients_.redirect(*session, head, arguments, session->writer());
    }
    answered(*session, session->last_write_index);
  }
}

}  // namespace redraft::replica
