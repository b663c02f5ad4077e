#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::commands {

// A command's metadata for COMMAND INFO, COMMAND DOCS and docs/reference/commands.md; record.h explains the
// fields. Constant data; lists are written in small notations, which are read only when a client asks.
struct CommandDocs {
  std::string_view group;  // as on redis.io: "string", "generic", ...
  std::string_view since;
  std::string_view summary;
  std::string_view complexity;
  std::string_view tips;
  std::string_view keys;       // see KeySpec
  std::string_view arguments;  // see ArgumentReader
  std::string_view history;
  std::string_view deprecated;
  bool system = false;
  std::string_view differs;
};

// Of a line of the table.
[[nodiscard]] const CommandDocs& docs_of(const Command& command);

// One key specification (redis.io/docs/reference/key-specs). Notation, specifications separated by "; ":
//
//     RW access update @1 -1:2:0 !a note
//
// flags; where the search begins (@index, KEYWORD/startfrom, ? unknown); how keys are found from there
// (last:step:limit, #count-index:first:step, ? unknown); optionally a note.
struct KeySpec {
  enum class Begin : std::uint8_t { kIndex, kKeyword, kUnknown };
  enum class Find : std::uint8_t { kRange, kCount, kUnknown };
  std::vector<std::string_view> flags;
  Begin begin = Begin::kUnknown;
  std::string_view keyword;
  std::int64_t begin_number = 0;  // index or startfrom
  Find find = Find::kUnknown;
  std::int64_t find_numbers[3] = {0, 0, 0};
  std::string_view note;
};
[[nodiscard]] std::vector<KeySpec> read_key_specs(std::string_view notation);

// One node of an argument tree. Notation, arguments separated by blanks, everything behind the type optional:
//
//     name?*+:type@0=TOKEN>6.2.0<7.0.0|display{children}
//
// ? optional, * multiple, + with the token repeated; @ index of its key specification, = its token, > since,
// < deprecated since, | the text to show if it is not the name.
struct Argument {
  std::string_view name;
  bool optional = false;
  bool multiple = false;
  bool multiple_token = false;
  std::string_view type;
  std::string_view key_spec;  // digits or empty
  std::string_view token;
  std::string_view since;
  std::string_view deprecated_since;
  std::string_view display;
  std::string_view children;
};

class ArgumentReader {
 public:
  explicit ArgumentReader(std::string_view notation) : rest_(notation) {}
  // False at the end.
  [[nodiscard]] bool next(Argument& argument);

 private:
  std::string_view rest_;
};
[[nodiscard]] std::size_t count_arguments(std::string_view notation);

}  // namespace redraft::commands
