#include "server/commands/waiters.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/charged_execution.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/shards/shard_access.h"
#include "server/commands/streams.h"

namespace redraft::commands {

namespace {

// A waiter's own writer where it is connected; elsewhere, and for nobody, the reply goes nowhere. The command runs all
// the same, since the state must be equal on all nodes.
class Receiver {
 public:
  Receiver(Context& context, const Origin& origin)
      : nowhere_(discarded_, resp::Writer::Protocol::kResp2), client_(context.surroundings.waiting_client(origin)) {
    nowhere_.set_gate(is_storable_size);
  }
  Receiver(const Receiver&) = delete;
  Receiver& operator=(const Receiver&) = delete;
  [[nodiscard]] resp::Writer& writer() { return client_ != nullptr ? *client_ : nowhere_; }

 private:
  std::string discarded_;
  resp::Writer nowhere_;
  resp::Writer* client_;
};

Origin origin_of(const store::WaiterId& id) {
  return {id.node, id.connection, id.number};
}

// Ends a wait with the reply that `write` produces. Every node stores that reply for a proxy's session, and, if the
// command has run, for its CLIENT ONCE id.
template <class Write>
void answer_waiter(Context& context, const store::WaiterId& id, bool has_run, Write write) {
  Receiver receiver(context, origin_of(id));
  store::IdempotencyTable& ids = context.store.idempotency_table();
  store::SessionTable& sessions = context.store.session_table();
  const auto asked = context.has(Feature::kClientOnce) ? ids.end_wait(id) : std::nullopt;
  const auto blocked = sessions.unblock(id);
  if (!asked && !blocked) return write(receiver.writer());
  const bool resp3 = asked ? asked->resp3 : blocked->resp3;
  StoredReply reply(receiver.writer(), resp3);
  write(reply.writer);
  const std::uint64_t token = context.index + context.store.shards().token_base;
  if (asked && has_run) ids.add(asked->id, token, resp3, reply.text_for_id());
  if (store::SessionTable::Session* const session =
          blocked ? sessions.open({blocked->term, id.connection}, 0) : nullptr) {
    sessions.add(*session, id.number, reply.writer, reply.start);
    session->token = token;
  }
  receiver.writer().take(reply.writer);
}

// Whether the key now holds what the waiter waits for, so that its command will be answered. XREADGROUP also ends with
// an error when its stream or group has gone (redis/redis 7.2:src/blocked.c, unblock_on_nokey).
bool is_ready(Context& context, const store::Waiter& waiter, std::string_view key) {
  const Command* command = find_command(static_cast<CommandId>(waiter.command));
  ensure(command != nullptr, "a waiter's command is known to every node that applies its entry");
  if (command->id == CommandId::kXreadgroup) {
    const std::vector<std::string_view> arguments(waiter.arguments.begin(), waiter.arguments.end());
    const std::uint32_t db = std::exchange(context.db, waiter.db);
    const bool ready = xreadgroup_is_ready(context, arguments);
    context.db = db;
    return ready;
  }
  const store::Type type = (command->categories & kSortedSet) != 0 ? store::Type::kSortedSet : store::Type::kList;
  const store::Key* found = context.store.find(waiter.db, key);
  return found != nullptr && found->type() == type;
}

// Returns true if a cross-shard command or a slot move has locked one of the blocked client's keys.
bool is_locked_out(const Context& context, const store::Waiter& waiter) {
  const store::ShardState& shards = context.store.shards();
  if (shards.locks.empty()) return false;
  const std::vector<std::string_view> arguments(waiter.arguments.begin(), waiter.arguments.end());
  return uses_locked_key(shards, *find_command(static_cast<CommandId>(waiter.command)), arguments);
}

// False when nobody can be served: so a push that is taken at once does not look at everybody who waits behind.
bool may_serve(Context& context, std::uint32_t db, std::string_view key) {
  if (context.store.waiters().any_on_every_change(db, key)) return true;
  const store::Key* found = context.store.find(db, key);
  return found != nullptr && (found->type() == store::Type::kList || found->type() == store::Type::kSortedSet);
}

// Who waits may have lost the right to what it waits for. As in Redis 7.2 it is told so when the key is filled, and the
// key serves the next.
bool refuse(Context& context, const store::Waiter& waiter) {
  if (!context.has(Feature::kBlockedClientAcl) || !waiter.user) return false;
  const std::vector<std::string_view> arguments(waiter.arguments.begin(), waiter.arguments.end());
  const Command* const command = find_command(static_cast<CommandId>(waiter.command));
  const std::string why = context.surroundings.refusal(*waiter.user, waiter.db, *command, arguments);
  if (why.empty()) return false;
  answer_waiter(context, waiter.id, false, [&why](resp::Writer& reply) { reply.error(why); });
  return true;
}

// Runs the waiter's command again, now that one of its keys has something for it.
void serve(Context& context, const store::Waiter& waiter, resp::Writer& reply) {
  const std::vector<std::string_view> arguments(waiter.arguments.begin(), waiter.arguments.end());
  Context served{context.store, context.surroundings, context.breather, reply, context.random};
  served.command = find_command(static_cast<CommandId>(waiter.command));
  served.arguments = arguments;
  served.db = waiter.db;
  served.clock_ms = context.clock_ms;
  served.index = context.index;
  served.origin = origin_of(waiter.id);
  served.user = waiter.user.value_or(0);
  served.level = context.level;
  served.applying = true;
  served.may_block = false;
  if (context.budget != nullptr && context.budget->refunds_ordinary_writes()) served.budget = context.budget;
  run_within(served, request_memory_max(context), [](Context& pop) { run_refunding(pop, run_alone); });
}

void serve(Context& context, const store::Waiter& waiter) {
  answer_waiter(context, waiter.id, true, [&](resp::Writer& reply) { serve(context, waiter, reply); });
}

}  // namespace

// Keys in the order they became ready; at each the longest waiting first, past those who wait for another type or have
// nothing new in their group. A served BLMOVE makes its destination ready, which is then last in line
// (redis/redis:src/blocked.c, handleClientsBlockedOnKeys).
void serve_waiters(Context& context) {
  if (context.store.follows()) return;  // nothing is taken out of another server's data: they wait until it ends
  if (context.meter != nullptr) return;  // a later command or the end of the entry serves them
  store::Waiters& waiters = context.store.waiters();
  std::uint32_t db = 0;
  std::string key;
  while (waiters.take_ready(db, key)) {
    Breaths breaths(context);
    std::uint64_t position = 0;
    while (may_serve(context, db, key)) {
      const store::Waiter* const next = waiters.next(db, key, position);
      if (next == nullptr) break;
      breaths.step();
      if (!is_ready(context, *next, key)) continue;
      if (is_locked_out(context, *next)) {
        context.store.shards().postponed_keys.emplace(db, key);
        continue;
      }
      const store::Waiter waiter = *next;
      waiters.remove(waiter.id);
      if (!refuse(context, waiter)) serve(context, waiter);
    }
  }
}

void wait_for_keys(Context& context, std::size_t first, std::size_t last, std::uint64_t timeout_ms) {
  store::Waiter waiter;
  waiter.id = {context.origin.node, context.origin.connection, context.origin.number};
  waiter.db = context.db;
  waiter.command = static_cast<std::uint16_t>(context.command->id);
  waiter.on_every_change = context.command->id == CommandId::kXreadgroup;
  if (context.has(Feature::kBlockedClientAcl)) waiter.user = context.user;
  waiter.arguments.assign(context.arguments.begin(), context.arguments.end());
  const auto keys = context.arguments.subspan(first, last - first);
  waiter.keys.assign(keys.begin(), keys.end());
  context.store.waiters().add(std::move(waiter));
  context.blocked = true;
  context.block_timeout_ms = timeout_ms;
}

namespace {

// Entries have become idle while an XREADGROUP with CLAIM waited, and nothing told it: at its end it asks once more.
bool serve_at_the_end(Context& context, const store::WaiterId& id) {
  const store::Waiter* const found = context.store.waiters().find(id);
  if (found == nullptr || found->command != static_cast<std::uint16_t>(CommandId::kXreadgroup)) return false;
  const std::vector<std::string_view> arguments(found->arguments.begin(), found->arguments.end());
  if (!xreadgroup_claims(arguments) || context.store.follows() || is_locked_out(context, *found)) return false;
  const store::Waiter waiter = *found;
  context.store.waiters().remove(id);
  if (!refuse(context, waiter)) serve(context, waiter);
  return true;
}

bool serve_claimers(Context& context, const store::WaiterId& id) {
  store::Waiters& waiters = context.store.waiters();
  const store::Waiter* const found = waiters.find(id);
  if (found == nullptr || context.store.follows()) return false;
  for (const std::string& key : found->keys) waiters.mark_ready(found->db, key);
  serve_waiters(context);
  return true;
}

}  // namespace

bool unblock_waiter(Context& context, const Origin& origin, UnblockReason reason) {
  const store::WaiterId id{origin.node, origin.connection, origin.number};
  if (reason == UnblockReason::kClaimable) return serve_claimers(context, id);
  if (reason == UnblockReason::kTimeout && serve_at_the_end(context, id)) return true;
  if (!context.store.waiters().remove(id)) return false;
  if (reason == UnblockReason::kClosed) {
    if (context.has(Feature::kClientOnce)) static_cast<void>(context.store.idempotency_table().end_wait(id));
    context.store.session_table().unblock(id);
    return true;
  }
  answer_waiter(context, id, false, [reason](resp::Writer& reply) {
    // Redis answers the null array whatever the command, BLMOVE too.
    reason == UnblockReason::kError ? reply.error("UNBLOCKED client unblocked via CLIENT UNBLOCK") : reply.null_array();
  });
  return true;
}

void unblock_waiter_command(Context& context) {
  std::uint64_t numbers[4] = {};
  bool valid = context.argument_count() == 5;
  for (std::size_t i = 0; valid && i < 4; ++i) {
    const std::optional<std::uint64_t> number = resp::parse_uint64(context.argument(i + 1));
    valid = number.has_value();
    if (valid) numbers[i] = *number;
  }
  valid = valid && numbers[3] <= static_cast<std::uint64_t>(UnblockReason::kClaimable);
  ensure(valid, "the entry that ends a wait names its waiter and the reason (server/commands/waiters.h)");
  const bool found =
      unblock_waiter(context, {numbers[0], numbers[1], numbers[2]}, static_cast<UnblockReason>(numbers[3]));
  context.reply.integer(found ? 1 : 0);
}

}  // namespace redraft::commands
