#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/commands/rdb/reader.h"
#include "server/store/store.h"

namespace redraft::rdb {

// Writes an RDB file (redis/redis:src/rdb.c) in the order of its calls: version 10, which Redis 7.0 and all later ones
// load, and which knows no deadlines of fields. Whoever calls takes the bytes away as they come.
class DumpFile {
 public:
  DumpFile();
  // Before all others: version 12, of Redis 7.4, or Valkey 9's own. Neither reads the other's.
  void keep_field_deadlines(bool for_valkey);

  // A line about the file; those that a reader does not know it skips.
  void note(std::string_view name, std::string_view value);
  void library(std::string_view code);
  // `store` has the clock that deadlines are by, and not necessarily the key.
  void key(const store::Store& store, std::uint32_t db, const store::Key& key);
  void finish();

  [[nodiscard]] std::size_t size() const { return bytes_.size() - taken_; }
  // The oldest bytes, so many at most.
  [[nodiscard]] std::string take(std::size_t size_max);

 private:
  std::string bytes_;
  std::size_t taken_ = 0;  // of those
  std::uint16_t version_ = kVersionWritten;
  std::uint64_t checksum_ = 0;       // of what was taken
  std::optional<std::uint32_t> db_;  // of the key before
};

}  // namespace redraft::rdb
