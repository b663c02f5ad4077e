#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/commands/rdb/reader.h"

namespace redraft::redis_link {

// What a dump of Redis holds, one thing after the other (redis/redis:src/rdb.c). Views point into the file.
struct RdbItem {
  enum class Kind : std::uint8_t { kKey, kFunctions, kLeftOut, kEnd };
  Kind kind = Kind::kEnd;
  std::uint64_t db = 0;
  std::string reason;              // kLeftOut: what it is
  std::string_view key;            // as in the file, to be read by `text`; kKey and kLeftOut
  std::uint8_t type = 0;           // of the value
  std::string_view value;          // in its form in the file; a library's code, to be read by `text`
  std::uint64_t deadline_ms = 0;   // 0: none
  std::int64_t idle_seconds = -1;  // -1: not in the file
  std::int64_t frequency = -1;

  // A string of the file as its bytes.
  [[nodiscard]] static std::string text(std::string_view raw);
};

class RdbFile {
 public:
  // Goes through all of the file once, and checks its checksum if it has one.
  [[nodiscard]] static Result<RdbFile> check(std::string_view bytes);
  // How many databases its keys need.
  [[nodiscard]] std::uint64_t databases() const { return databases_; }
  // The one in which the commands behind it begin. A replica passes its master's on as they are, with no SELECT of its
  // own.
  [[nodiscard]] std::uint64_t stream_db() const { return stream_db_; }

  // What follows its end: a log of commands, or what nobody looks at.
  [[nodiscard]] std::string_view behind() const { return behind_; }

  // The next item; after kEnd nothing may be asked. Errors name the offset.
  [[nodiscard]] Result<RdbItem> next();
  // Bytes read so far.
  [[nodiscard]] std::uint64_t position() const { return bytes_.size() - reader_.rest().size(); }

 private:
  RdbFile(std::string_view bytes, std::size_t header) : bytes_(bytes), reader_(bytes.substr(header)) {}
  [[nodiscard]] bool attribute(std::uint8_t opcode, RdbItem& item);
  [[nodiscard]] std::string_view raw_string();
  [[nodiscard]] Status survey();
  [[nodiscard]] Status check_end(std::int64_t version);
  [[nodiscard]] bool skip_key_metadata();
  void take_value(std::uint8_t type, RdbItem& item);
  void cut_value(rdb::ValueType type, RdbItem& item);
  [[nodiscard]] Error broken() const;

  std::string_view bytes_;
  rdb::Reader reader_;
  std::uint64_t db_ = 0;
  std::uint64_t databases_ = 0;
  std::uint64_t stream_db_ = 0;
  std::string_view behind_;
  std::uint64_t keys_with_metadata_ = 0;   // of modules, read so far
  std::uint64_t unreported_metadata_ = 0;  // such keys in the whole file, until `next` has reported them
  bool valkey_ = false;                    // its own format, which began as Redis's 11
  bool newer_ = false;                     // something came that nobody knew when this was written
};

}  // namespace redraft::redis_link
