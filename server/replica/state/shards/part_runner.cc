#include "server/replica/state/shards/part_runner.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/check.h"
#include "server/commands/effects.h"
#include "server/commands/memory/transient_memory.h"
#include "server/replica/state/shards/shard_entries.h"
#include "server/replica/state/state_machine.h"

namespace redraft::replica {

std::uint64_t step_memory_max(const commands::Context& context, std::uint64_t reply_bytes) {
  std::uint64_t bytes = commands::request_memory_max(context);
  if (bytes == commands::kNoTransientMax) return bytes;
  bytes -= std::min(bytes, kCopiesOfPartReplies * reply_bytes);
  return commands::may_return_values(*context.command, context.arguments) ? bytes / kCopiesOfPartReplies : bytes;
}

PartRunner::PartRunner(StateMachine& state, Replies& node, const commands::Context& outer, bool resp3)
    : state_(state),
      node_(node),
      outer_(outer),
      writer_(replies_, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2),
      db_(outer.db) {}

// The rehearsal did not know the coordinator's decisions. If the replies turn out far larger, all commands still run,
// and the client learns that the request has committed without a reply.
void PartRunner::trust_rehearsal() {
  was_rehearsed_ = true;
  const auto bytes = std::max<std::uint64_t>(commands::request_memory_max(outer_) / 3, store::SessionTable::kReplyMax);
  writer_.set_gate([bytes](std::size_t size, std::size_t /*more*/) { return size <= bytes; });
}

void PartRunner::run(const PartStep& step, bool shown) {
  if (step.kind == PartStep::Kind::kNothing) {
    ++count_;
    return writer_.null_array();
  }
  run_in(trial_ != nullptr ? *trial_ : node_, step, shown);
}

void PartRunner::run_borrowed(const PartStep& step, commands::Surroundings& surroundings, bool shown) {
  run_in(surroundings, step, shown);
  replicate_values();
}

void PartRunner::run_in(commands::Surroundings& surroundings, const PartStep& step, bool shown) {
  const std::size_t begin = replies_.size();
  const resp::Writer::Deferred start = writer_.defer();
  commands::Context context = nested_context(outer_, surroundings, writer_);
  context.command = commands::find_command(step.command);
  context.arguments = step.arguments;
  context.db = step.db;
  context.may_block = false;
  ensure(surroundings.enter_command(context), "only a script can stop a request that has begun to run");
  const bool is_derived = step.kind == PartStep::Kind::kDerived;
  if (is_derived) context.budget = nullptr;  // the client has its reply, so no lack of memory may refuse the command
  if (!is_derived) collect_refusal(context);
  const std::uint64_t bytes_max =
      was_rehearsed_ ? commands::kNoTransientMax : step_memory_max(context, writer_.nominal_size(first_));
  is_derived ? commands::execute(context) : state_.run_permitted_command(context, bytes_max);
  surroundings.leave_command(context);
  if (is_derived) return writer_.rollback(start);
  note_shortage(std::string_view(replies_).substr(begin));
  db_ = context.db;
  ++count_;
  if (shown) show(step, std::string_view(replies_).substr(begin));
}

void PartRunner::note_shortage(std::string_view reply) {
  if (reply.starts_with("-OOM ")) failure_ = reply.substr(1, reply.find('\r') - 1);
}

void PartRunner::end_trial() {
  trial_ = nullptr;
  replicate_values();
}

void PartRunner::add_reply(std::string_view reply) {
  replies_ += reply;
  ++count_;
}

void PartRunner::show(const PartStep& step, std::string_view reply) {
  if (step.command == commands::CommandId::kSelect || step.command == commands::CommandId::kClientOnce) return;
  commands::Context context = nested_context(outer_, node_, writer_);
  context.db = step.db;
  node_.queued_ran(context, *commands::find_command(step.command), step.arguments, reply);
}

void PartRunner::replicate_values() {
  commands::Effects* const effects = trial_ == nullptr ? node_.effects() : nullptr;
  if (effects != nullptr) effects->put_changed_values();
}

std::string PartRunner::take_replies() {
  if (writer_.omits()) return "*0\r\n";
  return "*" + std::to_string(count_) + "\r\n" + std::exchange(replies_, {});
}

// Applies a participant's part of the mixed form.
Status ShardEntries::run_steps(const commands::Context& outer, const PartWork& work, const store::Lock& lock,
                               std::int64_t shift_ms, std::string& replies) {
  std::vector<PartStep> steps;
  const auto has_database = [&](const PartStep& step) { return step.db < outer.store.database_count(); };
  if (!store::Decoder(work.values)(store::until_end(steps)).done() || !std::ranges::all_of(steps, has_database)) {
    return Error{ErrorCode::kCorrupt, "it is malformed"};
  }
  PartRunner runner(state_, replies_, outer, work.resp3);
  if (was_rehearsed_) runner.trust_rehearsal();
  store::Steps pace(outer.breather);
  for (const PartStep& step : steps) {
    pace.step();
    if (step.kind != PartStep::Kind::kValues) {
      runner.run(step, true);
      continue;
    }
    const std::optional<PartWork> values = store::decode<PartWork>(step.values);
    if (!values) return Error{ErrorCode::kCorrupt, "it is malformed"};
    if (Status stored = store_values(*values, lock, shift_ms); !stored) return stored;
    runner.replicate_values();
  }
  replies = runner.take_replies();
  return Done{};
}

}  // namespace redraft::replica
