// The part of CrossShardCommands that reads or watches the keys of several shards, and takes no locks.

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/replica/clients/cross_shard/cache_invalidation.h"
#include "server/replica/clients/cross_shard/cross_shard_commands.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/state/shards/borrowed_keys.h"

namespace redraft::replica {

using commands::Command;

namespace {

// Returns true if all shards have confirmed in the first round of a read, and the coordinator's keys are unchanged.
bool is_confirmed_early(const Attempts::Attempt& attempt, ShardId self, const StateMachine& state) {
  const auto has_confirmed = [&](const auto& one) {
    const auto& [shard, part] = one;
    return shard == self ? !state.watched_changed(part.request.watched) : part.answer->last;
  };
  return attempt.parts.contains(self) && std::ranges::all_of(attempt.parts, has_confirmed);
}

}  // namespace

// Runs the command on the fetched values and this shard's own, and asks all shards to confirm that nothing has changed.
// All values were then current at one instant between the two rounds. There is no second round if the first one has
// confirmed all values.
bool CrossShardCommands::run_read(Session& session, Request& request, Arguments arguments) {
  store::Store& store = *state_.store();
  const AttemptId id = *request.attempt;
  const bool is_confirmed = is_confirmed_early(attempts_.at(id), id.shard, state_);
  Attempts::Requests confirmations;
  confirmations[id.shard] = {.type = ShardStep::Type::kConfirm,
                             .last = true,
                             .watched = describe_for_watch(store, request.plan.shares.at(id.shard).keys, session.db,
                                                           store.clock_ms(), state_.applied().value)};
  std::string reply;
  resp::Writer writer(reply, session.writer().protocol());
  Random random(group_.next_seed());
  commands::Context context = state_.context(writer, random);
  context.command = request.command;
  context.arguments = arguments;
  context.db = session.db;
  context.clock_ms = store.clock_ms();
  context.user = session.login.user_id;
  context.may_block = false;
  {
    BorrowedKeys borrowed(store, context.surroundings, state_.breather());
    for (const auto& [shard, part] : attempts_.at(id).parts) {
      if (shard == id.shard) continue;
      // Only its owner may see a key expire. The shift is an estimate, so the key may live longer there than here.
      const ShardStep& read = *part.answer;
      if (!request.plan.split && (any_expires_by(read.watched, context.clock_ms, read.shift_ms) ||
                                  !borrowed.borrow(part.request.keys, read.data, read.shift_ms))) {
        return handle_refusal(session, request, StepOutcome::kChanged);
      }
      confirmations[shard] = {.type = ShardStep::Type::kConfirm, .last = true, .watched = read.watched};
    }
    store.begin_read(context.clock_ms);
    try {
      request.plan.split ? request.plan.join_read(attempts_.at(id), id.shard, context, group_)
                         : run_guarded_read(context, group_);
    } catch (const std::exception& error) {  // a read has changed nothing except this reply
      reply.clear();
      writer.error(std::string("ERR ") + error.what());
    }
    static_cast<void>(store.end_read());
  }
  request.read_reply = std::move(reply);
  if (is_confirmed || planted::is(planted::Bug::kReadWithoutConfirmation)) {
    return answer_read(session, request, arguments);
  }
  attempts_.ask_again(id, std::move(confirmations));
  session.hold(Hold::kShards);
  return false;
}

bool CrossShardCommands::answer_read(Session& session, Request& request, Arguments arguments) {
  const Command& command = *request.command;
  output_.count(session, command);
  output_.executed(session, command, arguments, host_.measure_ns(), *request.read_reply);
  output_.answer(session, [&](resp::Writer& reply) { reply.raw(*request.read_reply); });
  if (session.tracking != nullptr) events_.remember_read(session, command, arguments, session.consume_caching());
  invalidate_foreign_keys(events_, session, request.plan, request.attempt->shard);
  end(session);
  return true;
}

// The keys of this shard are watched in the usual way, after a read barrier.
bool CrossShardCommands::finish_watch(Session& session, Request& request, Arguments arguments) {
  std::vector<std::string_view> key;
  for (const auto& [shard, part] : attempts_.at(*request.attempt).parts) {
    CommandReader reader(part.answer->watched);
    for (CommandHeader seen; reader.next(seen, key);) {
      session.watched.push_back(
          {std::string(key[0]),
           {.db = seen.db, .absent = seen.details[0] != 0, .deadline_ms = seen.details[1], .index = seen.number},
           shard,
           session.command_number});
    }
  }
  std::vector<std::string_view> own{arguments[0]};
  const std::vector<std::string>& own_keys = request.plan.shares.at(request.attempt->shard).keys;
  own.insert(own.end(), own_keys.begin(), own_keys.end());
  reads_.add(session, *request.command, own);
  if (!session.pending.empty()) session.hold(Hold::kOrder);
  end(session);
  return true;
}

}  // namespace redraft::replica
