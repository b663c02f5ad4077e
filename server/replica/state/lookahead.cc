#include "server/replica/state/lookahead.h"

#include <algorithm>

namespace redraft::replica {

void KeyGroup::add_several(const commands::Command& command, std::uint32_t db,
                           std::span<const std::string_view> arguments, store::KeyHashes* hashes) {
  const commands::KeyRange& range = command.range;
  if (range.first <= 0) return add_movable(command, db, arguments);
  const auto size = static_cast<std::ptrdiff_t>(arguments.size());
  const std::ptrdiff_t last = std::min<std::ptrdiff_t>(range.last >= 0 ? range.last : size + range.last, size - 1);
  const bool is_only = range.first == range.last && range.first + 1 < size;
  for (std::ptrdiff_t at = range.first; at <= last && !full(); at += std::max<std::ptrdiff_t>(range.step, 1)) {
    const auto place = static_cast<std::size_t>(at);
    store::Store::KeyName& name = names_[count_++];
    name = {.db = db, .name = arguments[place], .changes = !command.is(commands::kReadonly)};
    if (place == 1) name.hashes = hashes;
    if (!is_only) continue;
    name.first = arguments[place + 1];
    name.last = arguments.back();
  }
}

void KeyGroup::add_movable(const commands::Command& command, std::uint32_t db,
                           std::span<const std::string_view> arguments) {
  if (command.find_keys == nullptr || !commands::arity_fits(command, arguments.size())) return;
  positions_.clear();
  command.find_keys(arguments, positions_);
  for (const std::uint32_t place : positions_) {
    if (full()) return;
    names_[count_++] = {.db = db, .name = arguments[place], .changes = !command.is(commands::kReadonly)};
  }
}

void KeyGroup::prefetch(const store::Store& store) const {
  if (count_ > 1) store.prefetch(std::span(names_).first(count_));
}

void Lookahead::begin(std::string_view commands) {
  reader_ = CommandReader(commands);
  count_ = next_ = 0;
}

// A group ends when its commands have enough keys to fill a KeyGroup. For a command with several keys, that is
// estimated.
void Lookahead::decode_group() {
  constexpr std::size_t kKeptArguments = 256;
  for (Decoded& decoded : std::span(group_).first(count_)) {
    if (decoded.arguments.capacity() > kKeptArguments) decoded.arguments = std::vector<std::string_view>();
  }
  count_ = next_ = 0;
  for (std::size_t keys = 0; keys < group_.size(); ++count_) {
    Decoded& decoded = group_[count_];
    if (!reader_.next(decoded.header, decoded.arguments)) return;
    decoded.key_hashes.seed = 0;
    const commands::Command* const command = commands::find_command(decoded.header.id);
    const bool one_key = command != nullptr && command->range.first > 0 && command->range.first == command->range.last;
    keys += one_key ? 1 : std::max<std::size_t>(1, decoded.arguments.size() / 2);
    decoded.command = command;
  }
}

void Lookahead::prefetch_group(const store::Store& store) {
  KeyGroup keys;
  for (Decoded& decoded : std::span(group_).first(count_)) {
    if (decoded.command != nullptr)
      keys.add(*decoded.command, decoded.header.db, decoded.arguments, &decoded.key_hashes);
  }
  keys.prefetch(store);
}

}  // namespace redraft::replica
