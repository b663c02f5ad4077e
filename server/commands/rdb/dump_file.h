#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/commands/rdb/reader.h"
#include "server/store/store.h"

namespace redraft::rdb {

// Writes an RDB file (redis/redis:src/rdb.c) in the order of the calls. The default is version 10, which Redis 7.0 and
// later can load and which has no TTLs on hash fields. The caller drains the output with `take` as it is produced.
class DumpFile {
 public:
  DumpFile();
  // Selects a format with TTLs on hash fields: version 12 of Redis 7.4, or the format of Valkey 9. Neither server reads
  // the other's format. Must be called before any other method.
  void keep_field_ttls(bool for_valkey);
  // Selects version 14 of Redis 8.8, which keeps every value whole. Must be called before any other method.
  void use_redis8_format();
  // Marks the file as version 14 of Redis 8.8, the first with arrays, without changing the form of other values. Must
  // be called after the two methods above, and before anything is written.
  void allow_arrays();

  // Writes an auxiliary field. Readers skip the fields that they do not know.
  void aux_field(std::string_view name, std::string_view value);
  void library(std::string_view code);
  // Writes a key. `store` provides the clock for converting expiry times; it need not contain the key.
  void key(const store::Store& store, std::uint32_t db, const store::Key& key);
  void finish();

  [[nodiscard]] std::size_t size() const { return bytes_.size() - taken_; }
  // Removes and returns the oldest buffered bytes, at most `size_max` of them.
  [[nodiscard]] std::string take(std::size_t size_max);

 private:
  std::string bytes_;
  std::size_t taken_ = 0;  // length of the prefix of bytes_ that `take` has returned
  std::uint16_t version_ = kVersionWritten;
  std::uint64_t checksum_ = 0;       // covers all bytes that `take` has returned
  std::optional<std::uint32_t> db_;  // the database of the previous key
};

}  // namespace redraft::rdb
