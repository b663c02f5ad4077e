#include "server/replica/clients/search/search_dispatch.h"

#include <optional>
#include <utility>
#include <vector>

#include "server/commands/search/changes.h"
#include "server/replica/state/search_changes.h"
#include "server/search/registry.h"

namespace redraft::replica {
namespace {

bool builds_index(const commands::Command& command) {
  return command.id == commands::CommandId::kFtCreate || command.id == commands::CommandId::kFtAlter;
}

}  // namespace

SearchDispatch::SearchDispatch(const ClientServices& services, ReadyQueue& ready, Redirects& redirects,
                               Refusals& refusals, ForwardedChanges& forwarded, Writes& writes, Reads& reads,
                               Searches& searches, Users& users)
    : ClientComponent(services),
      ready_(ready),
      redirects_(redirects),
      refusals_(refusals),
      forwarded_(forwarded),
      writes_(writes),
      reads_(reads),
      searches_(searches),
      users_(users) {}

bool SearchDispatch::dispatch(Session& session, const commands::Command& command, Arguments arguments) {
  const bool changes = commands::changes_indexes(command);
  // Without cluster mode a follower is a read-only replica. A CLIENT ONCE id is not forwarded.
  const bool needs_leader = changes && (!redirects_.cluster_enabled() || !session.idempotency_key.empty());
  if (!group_.leading() && (needs_leader || !group_.leader_known() || !searches_.scans().barriers_can_pass())) {
    return redirects_.redirect_or_hold(session, command, arguments);
  }
  if (changes) return dispatch_change(session, command, arguments);
  if (runs_as_search(command)) ++session.writes.undecided;
  reads_.add(session, command, arguments);
  return true;
}

// A change that would fail needs no log entry. Some applications repeat FT.CREATE before each of their writes. The
// error is linearizable like a read: the request waits for a read barrier, and is then dispatched and checked again.
bool SearchDispatch::dispatch_change(Session& session, const commands::Command& command, Arguments arguments) {
  if (!session.pending.empty()) {
    session.hold(Hold::kOrder);
    return false;
  }
  std::string error = state_.refusal(session.login.user_id, session.db, command, arguments);
  if (error.empty()) {
    const RunningRead check(group_.poison().reads(), command.id, session.db, arguments);
    const Status valid = check.refused() ? Error{ErrorCode::kInvalid, std::string(PoisonReads::kError)}
                                         : commands::check_index_change(*state_.store(), group_.feature_level(),
                                                                        session.db, command, arguments);
    if (!valid) error = valid.error().message;
    if (valid && builds_index(command) && indexes_are_full()) error = IndexMemory::kError;
  }
  if (!error.empty()) {
    if (!has_passed_barrier(session)) return false;
    if (session.login.restricted) {
      users_.note_denial(&session, command, arguments, state_.acl_databases(session.db), state_.store(), "toplevel",
                         now_);
    }
    session.consume_caching();
    output_.count(session, command);
    output_.executed(session, command, arguments, host_.measure_ns(), '-' + error);
    refusals_.answer_error(session, command, error);
    return true;
  }
  if (state_.store()->shards().several) {
    if (!session.idempotency_key.empty()) {
      return refusals_.refuse(session, &command, "ERR CLIENT ONCE cannot cover a change of indexes on several shards");
    }
    output_.count(session, command);
    session.blocking.for_replicas = false;
    other_shards_->change_indexes(session, arguments);
  } else if (group_.leading()) {
    return writes_.propose(session, command.id, command, arguments);
  } else {
    forward(session, command, arguments);
  }
  return true;
}

// Holds the session and returns false until a barrier that began after its current request has passed.
bool SearchDispatch::has_passed_barrier(Session& session) {
  Held& held = held_[session.id()];
  if (held.request != session.command_number) held = {session.command_number, searches_.scans().begin_barrier()};
  if (held.round <= group_.reads().passed()) {
    held_.erase(session.id());
    return true;
  }
  session.hold(Hold::kOrder);
  return false;
}

void SearchDispatch::forward(Session& session, const commands::Command& command, Arguments arguments) {
  static constexpr commands::Command kForwarded{.name = "ft.create", .id = commands::CommandId::kSearchChange};
  std::vector<std::string_view> named(arguments.begin(), arguments.end());
  named.front() = command.name.substr(0, command.name.find('|'));  // rename-command may differ between nodes
  const std::vector<std::string> words = forwarded_search_change(self_.node, session.login.user_id, session.db, named);
  output_.count(session, command);
  session.blocking.for_replicas = false;
  forwarded_.propose_or_forward(session, kForwarded, std::vector<std::string_view>(words.begin(), words.end()));
}

bool SearchDispatch::exceeds_index_memory(const Session& session, const commands::Command& command,
                                          Arguments arguments) const {
  if (!indexes_are_full()) return false;
  if (builds_index(command)) return session.transaction.open && group_.leading();
  return searches_.scans().memory().refuses(session.transaction.selected_db.value_or(session.db), command, arguments);
}

bool SearchDispatch::is_building(std::string_view index) const {
  const Result<search::Indexes::View> view = searches_.indexes().find(index);
  return view && !view->complete;
}

bool SearchDispatch::hold_queued(Session& session, Arguments arguments) {
  if (!group_.leading() || state_.store()->shards().several) return false;
  std::optional<std::string> index = search::resolve_index(*state_.store(), arguments[1]);
  if (!index || !is_building(*index)) return false;
  held_[session.id()] = {.request = session.command_number, .index = *std::move(index)};
  session.hold(Hold::kOrder);
  return true;
}

void SearchDispatch::release() {
  for (auto at = held_.begin(); at != held_.end();) {
    Held& held = at->second;
    Session* const session = sessions_.find(at->first);
    // The entry stays until its request is consumed, because it records that the barrier has passed.
    if (session == nullptr || session->command_number >= held.request) {
      at = held_.erase(at);
      continue;
    }
    if (!held.resumed && (held.index ? !is_building(*held.index) : held.round <= group_.reads().passed())) {
      held.resumed = true;
      ready_.resume(*session, Hold::kOrder);
    }
    ++at;
  }
}

void SearchDispatch::rounds_cancelled() {
  for (const auto& [id, held] : std::exchange(held_, {})) {
    Session* const session = sessions_.find(id);
    if (session != nullptr && session->command_number < held.request) ready_.resume(*session, Hold::kOrder);
  }
}

}  // namespace redraft::replica
