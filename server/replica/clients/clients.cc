#include "server/replica/clients/clients.h"

#include <algorithm>
#include <utility>

// Operations on all clients together, called by the node's event loop and by node-local commands.

namespace redraft::replica {

Clients::Clients(Settings& settings, Host& host, Group& group, Peers& peers, local::Actions& actions,
                 Statistics& statistics, Timings& timings, const Self& self, const Time& now,
                 std::function<std::string()> trouble)
    : settings_(settings),
      host_(host),
      group_(group),
      state_(group.state()),
      peers_(peers),
      actions_(actions),
      statistics_(statistics),
      self_(self),
      now_(now),
      trouble_(std::move(trouble)),
      command_names_(CommandNames::of(settings.values().renamed_commands).value()),
      users_(settings, state_.users(), sessions_, state_.breather(),
             [this](Session& session) { close_deleted(session); }),
      pushes_(sessions_, state_.breather(), [this](Session& session) { output_.report(session); }),
      pubsub_(pushes_),
      tracking_(sessions_, pushes_, [this] { events_.observe_keys(); }),
      output_(host, group, sessions_, monitors_, statistics, timings, self, now),
      events_(*this, group, peers, settings, host, statistics, self, now),
      blocked_(*this, group, host, self, now),
      migrations_(*this, group, host),
      redis_replicas_(*this, group, host, settings, now),
      dump_file_(group, host, settings, statistics, now) {
  state_.scripts().set_watcher(this);
}

// ---- Called in each event loop iteration

void Clients::start(std::span<const UserChange> user_changes, bool has_cluster) {
  events_.attach_store();
  config_sync_.start(user_changes, has_cluster);
  // SELECT must not accept a database that this node's configuration has and the cluster has not.
  for (const UserChange& change : user_changes) {
    for (std::size_t i = 0; change.settings && i + 1 < change.words.size(); i += 2) {
      if (change.words[i] == "databases") static_cast<void>(settings_.set("databases", change.words[i + 1]));
    }
  }
}

void Clients::run_reads() {
  wake_reads();
  pass_read_rounds();
}

void Clients::end_waits() {
  blocked_.doubt();
  doubt_forwarded();
  time_out_reads();
  blocked_.time_out();
  end_pause();
  proxied_.turn();
  release_early();
  process_resumed();
}

void Clients::serve_early() {
  events_.publish_relayed();
  release_early();
  process_resumed();
}

void Clients::push_events() {
  events_.publish_relayed();
  events_.notice_lost_touch();
  if (tracking_.any()) tracking_.broadcast();
  redis_replicas_.turn();
  dump_file_.turn();
}

std::uint64_t Clients::next_step_us() const {
  const std::uint64_t parked_us = parked_.empty() ? ~std::uint64_t{0} : parked_.begin()->first;
  const bool polls = redis_replicas_.busy() || !awaiting_memory_.empty();
  const std::uint64_t next_us = std::min(parked_us, proxied_.next_step_us());
  return polls ? std::min(next_us, now_.monotonic_us + 1000) : next_us;
}

void Clients::follow(bool led) {
  if (led) events_.forget_tracked();
  cancel_reads();
  cancel_fragments();
  if (!led) return;
  unpause();
  if (cluster_enabled()) return;
  // Closing the connection, after its pending replies, makes a plain or Sentinel client look for the master again. A
  // client that receives maintenance notifications, or subscribes to this node as its Sentinel, is told the new address
  // instead.
  sessions_.for_each([&](Session& session) {
    const bool asks_sentinel = session.subscribed() && session.subscriptions->channels.contains("+switch-master");
    const bool is_told = session.proxied || session.notices != Notices::kNone || asks_sentinel;
    if (!session.readonly && !is_told) close_after_replies(session);
  });
}

void Clients::lead() {
  proxied_.term_began();
  cancel_reads();      // ReadIndex rounds begun as a follower
  cancel_fragments();  // left from an earlier term, if leadership was lost and regained in one iteration
}

// Only an entry of this node's own term can serve its blocked clients. If it has applied its whole log, none has.
void Clients::leave() {
  const bool applied_all = group_.raft() != nullptr && state_.applied() == group_.raft()->last_index();
  applied_all ? blocked_.restart() : blocked_.end_in_doubt();
  release_parked(true);
}

void Clients::close_all() {
  leaving_ = true;
  cancel_reads();
  std::vector<Session*> sessions;
  sessions_.for_each([&](Session& session) { sessions.push_back(&session); });
  for (Session* session : sessions) kill(*session);
}

// ---- Node-local commands

void Clients::answer_later(std::uint64_t session_id, const std::function<void(resp::Writer&)>& write) {
  Session* session = sessions_.find(session_id);
  if (session == nullptr) return;
  write(session->writer());
  output_.report(*session);
  resume(*session, Hold::kBlocked);
}

// Buffered output is still sent. A blocked command is withdrawn, and the remaining state is released when the host has
// closed the connection.
void Clients::kill(Session& session) {
  session.closing = true;
  blocked_.withdraw(session);
  close_now(session);
}

bool Clients::unblock(Session& session, bool with_error) {
  if (read_waits_.contains(session.id())) {
    finish_read_wait(session, with_error);
    return true;
  }
  // A blocking command may still be in flight. By the time the unblock is applied, it has either blocked or been
  // served.
  if (session.pending.empty() || !group_.leading()) return false;
  const Pending& last = session.pending.back();
  if (last.kind != Pending::Kind::kWrite || !last.may_wait) {
    return false;
  }
  blocked_.unblock(session, with_error ? commands::UnblockReason::kError : commands::UnblockReason::kUnblocked);
  return true;
}

void Clients::reset(Session& session) {
  forget_transaction(session);
  monitors_.remove(session);
  while (pubsub_.forget_some(session)) host_.pump();
  tracking_.disable(session);
  session.notices = Notices::kNone;
  users_.log_out(session);
}

}  // namespace redraft::replica
