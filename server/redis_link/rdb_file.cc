#include "server/redis_link/rdb_file.h"

#include <fmt/core.h>
#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/little_endian.h"
#include "resp/number.h"
#include "server/commands/rdb/crc64.h"
#include "server/commands/rdb/module_values.h"
#include "server/commands/rdb/skip.h"
#include "server/commands/rdb/values.h"
#include "server/redis_link/key_census.h"

namespace redraft::redis_link {
namespace {

constexpr std::size_t kHeaderSize = 9;
constexpr std::size_t kChecksumSize = 8;
constexpr std::int64_t kChecksumSince = 5;
constexpr std::uint64_t kDatabaseNumberMax = 0x7fffffff;  // Redis stores the database number in an int

enum Opcode : std::uint8_t {
  kHashTemplate = 242,  // only in Redis
  kKeyMetadata = 243,   // module metadata in Redis; Valkey uses this opcode for slots that are being imported
  kSlotInfo = 244,
  kFunction2 = 245,
  kModuleAux = 247,
  kIdle = 248,
  kFrequency = 249,
  kAux = 250,
  kResizeDb = 251,
  kDeadlineMs = 252,
  kDeadline = 253,
  kSelectDb = 254,
  kEof = 255,
};

// Recognizes a compressed file by its first bytes, and returns the program that decompresses it. Returns an empty
// string for any other file.
std::string_view unpacker(std::string_view bytes) {
  if (bytes.starts_with("\x28\xb5\x2f\xfd")) return "zstd";
  if (bytes.starts_with(std::string_view("\xfd\x37zXZ", 5))) return "xz";
  if (bytes.starts_with("BZh")) return "bzip2";
  return {};
}

// Converts an expiry time from the file for RdbItem, where 0 means no expiry. In the file, 0 and negative values are
// times in the past, so they become 1.
std::uint64_t expiry_time(std::int64_t unix_ms) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(unix_ms, 1));
}

// Returns true for a collection without elements. An old Redis bug left such keys, and Redis skips them when loading.
bool is_empty(std::uint8_t type, std::string_view value) {
  switch (static_cast<rdb::ValueType>(type)) {
    case rdb::ValueType::kList:
    case rdb::ValueType::kSet:
    case rdb::ValueType::kSortedSetText:
    case rdb::ValueType::kHash:
    case rdb::ValueType::kSortedSet:
    case rdb::ValueType::kListQuicklist:
    case rdb::ValueType::kListQuicklist2:
      return value == std::string_view("\0", 1);
    default:
      return false;
  }
}

}  // namespace

std::string RdbItem::text(std::string_view raw) {
  rdb::Reader reader(raw);
  std::string scratch;
  return std::string(reader.string(scratch));
}

Result<RdbFile> RdbFile::check(std::string_view bytes, KeyCensus* census) {
  if (const std::string_view program = unpacker(bytes); !program.empty()) {
    return invalid_input(
        fmt::format("the file is compressed with {0}. "
                    "Import it with: {0} -dc FILE | redraft-admin import /dev/stdin",
                    program));
  }
  const bool valkey = bytes.starts_with("VALKEY");
  const std::size_t magic = valkey ? 6 : 5;
  const std::string_view number =
      bytes.size() < kHeaderSize ? std::string_view() : bytes.substr(magic, kHeaderSize - magic);
  const std::optional<std::uint64_t> version = resp::parse_uint64(number);
  if ((!valkey && !bytes.starts_with("REDIS")) || !version)
    return invalid_input("not an RDB file: the header is wrong");
  RdbFile file(bytes, kHeaderSize);
  file.valkey_ = valkey;
  const Status whole = file.survey(census);
  const auto known = static_cast<std::int64_t>(*version);
  if (!whole) {
    // If the checksum is wrong, report that instead of the parse error that the corruption has caused.
    const std::string_view body = bytes.substr(0, bytes.size() - std::min(bytes.size(), kChecksumSize));
    const bool intact =
        known < kChecksumSince || load_little<std::uint64_t>(bytes.data() + body.size()) == rdb::crc64(0, body);
    return intact || file.newer_ ? whole.error()
                                 : invalid_input("the RDB file is truncated or corrupt: its checksum is wrong");
  }
  if (Status end = file.check_end(known); !end) return end.error();
  RdbFile fresh(bytes, kHeaderSize);
  fresh.valkey_ = valkey;
  fresh.databases_ = file.databases_;
  fresh.stream_db_ = file.stream_db_;
  fresh.behind_ = file.behind_;
  fresh.unreported_metadata_ = file.keys_with_metadata_;
  return fresh;
}

Status RdbFile::survey(KeyCensus* census) {
  for (;;) {
    const Result<RdbItem> item = next();
    if (!item) return item.error();
    if (census != nullptr) census->names_slots = names_slots_;
    if (item->kind == RdbItem::Kind::kEnd) return Done{};
    databases_ = std::max(databases_, item->db + 1);
    if (census != nullptr) census->add(*item);
  }
}

// Verifies the checksum that follows the last item. A checksum of zero means that rdbchecksum was off.
Status RdbFile::check_end(std::int64_t version) {
  behind_ = reader_.rest();
  if (version < kChecksumSince) return Done{};
  if (behind_.size() < kChecksumSize) return invalid_input("the RDB file is truncated: its checksum is missing");
  const auto expected = load_little<std::uint64_t>(behind_.data());
  const std::string_view body = bytes_.substr(0, bytes_.size() - behind_.size());
  if (expected != 0 && expected != rdb::crc64(0, body)) {
    return invalid_input("the RDB file is corrupt: its checksum is wrong");
  }
  behind_.remove_prefix(kChecksumSize);
  return Done{};
}

Error RdbFile::broken() const {
  return invalid_input(fmt::format("the RDB file is corrupt near byte {}", position()));
}

std::string_view RdbFile::raw_string() {
  const std::string_view before = reader_.rest();
  rdb::skip_string(reader_);
  return before.substr(0, before.size() - reader_.rest().size());
}

// Consumes a record that precedes a key, such as an expiry time, a database number or an auxiliary field. Returns false
// if `opcode` starts an item instead, for example if it is a key's value type.
bool RdbFile::attribute(std::uint8_t opcode, RdbItem& item) {
  switch (opcode) {
    case kAux:
      read_aux_field();
      return true;
    case kResizeDb:
      std::ignore = reader_.length();
      std::ignore = reader_.length();
      return true;
    case kSlotInfo:
      names_slots_ = true;
      for (int i = 0; i < 3; ++i) std::ignore = reader_.length();
      return true;
    case kModuleAux:
      std::ranges::move(rdb::read_module_indexes(reader_), std::back_inserter(index_records_));
      return true;
    case kHashTemplate:
      if (!valkey_) compact_hashes_.read_template(reader_);
      return !valkey_;
    case kKeyMetadata:
      return skip_key_metadata();
    case kSelectDb:
      db_ = reader_.length();
      if (db_ > kDatabaseNumberMax) reader_.fail();
      return true;
    case kDeadlineMs:
      item.deadline_ms = expiry_time(static_cast<std::int64_t>(reader_.little<std::uint64_t>()));
      return true;
    case kDeadline:
      item.deadline_ms = expiry_time(std::int64_t{reader_.little<std::uint32_t>()} * 1000);
      return true;
    case kIdle:
      item.idle_seconds = static_cast<std::int64_t>(reader_.length());
      return true;
    case kFrequency:
      item.frequency = reader_.byte();
      return true;
    default:
      return false;
  }
}

void RdbFile::read_aux_field() {
  const std::string name = RdbItem::text(raw_string());
  const std::string_view value = raw_string();
  if (name == rdb::kSearchField) index_records_.push_back(rdb::read_search_field(RdbItem::text(value)));
  if (name == "slot-info" || name == "cluster-asm-task")
    names_slots_ = true;  // Valkey writes the first, Redis the second
  if (name != "repl-stream-db") return;
  stream_db_ = resp::parse_uint64(RdbItem::text(value)).value_or(0);
  if (stream_db_ > kDatabaseNumberMax) reader_.fail();
}

RdbItem RdbFile::take_index_record() {
  const rdb::IndexRecord record = std::move(index_records_.front());
  index_records_.pop_front();
  index_name_.clear();
  rdb::put_string(index_name_, record.index);
  RdbItem item;
  item.kind = record.command.empty() ? RdbItem::Kind::kLeftOut : RdbItem::Kind::kIndex;
  item.key = index_name_;
  item.reason = record.warning;
  item.command = rdb::encode_command(record.command);
  return item;
}

// Skips a key's module metadata. Each entry has four bytes that identify the module, followed by the module's data.
bool RdbFile::skip_key_metadata() {
  if (valkey_) {
    newer_ = true;
    reader_.fail();
    return false;
  }
  ++keys_with_metadata_;
  for (std::uint64_t left = reader_.count(); left > 0 && reader_.ok(); --left) {
    std::ignore = reader_.bytes(4);
    rdb::skip_module_pieces(reader_);
  }
  return reader_.ok();
}

void RdbFile::take_value(std::uint8_t type, RdbItem& item) {
  item.kind = RdbItem::Kind::kLeftOut;
  if (type == rdb::kModule2) {
    item.reason = rdb::module_value_error(rdb::ModuleId::decode(rdb::Reader(reader_).length()));
    cut_value(static_cast<rdb::ValueType>(type), item);
    if (!item.reason.empty()) item.kind = RdbItem::Kind::kLeftOut;
  } else if (type == rdb::kHashInValkey && valkey_) {
    cut_value(rdb::ValueType::kHashOfValkey, item);
  } else if (rdb::CompactHashes::is_type(type) && !valkey_) {
    expand_hash(type, item);
  } else if (!rdb::knows(type) || (type > rdb::kHashInValkey && valkey_)) {
    newer_ = true;
    reader_.fail();
  } else {
    cut_value(static_cast<rdb::ValueType>(type), item);
  }
}

// Stores a value's type and its raw bytes in `item`. The file has the type before the key, but RESTORE needs the type
// directly before the value.
void RdbFile::cut_value(rdb::ValueType type, RdbItem& item) {
  const std::string_view before = reader_.rest();
  item.type = static_cast<std::uint8_t>(type);
  rdb::skip_value(item.type, reader_);
  item.value = before.substr(0, before.size() - reader_.rest().size());
  if (!is_empty(item.type, item.value)) item.kind = RdbItem::Kind::kKey;
}

// A compact hash may refer to a template in the file, so it is passed on as an ordinary hash.
void RdbFile::expand_hash(std::uint8_t type, RdbItem& item) {
  store::NoBreather breather;
  expanded_hash_ = compact_hashes_.read(type, reader_, breather).value_or("");
  item.type = static_cast<std::uint8_t>(rdb::ValueType::kHash);
  item.value = expanded_hash_;
  if (!is_empty(item.type, item.value)) item.kind = RdbItem::Kind::kKey;
}

Result<RdbItem> RdbFile::next() {
  RdbItem item;
  if (const std::uint64_t keys = std::exchange(unreported_metadata_, 0); keys != 0) {
    item.kind = RdbItem::Kind::kLeftOut;
    item.key = "\x0ckey metadata";  // prefixed with its length, like a string in an RDB file
    item.reason = fmt::format("module metadata is not supported (attached to {} keys)", keys);
    return item;
  }
  std::uint8_t opcode = 0;
  do {
    if (reader_.ok() && !index_records_.empty()) return take_index_record();
    opcode = reader_.byte();
  } while (reader_.ok() && attribute(opcode, item));
  if (newer_) {
    return invalid_input(
        "Valkey saved this RDB file during a slot migration: wait until the migration ends, and save again");
  }
  if (!reader_.ok()) return broken();
  item.db = db_;
  if (opcode == kEof) return item;
  if (opcode == kFunction2) {
    item.kind = RdbItem::Kind::kFunctions;
    item.value = raw_string();
  } else {
    item.key = raw_string();
    take_value(opcode, item);
  }
  if (reader_.ok()) return item;
  if (!newer_) return broken();
  return invalid_input(
      fmt::format("key '{}' has a value of RDB type {}, which this version cannot read: "
                  "delete the key on the source, and save again",
                  RdbItem::text(item.key), opcode));
}

}  // namespace redraft::redis_link
