#include "server/replica/state/shards/request_keys.h"

#include <algorithm>

#include "server/commands/search/changes.h"
#include "server/commands/shards/shard_access.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/queued_changes.h"

namespace redraft::replica {

void RequestKeys::clear() {
  keys_.clear();
  reads_all_ = writes_all_ = changes_indexes_ = calls_functions_ = false;
}

void RequestKeys::add_command(const commands::Command& command, Arguments arguments) {
  changes_indexes_ = changes_indexes_ || commands::changes_indexes(command);
  if (commands::uses_all_keys(command)) {
    (command.is(commands::kWrite) ? writes_all_ : reads_all_) = true;
    return;
  }
  positions_.clear();
  commands::find_key_positions(command, arguments, positions_);
  const bool whole_slot = commands::uses_whole_slots(command, arguments);
  if (whole_slot && (command.id == commands::CommandId::kFcall || command.id == commands::CommandId::kFcallRo)) {
    calls_functions_ = true;
  }
  for (const std::uint32_t position : positions_) {
    keys_.push_back({arguments[position], store::slot_of(arguments[position]), whole_slot});
  }
}

void RequestKeys::add_queued(std::string_view queued) {
  CommandReader reader(queued);
  for (CommandHeader header; reader.next(header, words_);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command != nullptr && header.number != kForAllNodes) add_command(*command, words_);
  }
}

void RequestKeys::add_watched(std::string_view watched) {
  CommandReader reader(watched);
  for (CommandHeader header; reader.next(header, words_);) add_watched_key(words_[0]);
}

const RequestKeys::Key* RequestKeys::first() const {
  const auto key = std::ranges::find(keys_, false, &Key::watched);
  return key == keys_.end() ? nullptr : &*key;
}

// A watched key that has moved away makes EXEC fail before it runs any command.
bool RequestKeys::any_foreign(const store::SlotTable& slots) const {
  return std::ranges::any_of(keys_, [&](const Key& key) { return !key.watched && !slots.serves(key.slot); });
}

bool RequestKeys::any_locked(const store::LockTable& locks, std::uint64_t arrival_index) const {
  if (locks.empty()) return false;
  if (writes_all_ ? locks.blocks_any() : reads_all_ && locks.blocks_any(arrival_index)) return true;
  return std::ranges::any_of(keys_, [&](const Key& key) {
    return key.whole_slot ? locks.blocks_part_of(key.slot) : locks.blocks_key(key.name, key.slot);
  });
}

// Locks come first: a slot that is about to arrive is foreign and locked, and its clients wait here.
RequestKeys::Verdict RequestKeys::check(const store::ShardState& shards, std::uint64_t arrival_index) const {
  const bool joining = shards.phase == store::ShardState::Phase::kJoining && !keys_.empty();
  if (joining || any_locked(shards.locks, arrival_index)) return Verdict::kLocked;
  return any_foreign(shards.slots) ? Verdict::kForeign : Verdict::kRun;
}

}  // namespace redraft::replica
