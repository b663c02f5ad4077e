#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/commands/rdb/compact_hash.h"
#include "server/commands/rdb/reader.h"
#include "server/commands/rdb/search_indexes.h"

namespace redraft::redis_link {

// One item of an RDB file, such as a key or a function library (redis/redis:src/rdb.c). The views point into the file,
// but the value of a key is only valid until the next item is read.
struct RdbItem {
  enum class Kind : std::uint8_t { kKey, kFunctions, kIndex, kLeftOut, kEnd };
  Kind kind = Kind::kEnd;
  std::uint64_t db = 0;
  std::string reason;              // for kLeftOut: why the item cannot be imported
  std::string_view key;            // the name of the key or index in RDB encoding, which `text` decodes
  std::uint8_t type = 0;           // the RDB type of the value
  std::string_view value;          // the value in RDB encoding; for kFunctions, the code, which `text` decodes
  std::string command;             // for kIndex: the command in RESP that restores an index or an alias
  std::uint64_t deadline_ms = 0;   // the key's expiry time; 0 if it has none
  std::int64_t idle_seconds = -1;  // the key's LRU idle time; -1 if the file does not have it
  std::int64_t frequency = -1;

  // Decodes a string from its RDB encoding.
  [[nodiscard]] static std::string text(std::string_view raw);
};

struct KeyCensus;

class RdbFile {
 public:
  // Parses the whole file once and verifies its checksum, if it has one. Returns a reader at the first item. Adds
  // the items to `census`, if that is given.
  [[nodiscard]] static Result<RdbFile> check(std::string_view bytes, KeyCensus* census = nullptr);
  // Returns the number of databases that the file's keys need.
  [[nodiscard]] std::uint64_t databases() const { return databases_; }
  // Returns the database that is selected when the replication stream begins after the RDB file. A source that is
  // itself a replica forwards its master's commands unchanged, without sending a SELECT first.
  [[nodiscard]] std::uint64_t stream_db() const { return stream_db_; }

  // Returns the bytes after the end of the RDB data: the commands of an append-only file, or padding.
  [[nodiscard]] std::string_view behind() const { return behind_; }

  // Returns the next item. Must not be called after it has returned kEnd. Errors for corrupt data name the offset.
  [[nodiscard]] Result<RdbItem> next();
  // Returns the number of bytes read so far.
  [[nodiscard]] std::uint64_t position() const { return bytes_.size() - reader_.rest().size(); }

 private:
  RdbFile(std::string_view bytes, std::size_t header) : bytes_(bytes), reader_(bytes.substr(header)) {}
  [[nodiscard]] bool attribute(std::uint8_t opcode, RdbItem& item);
  void read_aux_field();
  [[nodiscard]] RdbItem take_index_record();
  [[nodiscard]] std::string_view raw_string();
  [[nodiscard]] Status survey(KeyCensus* census);
  [[nodiscard]] Status check_end(std::int64_t version);
  [[nodiscard]] bool skip_key_metadata();
  void take_value(std::uint8_t type, RdbItem& item);
  void cut_value(rdb::ValueType type, RdbItem& item);
  void expand_hash(std::uint8_t type, RdbItem& item);
  [[nodiscard]] Error broken() const;

  std::string_view bytes_;
  rdb::Reader reader_;
  rdb::CompactHashes compact_hashes_;
  std::string expanded_hash_;                   // the value of the last item, if it was a compact hash
  std::deque<rdb::IndexRecord> index_records_;  // read, but not yet returned
  std::string index_name_;                      // the name in the last item, if it was about an index
  std::uint64_t db_ = 0;
  std::uint64_t databases_ = 0;
  std::uint64_t stream_db_ = 0;
  std::string_view behind_;
  std::uint64_t keys_with_metadata_ = 0;  // the number of keys with module metadata read so far
  // The file's total of keys with module metadata; 0 once `next` has reported it.
  std::uint64_t unreported_metadata_ = 0;
  bool names_slots_ = false;  // a record was read that only a node of a cluster writes
  bool valkey_ = false;       // the file has Valkey's format, which forked from Redis's RDB version 11
  bool newer_ = false;        // the file contains a type or opcode that this release does not support
};

}  // namespace redraft::redis_link
