#include "server/tools/transfer/rdb_joiner.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/little_endian.h"
#include "server/commands/rdb/crc64.h"
#include "server/commands/rdb/reader.h"
#include "server/scripting/shebang.h"

namespace redraft::tools {
namespace {

constexpr std::size_t kRdbVersionSize = 9;
constexpr std::size_t kRdbChecksumSize = 8;
constexpr std::uint8_t kRdbLibraryOpcode = 0xf5;
constexpr std::uint8_t kRdbAuxOpcode = 0xfa;
constexpr char kRdbEndOpcode = '\xff';

// The part of an RDB file before its first key.
struct RdbHead {
  struct Library {
    std::string code;
    std::string record;
  };
  std::string version;
  std::string aux_records;
  std::vector<Library> libraries;
  std::string rest;  // the bytes after the head that have been received already
};

// Returns nothing if `bytes` end within the head.
std::optional<RdbHead> parse_rdb_head(std::string_view bytes) {
  rdb::Reader reader(bytes);
  RdbHead head;
  head.version = reader.bytes(kRdbVersionSize);
  for (;;) {
    const std::string_view start = reader.rest();
    const auto record = [&] { return std::string(start.substr(0, start.size() - reader.rest().size())); };
    const std::uint8_t opcode = reader.byte();
    if (!reader.ok()) return std::nullopt;
    if (opcode == kRdbAuxOpcode) {
      reader.skip_string();
      reader.skip_string();
      head.aux_records += record();
    } else if (opcode == kRdbLibraryOpcode) {
      std::string scratch;
      std::string code(reader.string(scratch));
      head.libraries.push_back({std::move(code), record()});
    } else {
      head.rest = start;
      return head;
    }
  }
}

Result<RdbHead> read_rdb_head(const RdbPieces& next) {
  for (std::string bytes;;) {
    const Result<std::string> piece = next();
    if (!piece) return piece.error();
    if (piece->empty()) return Error{ErrorCode::kCorrupt, "the RDB file from the server is truncated"};
    bytes += *piece;
    if (std::optional<RdbHead> head = parse_rdb_head(bytes)) return std::move(*head);
  }
}

// A later version can hold the values of an earlier one. Valkey's format, which sorts last, extends version 10, and is
// never chosen together with a later version of Redis.
Result<std::string> joint_rdb_head(const std::vector<RdbHead>& heads) {
  std::string bytes = std::ranges::max_element(heads, {}, &RdbHead::version)->version + heads.front().aux_records;
  std::map<std::string, std::string_view> code_by_name;
  for (const RdbHead& head : heads) {
    for (const RdbHead::Library& library : head.libraries) {
      scripting::Shebang shebang;
      std::string error;
      const bool is_named = scripting::read_library_shebang(library.code, shebang, error);
      const auto [known, is_new] = code_by_name.emplace(is_named ? shebang.name : library.code, library.code);
      if (is_new) bytes += library.record;
      if (known->second == library.code) continue;
      return Error{ErrorCode::kInvalid,
                   fmt::format("the shards have different versions of the function library '{}': load one version on "
                               "all of them, or export each with --single-shard",
                               shebang.name)};
    }
  }
  return bytes;
}

}  // namespace

void RdbChecksum::add(std::string_view bytes) {
  tail_ += bytes;
  if (tail_.size() <= kRdbChecksumSize) return;
  const std::size_t known = tail_.size() - kRdbChecksumSize;
  crc_ = rdb::crc64(crc_, std::string_view(tail_).substr(0, known));
  tail_.erase(0, known);
}

bool RdbChecksum::matches() const {
  return tail_.size() == kRdbChecksumSize && load_little<std::uint64_t>(tail_.data()) == crc_;
}

Status join_rdb_files(std::span<const RdbPieces> files, OutputFile& target) {
  std::vector<RdbHead> heads;
  for (const RdbPieces& file : files) {
    Result<RdbHead> head = read_rdb_head(file);
    if (!head) return head.error();
    heads.push_back(std::move(*head));
  }
  std::uint64_t crc = 0;
  const auto write = [&](std::string_view bytes) {
    crc = rdb::crc64(crc, bytes);
    return target.write(bytes);
  };
  const Result<std::string> head = joint_rdb_head(heads);
  if (Status written = head ? write(*head) : head.error(); !written) return written;
  for (std::size_t i = 0; i < files.size(); ++i) {
    // The last bytes are held back, because they may be the file's end marker and checksum.
    std::string pending = std::move(heads[i].rest);
    for (bool more = true; more;) {
      const std::size_t size = pending.size() - std::min(pending.size(), 1 + kRdbChecksumSize);
      if (Status written = write(std::string_view(pending).substr(0, size)); !written) return written;
      const Result<std::string> piece = files[i]();
      if (!piece) return piece.error();
      pending.erase(0, size).append(*piece);
      more = !piece->empty();
    }
  }
  if (Status written = write({&kRdbEndOpcode, 1}); !written) return written;
  std::string checksum;
  append_little(checksum, crc);
  return target.write(checksum);
}

}  // namespace redraft::tools
