#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/shared_bytes.h"
#include "server/commands/command_id.h"

namespace redraft::replica {

// The payload of a command entry; docs/internals/entry-payload.md has the format. Encoded once, on the leader, straight
// from the client's input; every node applies from views of that same buffer.

// No entry's payload is larger; a larger command travels as fragments.
inline constexpr std::size_t kPayloadMax = std::size_t{1} << 20;

// The version, the feature level, the clock, the seed and the node.
inline constexpr std::size_t kPayloadHeaderSize = 2 + 8 + 8 + 8;

struct PayloadHeader {
  std::uint8_t feature_level = 1;  // switches changes of apply's behaviour on
  std::uint64_t clock_ms = 0;      // the leader's logical clock
  std::uint64_t seed = 0;          // of all randomness in the entry
  std::uint64_t node = 0;          // where its commands came in
};

struct CommandHeader {
  commands::CommandId id = commands::CommandId::kNone;
  std::uint64_t connection = 0;
  std::uint64_t number = 0;
  std::uint32_t db = 0;
  std::uint32_t user = 0;  // 0 is "default"
  // Of a fragment the size of the whole command and where this piece begins in it; of a watched key 1 if it was absent,
  // and its deadline; of a fragment in a snapshot its node; of a command with an id what once.h says. 0 for all
  // others.
  std::array<std::uint64_t, 2> details{};
};

// From feature level 4 on, this bit in the first detail of a script call or transaction is Context::sees_all_shards.
inline constexpr std::uint64_t kSeesAllShards = 4;
// In the same place, with kMachineBudget: a transaction's client speaks RESP3, so every node measures that reply.
inline constexpr std::uint64_t kRepliesInResp3 = 3;

// One encoded command; also what a transaction queues.
[[nodiscard]] std::size_t encoded_size(const CommandHeader& header, std::span<const std::string_view> arguments);
// Writes exactly encoded_size bytes and returns the end.
char* encode_command(char* to, const CommandHeader& header, std::span<const std::string_view> arguments);
void append_command(std::string& to, const CommandHeader& header, std::span<const std::string_view> arguments);
// A command is its header followed by its arguments, which are a count and each argument after its size.
void append_header(std::string& to, const CommandHeader& header);
void append_size(std::string& to, std::size_t size);

// The open batch: commands gather until it is closed as one entry.
class PayloadWriter {
 public:
  void add(const CommandHeader& header, std::span<const std::string_view> arguments) {
    add(header, arguments, encoded_size(header, arguments));
  }
  // For who knows their size already.
  void add(const CommandHeader& header, std::span<const std::string_view> arguments, std::size_t size);
  [[nodiscard]] std::size_t size() const { return buffer_.empty() ? kPayloadHeaderSize : buffer_.size(); }
  [[nodiscard]] std::uint32_t count() const { return count_; }
  [[nodiscard]] bool empty() const { return count_ == 0; }
  // What has gathered, to be finished later; this writer starts anew.
  [[nodiscard]] PayloadWriter cut();
  // Fills in the header and hands the buffer out. The writer is empty then.
  [[nodiscard]] SharedBytes finish(const PayloadHeader& header);

 private:
  void begin();

  SharedBytesBuilder buffer_{0};
  std::uint32_t count_ = 0;
  std::size_t last_size_ = 0;  // the next buffer is reserved for a batch like the last
};

// Reads commands one after the other. Every length is checked against what is left, so garbage ends with an error.
class CommandReader {
 public:
  explicit CommandReader(std::string_view bytes) : rest_(bytes) {}
  // False at the end or at the first malformed command; `malformed` tells which. The outputs are then meaningless.
  [[nodiscard]] bool next(CommandHeader& header, std::vector<std::string_view>& arguments);
  [[nodiscard]] bool malformed() const { return malformed_; }

 private:
  std::string_view rest_;
  bool malformed_ = false;
};

struct Payload {
  PayloadHeader header;
  std::string_view commands;  // for CommandReader
};
[[nodiscard]] Result<Payload> read_payload(std::string_view bytes);
// Whether the payload's first command has that id, which must be below 128.
[[nodiscard]] bool begins_with_command(std::string_view bytes, commands::CommandId id);

}  // namespace redraft::replica
