#include "server/tools/backup/backup_manifest.h"

#include <fmt/core.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/crc32c.h"
#include "base/hex.h"
#include "resp/number.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::tools {
namespace {

constexpr std::string_view kManifestFirstLine = "redraft-backup 1";
constexpr std::string_view kShardFilePrefix = "shard-";
constexpr std::uint64_t kManifestSizeMax = std::uint64_t{16} << 20;

std::string checksum_line(std::string_view text) {
  return fmt::format("crc32c {:08x}\n", crc32c(text));
}

// Returns the path under which the backup in `directory` has `file`. The two differ if the tool that wrote the backup
// was interrupted while it renamed the files.
std::string committed_path(FileSystem& files, const std::string& directory, const std::string& file) {
  const std::string new_file = file + std::string(kNewFileSuffix);
  return files.exists(BackupManifest::new_path(directory)) && files.exists(new_file) ? new_file : file;
}

Result<std::string> read_manifest_text(FileSystem& files, const std::string& path) {
  if (!files.exists(path)) return Error{ErrorCode::kCorrupt, path + " is missing, so the backup is incomplete"};
  const Result<std::unique_ptr<File>> file = files.open(path, OpenMode::kRead);
  const Result<std::uint64_t> size = file ? (*file)->size() : file.error();
  if (!size) return size.error();
  std::string text(static_cast<std::size_t>(std::min(*size, kManifestSizeMax)), '\0');
  const Result<std::size_t> read = (*file)->read_at(0, text);
  if (!read) return read.error();
  text.resize(*read);
  return text;
}

// The labels are not checked here, because the caller compares the whole text with what it would write.
std::optional<BackupManifest::Shard> parse_shard_line(const std::string& line) {
  std::istringstream words(line);
  BackupManifest::Shard shard;
  std::string label;
  words >> label >> shard.number >> label >> shard.index >> label >> shard.bytes >> label >> shard.digest >> label;
  if (!words || shard.number == 0 || shard.number > replica::kShardIdMax) return std::nullopt;
  std::string ranges;
  std::getline(words >> std::ws, ranges);
  std::optional<store::SlotSet> slots = parse_slot_ranges(ranges);
  if (!slots) return std::nullopt;
  shard.slots = std::move(*slots);
  return shard;
}

}  // namespace

std::optional<store::SlotSet> parse_slot_ranges(std::string_view text) {
  store::SlotSet slots;
  while (!text.empty()) {
    const std::string_view range = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), range.size() + 1));
    const std::size_t dash = range.find('-');
    if (dash == std::string_view::npos) return std::nullopt;
    const std::optional<std::uint64_t> first = resp::parse_uint64(range.substr(0, dash));
    const std::optional<std::uint64_t> last = resp::parse_uint64(range.substr(dash + 1));
    if (!first || !last || *first > *last || *last >= store::kSlotCount) return std::nullopt;
    slots.add({static_cast<std::uint32_t>(*first), static_cast<std::uint32_t>(*last)});
  }
  return slots;
}

std::optional<std::uint64_t> shard_in_file_name(std::string_view name) {
  return name.starts_with(kShardFilePrefix) ? resp::parse_uint64(name.substr(kShardFilePrefix.size())) : std::nullopt;
}

bool is_backup_of_shards(FileSystem& files, const std::string& path) {
  const Result<std::vector<std::string>> names = files.list(path);
  return names && std::ranges::any_of(*names, [&](const std::string& name) {
           // The archives of several shards may be in folders with such names.
           return (name == "manifest" || name == kNewManifestName || shard_in_file_name(name)) &&
                  !files.list(path + "/" + name);
         });
}

std::string BackupManifest::Shard::summary() const {
  return fmt::format("Shard {}: snapshot at Raft index {}, {} bytes, {} slots", number, index, bytes, slots.count());
}

Result<std::unique_ptr<snapshot::SnapshotReader>> BackupManifest::Shard::open(FileSystem& files,
                                                                              const std::string& directory) const {
  const std::string file = committed_path(files, directory, shard_path(directory, number));
  if (!files.exists(file)) return Error{ErrorCode::kCorrupt, file + " is missing"};
  Result<std::unique_ptr<snapshot::SnapshotReader>> reader = snapshot::SnapshotReader::open(files, file);
  if (!reader) return reader;
  const snapshot::FileKey& key = (*reader)->key();
  if (key.index == index && key.size == bytes && to_hex(key.digest) == digest) return reader;
  return Error{ErrorCode::kCorrupt, file + " belongs to another shard or backup: it differs from the manifest"};
}

std::string BackupManifest::shard_path(const std::string& directory, std::uint32_t shard) {
  return fmt::format("{}/{}{}", directory, kShardFilePrefix, shard);
}

Result<BackupManifest> BackupManifest::read(FileSystem& files, const std::string& directory) {
  const std::string file = committed_path(files, directory, path(directory));
  const Result<std::string> text = read_manifest_text(files, file);
  if (!text) return text.error();
  const Error corrupt{ErrorCode::kCorrupt, file + " is truncated or corrupt"};
  const std::string body = text->substr(0, text->size() - std::min(text->size(), checksum_line({}).size()));
  if (*text != body + checksum_line(body)) return corrupt;
  std::istringstream lines(body);
  std::string line;
  if (!std::getline(lines, line) || line != kManifestFirstLine) {
    return Error{ErrorCode::kUnsupported, file + " has a format that only a later release can read"};
  }
  BackupManifest manifest;
  lines >> line >> manifest.id >> std::ws;
  store::SlotSet slots;
  while (std::getline(lines, line)) {
    std::optional<Shard> shard = parse_shard_line(line);
    if (!shard || slots.intersects(shard->slots)) return corrupt;
    if (!manifest.shards.empty() && shard->number <= manifest.shards.back().number) return corrupt;
    slots.add(shard->slots);
    manifest.shards.push_back(std::move(*shard));
  }
  if (manifest.id == 0 || manifest.shards.empty() || manifest.text() != *text) return corrupt;
  return manifest;
}

std::string BackupManifest::text() const {
  std::string lines = fmt::format("{}\nid {}\n", kManifestFirstLine, id);
  for (const Shard& shard : shards) {
    lines += fmt::format("shard {} index {} bytes {} digest {} slots{}{}\n", shard.number, shard.index, shard.bytes,
                         shard.digest, shard.slots.empty() ? "" : " ", shard.slots.text());
  }
  return lines + checksum_line(lines);
}

std::string BackupManifest::numbers() const {
  std::string list;
  for (const Shard& shard : shards) list += fmt::format("{}{}", list.empty() ? "" : ", ", shard.number);
  return list;
}

}  // namespace redraft::tools
