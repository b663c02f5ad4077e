#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"

namespace redraft::generator {

// The kind of an argument. values.cc has a pool of plausible and extreme values for each kind.
enum class ValueKind : std::uint8_t {
  kArrayBound,  // an index, "-" or "+"
  kArrayElement,
  kArrayIndex,
  kBit,
  kBitOffset,
  kBitfieldOffset,
  kBitfieldType,
  kBloomChunk,
  kBloomIterator,
  kByteOffset,
  kCapacity,
  kConsumer,
  kCount,
  kCursor,
  kDatabase,
  kDigest,
  kDistance,
  kEmpty,
  kErrorRate,
  kFloat,
  kFunction,
  kFunctionPayload,
  kGroup,
  kHllSubcommand,
  kHost,
  kIndex,
  kInteger,
  kJson,
  kJsonNumber,
  kJsonPath,
  kJsonSpacing,
  kJsonString,
  kKey,
  kLatitude,
  kLexBound,
  kLibraryCode,
  kLibraryName,
  kListLength,  // the number of elements of the next repeated argument, as in `numkeys`
  kLongitude,
  kMember,
  kMilliseconds,
  kNewStreamId,
  kPattern,
  kPayload,
  kRangeBound,  // an index, a score or a member, as in ZRANGE
  kReadStreamId,
  kRegex,
  kRestoreTtl,
  kScoreBound,
  kScript,
  kScriptCall,       // a whole command, for the generator's scripts to call
  kSearchArguments,  // all arguments of an FT command
  kSeconds,
  kSha,
  kSortPattern,
  kStreamBound,
  kStreamId,
  kTrimThreshold,
  kTypeName,
  kUnixMilliseconds,
  kUnixSeconds,
  kValue,
};

// The data type that a command works on. Each family has its own keys, so that most commands find the right type.
// The families that some real servers lack come last.
enum class Family : std::uint8_t {
  kString,
  kBitmap,
  kHyperLogLog,
  kList,
  kSet,
  kHash,
  kSortedSet,
  kGeo,
  kStream,
  kArray,
  kJson,
  kBloom,
  kSearch,
  kAny
};
inline constexpr std::size_t kTypedFamilies = static_cast<std::size_t>(Family::kAny);

// One node of a command's argument tree.
struct Rule {
  enum class Type : std::uint8_t { kValue, kSequence, kOneOf };
  Type type = Type::kSequence;  // a bare token is a sequence without children
  ValueKind value = ValueKind::kValue;
  std::string_view token;  // precedes the value or the children
  bool optional = false;
  bool repeated = false;
  bool repeats_token = false;
  bool parallel = false;  // repeated as often as the list before it: one weight or stream ID for each key
  std::vector<Rule> children;
};

struct CommandGrammar {
  const commands::Command* command = nullptr;
  std::vector<std::string> name;  // two words for a subcommand
  Family family = Family::kAny;
  Rule arguments;
};

// The syntax of all data commands, read from the argument notation in the command table (server/commands/docs.h).
struct Grammar {
  std::vector<CommandGrammar> commands;
  // One line for each command that cannot be generated, with the reason. A test requires this to be empty.
  std::vector<std::string> missing;
};
[[nodiscard]] const Grammar& grammar();

// Adds the grammar of one command to `to`, or the reason why it has none.
void add_grammar(const commands::Command& command, std::string_view notation, Grammar& to);

// Whether the reply may differ between nodes: it shows access times, caches, or expired keys that are not yet freed.
[[nodiscard]] bool has_node_local_reply(const commands::Command& command);

}  // namespace redraft::generator
