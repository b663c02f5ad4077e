#include "server/commands/function_dump.h"

#include <algorithm>

#include <cstdint>

#include "server/commands/rdb/reader.h"
#include "server/commands/rdb/values.h"

namespace redraft::commands {

namespace {

constexpr std::uint8_t kFunctionOpcode = 245;
constexpr std::uint8_t kOldFunctionOpcode = 246;  // of a release candidate

}  // namespace

std::string dump_functions(std::span<const std::string_view> codes) {
  std::string payload;
  for (const std::string_view code : codes) {
    payload.push_back(static_cast<char>(kFunctionOpcode));
    rdb::put_string(payload, code);
  }
  rdb::seal_payload(payload, rdb::kVersionWritten);
  return payload;
}

bool read_function_dump(std::string_view payload, std::vector<std::string>& codes, std::string& error,
                        std::uint64_t memory_max, std::uint8_t level) {
  // Level 1 accepts the same RDB versions as level 2.
  const Result<std::string_view> opened =
      rdb::open_payload(payload, nullptr, std::max(level, first_level_with(Feature::kRedis74Payloads)));
  if (!opened) {
    error = "DUMP payload version or checksum are wrong";
    return false;
  }
  rdb::Reader reader(*opened);
  reader.limit_memory(memory_max);
  std::string scratch;
  while (!reader.at_end()) {
    const std::uint8_t opcode = reader.byte();
    error = opcode == kOldFunctionOpcode ? "Pre-GA function format not supported" : "given type is not a function";
    if (opcode != kFunctionOpcode) return false;
    codes.emplace_back(reader.string(scratch));
    error = reader.out_of_memory() ? "the functions payload is too large for 'maxmemory'"
                                   : "failed loading the given functions payload";
    if (!reader.ok()) return false;
  }
  error.clear();
  return true;
}

}  // namespace redraft::commands
