#include "tests/generator/step_runner.h"

#include <memory>
#include <utility>

#include "server/commands/scripts.h"

namespace redraft::generator {

StepRunner::StepRunner()
    : node_(std::make_unique<store::Store>(store::Options{.databases = 16}), 0, 0, CheckedNode::Checks::kNone) {
  node_.on_event(
      [this](std::uint32_t db, std::string_view name, std::string_view key) { events_ += event_line(db, name, key); });
  node_.store().on_expired(
      [this](std::uint32_t db, std::string_view key) { expired_.push_back({db, {std::string(key)}}); });
  node_.store().on_fields_expired(
      [this](std::uint32_t db, std::string_view key, std::span<const std::string> fields, auto) {
        expired_.push_back({db, {std::string(key)}});
        for (const std::string& field : fields) expired_.back().key_and_fields.push_back(field);
      });
}

Answer StepRunner::run(const Step& step) {
  if (step.clock_ms != clock_ms_) advance_clock(step.clock_ms);
  const Words& words = step.commands[0];
  if (step.kind == Step::Kind::kSetting) {
    apply(commands::CommandId::kSetSetting, step, {"1", words[0], words[1]});
  } else if (step.kind == Step::Kind::kScript) {
    apply(commands::CommandId::kEval, step, script_call_of(step));
  } else if (step.kind == Step::Kind::kTransaction) {
    std::string queued;
    for (const Words& one : step.commands) {
      replica::append_command(queued, {.id = command_of(one).id},
                              std::vector<std::string_view>(one.begin(), one.end()));
    }
    apply(commands::CommandId::kTransaction, step, {"exec", "", queued});
  } else if (const commands::Command& command = command_of(words);
             command.is(commands::kWrite) || commands::changes_scripts(command) || commands::is_script_call(command)) {
    apply(command.id, step, words);
  } else {
    const Request request{&command, words};
    node_.read({request, step.db, clock_ms_, index_, step.resp3});
  }
  return {node_.reply(), std::exchange(events_, {})};
}

std::vector<StepRunner::Expired> StepRunner::advance_clock(std::uint64_t clock_ms) {
  clock_ms_ = clock_ms;
  expired_.clear();
  apply_batch();
  while (node_.store().expire_due(1000) > 0) continue;
  return std::move(expired_);
}

void StepRunner::apply(commands::CommandId id, const Step& step, const Words& words) {
  // The connection's number selects the protocol (speaks_resp3).
  batch_.add({.id = id, .connection = step.resp3 ? 1u : 2u, .number = index_ + 1, .db = step.db},
             std::vector<std::string_view>(words.begin(), words.end()));
  apply_batch();
}

void StepRunner::apply_batch() {
  raft::Entry entry;
  entry.index = raft::LogIndex{++index_};
  entry.term = raft::Term{1};
  entry.type = raft::EntryType::kCommand;
  entry.payload = batch_.finish({commands::kNewestLevel, clock_ms_, mix(index_), 1});
  node_.apply(entry);
  node_.store().free_some(1000);
}

}  // namespace redraft::generator
