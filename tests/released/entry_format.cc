// Writes and reads a sample entry payload that contains a transaction with watched keys and a fragment of a large
// command.
#include <span>
#include <vector>

#include "server/replica/state/entry_payload.h"
#include "tests/released/formats.h"

namespace redraft::replica {
namespace {

using commands::CommandId;
using Words = std::vector<std::string_view>;

void describe(std::string_view bytes, const std::string& indent, std::string& text) {
  CommandReader reader(bytes);
  CommandHeader header;
  Words words;
  while (reader.next(header, words)) {
    text += indent + std::to_string(static_cast<int>(header.id));
    for (const std::uint64_t number : {header.connection, header.number, std::uint64_t{header.db},
                                       std::uint64_t{header.user}, header.details[0], header.details[1]}) {
      text += " " + std::to_string(number);
    }
    for (const std::string_view word : words) text += " \"" + shown(word) + "\"";
    text += "\n";
    if (header.id != CommandId::kTransaction) continue;
    const Words inner = words;
    describe(inner[1], indent + "  watched ", text);
    describe(inner[2], indent + "  queued ", text);
  }
  if (reader.malformed()) text += indent + "malformed\n";
}

}  // namespace

std::string write_entry() {
  std::string watched;
  append_command(watched, {.number = 41, .db = 3, .details = {1, 1'700'000'000'000}}, Words{"watched"});
  std::string queued;
  append_command(queued, {.id = CommandId::kSet}, Words{"SET", "k", "v"});
  append_command(queued, {.id = CommandId{260}}, Words{"INCR", "n"});
  constexpr std::uint64_t kConnection = (std::uint64_t{7} << 32) + 12;
  PayloadWriter writer;
  writer.add({.id = CommandId::kSet, .connection = kConnection, .number = 1},
             Words{"SET", "key", std::string_view("\0\xff", 2)});
  writer.add({.id = CommandId{283}, .connection = kConnection, .number = 2, .db = 15, .user = 300},
             Words{"LPUSH", "", std::string(200, 'x')});
  writer.add({.id = CommandId::kTransaction, .connection = kConnection, .number = 3}, Words{"exec", watched, queued});
  writer.add({.id = CommandId::kFragment, .connection = kConnection, .number = 4, .details = {5'000'000, 1'044'480}},
             Words{"fragment", "0", "a piece"});
  writer.add({.id = CommandId::kSetSetting}, Words{"0", "maxmemory", "100"});
  return std::string(writer.finish({.feature_level = 1, .clock_ms = 1'700'000'000'123, .seed = 99, .node = 2}).view());
}

std::string read_entry(const std::string& bytes) {
  const Result<Payload> payload = read_payload(bytes);
  if (!payload) return payload.error().message;
  const PayloadHeader& header = payload->header;
  std::string text = "level " + std::to_string(header.feature_level) + " clock " + std::to_string(header.clock_ms) +
                     " seed " + std::to_string(header.seed) + " node " + std::to_string(header.node) + "\n";
  describe(payload->commands, "", text);
  return text;
}

}  // namespace redraft::replica
