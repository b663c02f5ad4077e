#include "server/replica/disk/snapshot_dump.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "server/commands/rdb/search_indexes.h"
#include "server/commands/rdb/values.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/version.h"
#include "server/search/registry.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {
namespace {

constexpr int kChunksPerCall = 8;

}  // namespace

Result<std::unique_ptr<SnapshotDump>> SnapshotDump::open(FileSystem& files, const std::string& directory,
                                                         std::uint64_t index, Form form) {
  Result<std::vector<snapshot::SnapshotFile>> snapshots = snapshot::list_snapshots(files, directory);
  if (!snapshots) return snapshots.error();
  const auto found = std::ranges::find(*snapshots, index, &snapshot::SnapshotFile::index);
  if (found == snapshots->end())
    return Error{ErrorCode::kNotFound, "the snapshot was deleted before it could be converted to an RDB file"};
  Result<std::unique_ptr<snapshot::SnapshotReader>> reader = snapshot::SnapshotReader::open(files, found->path);
  if (!reader) return reader.error();
  return std::unique_ptr<SnapshotDump>(new SnapshotDump(std::move(*reader), form));
}

SnapshotDump::SnapshotDump(std::unique_ptr<snapshot::SnapshotReader> reader, Form form)
    : reader_(std::move(reader)), form_(form), keys_([this](std::uint32_t db, const store::Key& key) {
        begin();
        // A key that has expired does not exist any more.
        if (form_ != Form::kFunctions && !keys_.store()->has_expired(key)) file_.key(*keys_.store(), db, key);
      }) {}

// Writes the part of the RDB file before the first key.
void SnapshotDump::begin() {
  if (std::exchange(begun_, true)) return;
  const store::Store& store = *keys_.store();
  file_.aux_field("redis-ver", kRedisVersion);
  file_.aux_field("redis-bits", "64");
  file_.aux_field("ctime", std::to_string(store.to_wall_ms(store.clock_ms()) / 1000));
  if (form_ != Form::kFunctions) {
    for (const rdb::NewerType& newer : rdb::newer_types()) {
      if (keys_.has(newer.type) && !newer.module.empty()) file_.aux_field(rdb::kModuleField, newer.module);
    }
    for (const std::vector<std::string>& command : search::registry_commands(store)) {
      file_.aux_field(rdb::kSearchField, rdb::encode_command(command));
    }
  }
  for (const auto& [name, library] : store.scripts().libraries()) file_.library(library.code);
}

rdb::Extras SnapshotDump::extras() const {
  rdb::Extras extras = 0;
  if (keys_.fields_expire()) extras |= rdb::kFieldTtls;
  if (keys_.needs_redis8()) extras |= rdb::kStreamState;
  for (const rdb::NewerType& newer : rdb::newer_types()) {
    if (keys_.has(newer.type)) extras |= rdb::extras_of(newer.type);
  }
  return extras;
}

// The bytes are not verified here; the receiver does that.
Result<std::string> SnapshotDump::next_as_is(std::size_t size) {
  const std::uint64_t left = reader_->key().size - offset_;
  std::string bytes(static_cast<std::size_t>(std::min<std::uint64_t>(size, left)), '\0');
  if (Status read = reader_->read_range(offset_, bytes); !read) return read.error();
  offset_ += bytes.size();
  ended_ = offset_ == reader_->key().size;
  return bytes;
}

Result<std::string> SnapshotDump::next(std::size_t size) {
  if (form_ == Form::kOwn) return next_as_is(size);
  for (int chunks = 0; !ended_ && file_.size() < size && chunks < kChunksPerCall; ++chunks) {
    Result<std::optional<snapshot::Chunk>> chunk = reader_->next_chunk();
    if (!chunk) return chunk.error();
    const snapshot::Chunk* const found = chunk->has_value() ? &**chunk : nullptr;
    if (Status read = surveyed_ ? write(found) : survey(found); !read) return read.error();
  }
  return surveyed_ ? file_.take(size) : std::string();
}

// A null `chunk` marks the end of the snapshot.
Status SnapshotDump::survey(const snapshot::Chunk* chunk) {
  if (chunk != nullptr) return chunk->kind == kStoreChunk ? keys_.survey(chunk->bytes) : Status(Done{});
  surveyed_ = true;
  reader_->rewind();
  const bool keeps_field_ttls = form_ == Form::kRdbAlone || form_ == Form::kValkey;
  if (keeps_field_ttls && keys_.fields_expire()) file_.keep_field_ttls(form_ == Form::kValkey);
  if (form_ == Form::kRdbAlone && keys_.needs_redis8()) file_.use_redis8_format();
  for (const rdb::NewerType& newer : rdb::newer_types()) {
    if (!keys_.has(newer.type) || newer.error.empty() || form_ == Form::kFunctions) continue;
    const bool is_refused = form_ == Form::kValkey || (form_ == Form::kRedis70 && newer.module.empty());
    if (is_refused) return Error{ErrorCode::kUnsupported, std::string(newer.error)};
    if (newer.module.empty()) file_.allow_arrays();
  }
  return Done{};
}

Status SnapshotDump::write(const snapshot::Chunk* chunk) {
  if (chunk != nullptr) return chunk->kind == kStoreChunk ? keys_.add(chunk->bytes) : Status(Done{});
  if (Status whole = keys_.finish(); !whole) return whole;
  begin();
  file_.finish();
  ended_ = true;
  return Done{};
}

}  // namespace redraft::replica
