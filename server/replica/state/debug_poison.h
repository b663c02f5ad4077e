#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/replica/host.h"
#include "server/replica/read_record.h"

namespace redraft::replica {

// The arguments of DEBUG POISON ABORT|SEGV|KILL [SPARE node-id] [ON-REPLAY], which crashes every node that applies it.
// With READ word instead of ON-REPLAY, a node crashes later, in any read that has the word in an argument.
struct DebugPoison {
  CrashKind kind = CrashKind::kAbort;
  std::uint64_t spared_node = 0;              // the id of a node that does not crash
  bool on_replay = false;                     // nodes crash only when they replay the command after a restart
  std::optional<std::string_view> read_word;  // a view into the arguments; an empty word lets all reads run again

  // Parses `arguments`, which begin with DEBUG and POISON. Returns nothing for a syntax error.
  [[nodiscard]] static std::optional<DebugPoison> parse(std::span<const std::string_view> arguments) {
    const auto is = [&](std::size_t i, std::string_view word) {
      return i < arguments.size() && commands::equals_ignoring_case(arguments[i], word);
    };
    if (!is(2, "abort") && !is(2, "segv") && !is(2, "kill")) return std::nullopt;
    DebugPoison poison;
    poison.kind = is(2, "abort") ? CrashKind::kAbort : is(2, "segv") ? CrashKind::kSegfault : CrashKind::kKill;
    for (std::size_t i = 3; i < arguments.size(); ++i) {
      if (is(i, "on-replay")) {
        poison.on_replay = true;
        continue;
      }
      if (is(i, "read") && i + 1 < arguments.size()) {
        poison.read_word = arguments[++i];
        continue;
      }
      if (!is(i, "spare") || ++i == arguments.size()) return std::nullopt;
      const std::optional<std::uint64_t> node = resp::parse_uint64(arguments[i]);
      if (!node) return std::nullopt;
      poison.spared_node = *node;
    }
    if (poison.read_word && (poison.on_replay || poison.read_word->size() > ReadRecord::kTrapWordMax)) {
      return std::nullopt;
    }
    return poison;
  }
};

}  // namespace redraft::replica
