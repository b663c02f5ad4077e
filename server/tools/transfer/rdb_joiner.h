#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/tools/output_file.h"

namespace redraft::tools {

// Verifies the checksum at the end of an RDB file, which covers all preceding bytes.
class RdbChecksum {
 public:
  void add(std::string_view bytes);
  [[nodiscard]] bool matches() const;

 private:
  std::string tail_;
  std::uint64_t crc_ = 0;
};

// Returns the next piece of an RDB file, or an empty string at its end.
using RdbPieces = std::function<Result<std::string>()>;

// Writes one RDB file with the keys and function libraries of all `files`, in the newest of their formats. The files
// must come from nodes, which write everything else before the first key. Fails if two of them have different libraries
// of one name.
[[nodiscard]] Status join_rdb_files(std::span<const RdbPieces> files, OutputFile& target);

}  // namespace redraft::tools
