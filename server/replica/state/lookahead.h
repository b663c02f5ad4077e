#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/store.h"

namespace redraft::replica {

// The keys of several commands that are about to run. A lookup waits for memory about three times in a row. If the keys
// are prefetched together, the whole group waits only as long as one lookup would.
class KeyGroup {
 public:
  [[nodiscard]] bool full() const { return count_ == names_.size(); }
  // Adds as many of the command's keys as fit. The bytes of the arguments must stay valid until `prefetch`. If
  // arguments[1] is a key, `prefetch` may store its hashes in `hashes`.
  void add(const commands::Command& command, std::uint32_t db, std::span<const std::string_view> arguments,
           store::KeyHashes* hashes = nullptr) {
    if (command.range.first != 1 || command.range.last != 1 || arguments.size() < 2 || full()) {
      return add_several(command, db, arguments, hashes);
    }
    store::Store::KeyName& name = names_[count_++];
    name.db = db;
    name.name = arguments[1];
    name.changes = !command.is(commands::kReadonly);
    name.hashes = hashes;
    if (arguments.size() == 2) return;
    name.first = arguments[2];
    name.last = arguments.back();
  }
  // Does nothing for a single key, whose lookup would merely be done twice.
  void prefetch(const store::Store& store) const;

 private:
  void add_several(const commands::Command& command, std::uint32_t db, std::span<const std::string_view> arguments,
                   store::KeyHashes* hashes);
  void add_movable(const commands::Command& command, std::uint32_t db, std::span<const std::string_view> arguments);

  std::vector<std::uint32_t> positions_;  // the positions of one command's keys
  std::array<store::Store::KeyName, store::Store::kPrefetchMax> names_;
  std::size_t count_ = 0;
};

// Decodes the commands of an entry in groups, and prefetches the keys of each group before its first command runs.
class Lookahead {
 public:
  struct Decoded {
    CommandHeader header;
    std::vector<std::string_view> arguments;
    const commands::Command* command = nullptr;  // null for internal commands
    store::KeyHashes key_hashes;                 // of arguments[1], if that is a key and was prefetched
  };

  // The bytes of `commands` must stay valid until the last command has run.
  void begin(std::string_view commands);
  // Returns the next command, or null after the last one. The command stays valid until the next call.
  [[nodiscard]] Decoded* next() {
    if (next_ == count_) decode_group();
    return next_ < count_ ? &group_[next_++] : nullptr;
  }
  // Call it after each `next` that returned a command, unless the commands must not be inspected.
  void prefetch(const store::Store& store) {
    if (next_ == 1) prefetch_group(store);
  }
  [[nodiscard]] bool malformed() const { return reader_.malformed(); }

 private:
  void decode_group();
  void prefetch_group(const store::Store& store);

  CommandReader reader_{{}};
  std::array<Decoded, store::Store::kPrefetchMax> group_;
  std::size_t count_ = 0;
  std::size_t next_ = 0;
};

}  // namespace redraft::replica
