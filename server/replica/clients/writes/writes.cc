#include "server/replica/clients/writes/writes.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "base/varint.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/scripts.h"
#include "server/commands/streams.h"
#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;

namespace {

// A client's next write waits while the client has this many unanswered requests, because growing the queue of pending
// requests copies all of them.
constexpr std::size_t kPendingMax = 32768;
// A new connection may have this many unanswered requests.
constexpr std::size_t kFewRequests = 16;

constexpr std::string_view kDivergedError =
    "MISCONF The nodes' copies of the data differ and no majority agrees: see their logs";

// Returns true if the pending requests may produce a large volume of replies, in which case the next write must wait.
// The reason is that applying a write answers it and all reads before it, even if the client is not reading its socket.
// The estimate is based on the connection's recent replies; a new connection is assumed to have large ones.
bool expects_large_replies(const Session& session) {
  constexpr std::size_t kSmall = 64;  // bytes
  const std::size_t asked = session.pending.size();
  if (asked >= kFewRequests && session.traffic.commands() < asked + kFewRequests) return true;
  return session.traffic.recent_reply() > kSmall && session.traffic.recent_reply() * asked > Backpressure::kUnsentMax;
}

// A new connection has no recent replies, so the strings that its first requests name stand for them.
[[gnu::noinline]] void guess_reply(const store::Store& store, Session& session, const Command& command,
                                   std::span<const std::string_view> arguments) {
  if (command.range.first != 1 || arguments.size() < 2 || session.db >= store.database_count()) return;
  const store::Key* const key = store.peek(session.db, arguments[1]);
  if (key != nullptr && key->is_string() && key->string_size() > session.traffic.recent_reply()) {
    session.traffic.replied(key->string_size());
  }
}

// Marks the entry of a proxied client's script or transaction, so that every node refuses the same calls.
void note_sees_all_shards(const Command& command, CommandHeader& header) {
  const bool may_run_script = header.id == CommandId::kTransaction || commands::is_script_call(command);
  if (may_run_script) header.details[0] = kSeesAllShards;
}

void note_protocol(const Session& session, CommandHeader& header) {
  if (header.id == CommandId::kTransaction && session.writer().resp3()) header.details[0] |= kRepliesInResp3;
}

}  // namespace

Writes::Writes(const ClientServices& services, Backpressure& backpressure, Redirects& redirects,
               MinReplicas& min_replicas, Idempotency& idempotency, Refusals& refusals, Proposer& proposer,
               MemoryAdmission& memory, ProxySessions& proxy_sessions)
    : ClientComponent(services),
      backpressure_(backpressure),
      redirects_(redirects),
      min_replicas_(min_replicas),
      idempotency_(idempotency),
      refusals_(refusals),
      proposer_(proposer),
      memory_(memory),
      proxy_sessions_(proxy_sessions) {}

// Returns what `propose` returns, unless the write may be logged. Then it logs the grants and inputs, and sets
// `demand`.
[[gnu::noinline]] std::optional<bool> Writes::check_memory(Session& session, const Command& command,
                                                           Arguments arguments, std::size_t size, bool is_commit,
                                                           commands::MemoryDemand& demand) {
  constexpr std::uint64_t kCompressionRatioMax = 128;  // of LZF
  if (command.id == CommandId::kRestore && !session.pending.empty() &&
      group_.exceeds_data_limit((group_.unapplied_bytes() + size) * kCompressionRatioMax)) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (backpressure_.awaits_replay()) {
    backpressure_.hold_for_log(session);
    return false;
  }
  const bool is_transaction = command.id == CommandId::kExec;
  const bool is_open_ended =
      is_transaction ? session.transaction.demand.open_ended != 0 : commands::is_open_ended(command);
  Group::Admission admission = Group::Admission::kPropose;
  if (group_.limits_memory() || is_open_ended || !Pipeline::fits(size)) {
    demand = is_transaction ? session.transaction.demand : commands::memory_demand(command, arguments);
    admission = memory_.admit(session, command, arguments, demand);
  }
  // A commit was admitted before it took its locks, which it would lose by waiting.
  if (admission == Group::Admission::kPropose && !is_commit)
    admission = memory_.admit_transient(session, command, arguments, size);
  if (admission != Group::Admission::kPropose) return admission == Group::Admission::kRefuse;
  if (demand.open_ended == 0) {
    const bool returns_values =
        is_transaction ? session.transaction.returns_values : commands::may_return_values(command, arguments);
    if (returns_values || is_commit || group_.limits_memory() || state_.memory_budget().active())
      group_.grant_machine_memory();
  } else {
    if (!is_commit) demand.count_all_as_open_ended();
    group_.grant_memory(demand.bytes);
  }
  if (is_transaction ? session.transaction.calls_script : commands::is_script_call(command)) group_.log_script_inputs();
  return std::nullopt;
}

bool Writes::log(Session& session, CommandId id, const Command& command, Arguments arguments, Arguments commit,
                 bool is_measured) {
  // Wait if an earlier script may still turn into a write, an earlier search may need several slices, or the pending
  // requests are too many or may have large replies.
  if (session.traffic.commands() < kFewRequests) guess_reply(*state_.store(), session, command, arguments);
  const bool in_session = session.proxy.session != nullptr;
  const bool defers = in_session && session.proxy.session->needs_confirmation_before(session.command_number);
  if (session.writes.undecided != 0 || expects_large_replies(session) || session.pending.size() >= kPendingMax ||
      (defers && !session.pending.empty())) {
    session.hold(Hold::kOrder);
    return false;
  }
  if (defers) {
    proxy_sessions_.defer(session);
    return true;
  }
  if (state_.disputed()) {
    refusals_.answer_error(session, command, kDivergedError);
    return true;
  }
  CommandHeader header{.id = id, .connection = connection_of(self_, session), .number = session.command_number};
  header.db = session.db;
  header.user = session.login.user_id;
  if (session.proxy.sharded) note_sees_all_shards(command, header);
  note_protocol(session, header);
  if (!group_.takes_writes()) return refusals_.refuse_write(session, command);
  std::size_t size = encoded_size(header, arguments);
  if (!group_.room_for(std::min(size, kPayloadMax))) {
    backpressure_.hold_for_log(session);
    return false;
  }
  commands::MemoryDemand demand;
  // The budgets of the read and of its session bound the memory of a measured read.
  if (!is_measured && (group_.limits_memory() || id == CommandId::kTransaction || commands::is_open_ended(command) ||
                       !Pipeline::fits(size) || session.pending.size() != session.writes.pending ||
                       commands::may_return_values(command, arguments))) {
    if (const std::optional<bool> consumed = check_memory(session, command, arguments, size, !commit.empty(), demand))
      return *consumed;
  }
  output_.count(session, command);
  Pending pending{
      .kind = Pending::Kind::kWrite, .silent = session.silent, .command = &command, .number = header.number};
  pending.db = session.db;
  pending.caching = session.consume_caching();
  if (!commit.empty()) {
    header.id = CommandId::kShardCommit;
    arguments = commit;
  }
  if (in_session) {
    // A proxy does not keep a long transaction, and other shards hold locks for a commit.
    const bool may_defer = commit.empty() && (id != CommandId::kTransaction || Pipeline::fits(size));
    size -= varint_size(header.details[0]);
    proxy_sessions_.mark(session, header, may_defer, is_measured);
    size += varint_size(header.details[0]);
  }
  std::vector<std::string_view> with_id;
  if (!session.idempotency_key.empty()) {
    arguments = append_id(session, pending, arguments, with_id);
    mark_id(header, session.writer().resp3());
    idempotency_.proposed(session.idempotency_key.id());
  }
  if (pending.has_id || !commit.empty()) size = encoded_size(header, arguments);
  pending.may_wait = commit.empty() && !is_measured && command.is(commands::kBlocking) &&
                     (command.id != CommandId::kXreadgroup || commands::xread_blocks(arguments));
  if (pending.may_wait) {
    // Keep the arguments, so that the command can be logged again and block again if its entry's term ends.
    keep_command(host_, session, pending, header, arguments);
    session.hold(Hold::kBlocked);
  }
  proposer_.log_for(session, pending, header, arguments, size);
  if (demand.any()) proposer_.reserve_memory(session, demand);
  return true;
}

std::string_view Writes::error_for_parts() const {
  if (state_.disputed()) return kDivergedError;
  if (!group_.takes_writes()) return refusals_.disk_error();
  if (state_.store()->follows()) return kReadOnlyError;
  return min_replicas_.refuses_parts() ? MinReplicas::kError : std::string_view();
}

bool Writes::promote_script(Session& session, Pending& head, Arguments arguments, const Once& once) {
  if (!head.tries) {
    // The function had the no-writes flag when it was called, but has since been replaced by one that writes. Later
    // writes of the connection may already be proposed, so this call cannot enter the log in request order.
    session.writer().error("TRYAGAIN The function was replaced by one that may write");
    return true;
  }
  if (!group_.leading()) {
    redirects_.redirect(session, head, arguments, session.writer());
    return true;
  }
  if (group_.disk_full()) {
    session.writer().error("MISCONF Errors writing to the log: No space left on device");
    return true;
  }
  if (min_replicas_.refuses(session)) {
    session.writer().error(MinReplicas::kError);
    return true;
  }
  if (state_.disputed()) {
    session.writer().error(kDivergedError);
    return true;
  }
  if (once.id == IdempotencyKey::kRefused) {
    session.writer().error(Idempotency::kIdRefusedError);
    return true;
  }
  if (session.proxy.link != nullptr) session.proxy.link->last_write = head.number;
  if (session.proxy.session != nullptr && session.proxy.session->needs_confirmation_before(head.number)) {
    proxy_sessions_.defer(session);
    return true;
  }
  std::vector<std::string_view> replaced;
  CommandId id = head.command->id;
  Arguments logged = script_for_log(state_, *head.command, arguments, id, replaced);
  if (id == CommandId::kExec) id = CommandId::kTransaction;
  CommandHeader header{.id = id, .connection = connection_of(self_, session), .number = head.number};
  header.db = head.db;
  header.user = session.login.user_id;
  if (session.proxy.sharded) note_sees_all_shards(*head.command, header);
  note_protocol(session, header);
  std::vector<std::string_view> with_id;
  if (!once.id.empty()) {
    with_id.assign(logged.begin(), logged.end());
    add_id(once, header, with_id);
    logged = with_id;
  }
  if (session.proxy.session != nullptr) proxy_sessions_.mark(session, header, /*may_defer=*/true);
  if (!Pipeline::fits(encoded_size(header, logged))) {
    session.writer().error("ERR The script is too large for EVALSHA to be replicated: send it with EVAL");
    return true;
  }
  idempotency_.proposed(once.id);
  head.kind = Pending::Kind::kWrite;
  head.tries = false;
  --session.writes.undecided;
  head.round = 0;
  group_.grant_memory(0);
  group_.log_script_inputs();
  head.batch = proposer_.log(header, logged, &session);
  group_.reserve_memory(head.batch, {.open_ended_bytes = head.size, .open_ended = 1});
  ++session.writes.pending;
  return false;
}

}  // namespace redraft::replica
