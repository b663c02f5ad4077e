#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "server/store/breather.h"
#include "server/store/codec.h"
#include "server/store/lock_table.h"

namespace redraft::store {

// The number of subscribers of each name that has any. A key is one of the prefixes below, followed by the name.
using SubscriberCounts = std::map<std::string, std::uint64_t, std::less<>>;
inline constexpr char kChannelPrefix = 'c';
inline constexpr char kPatternPrefix = 'p';
inline constexpr char kShardChannelPrefix = 's';

// Reads changes of SubscriberCounts, which are empty or a flag followed by pairs of key and count. If the flag is set,
// the pairs replace all counts, and `clear` is called first. Returns false if the bytes are malformed.
[[nodiscard]] bool read_count_changes(std::string_view changes, Breather& breather, auto clear, auto set) {
  Decoder from(changes);
  if (from.more() && from.flag()) clear();
  for (Steps steps(breather); from.more(); steps.step()) {
    const std::string_view key = from.bytes();
    set(std::string(key), from.number());
  }
  return from.done();
}

// The lines of rename-command. Maps the name that clients use to the real command name, both in lower case. The real
// name is empty if the client's name is disabled.
using RenamedCommands = std::map<std::string, std::string, std::less<>>;

// The inputs of logged scripts from outside the keyspace. The leader logs these values, so that every node gives the
// script the same ones (docs/internals/decisions/0007-lua.md). They are replicated from feature level 6 on.
struct ScriptInputs {
  // Snapshots hold the inputs as a setting of the store.
  static constexpr std::string_view kSetting = "~script-inputs";

  std::uint64_t last_time_us = 0;     // the newest result of TIME, by the logical clock
  std::uint64_t memory_bytes = 0;     // what one script may take on every node
  std::uint64_t quorum_replicas = 0;  // a committed entry is on at least this many nodes besides one
  SubscriberCounts subscribers;       // at the leader
  SubscriberCounts home_subscribers;  // at the home shard's leader, unless this is the home shard
  // The inputs that each rehearsed part has seen, which it gets again when it runs (UndoLog::repeat_input).
  std::map<AttemptId, std::string> rehearsed;
  RenamedCommands renamed_commands;  // at the leader; from feature level 7 on

  [[nodiscard]] bool empty() const { return last_time_us == 0 && memory_bytes == 0 && rehearsed.empty(); }
  void fields(auto& codec) {
    codec(last_time_us, memory_bytes, quorum_replicas, subscribers, home_subscribers, rehearsed,
          if_set(renamed_commands));
  }
};

}  // namespace redraft::store
