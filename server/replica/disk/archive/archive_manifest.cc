#include "server/replica/disk/archive/archive_manifest.h"

#include <algorithm>
#include <sstream>
#include <string_view>

#include "base/crc32c.h"
#include "snapshot/codec.h"
#include "wal/piece.h"

namespace redraft::replica {
namespace {

// A release that knows only format 1 reads this heading as the name of a missing file. That release therefore refuses
// the archive instead of restoring only part of it.
constexpr std::string_view kManifestHeading = "redraft archive format 2\n";
constexpr std::uint64_t kManifestSizeMax = std::uint64_t{16} << 20;

std::string checksum_line(std::string_view text) {
  return "crc32c " + std::to_string(crc32c(text)) + "\n";
}

bool parse_manifest(const std::string& text, ArchiveManifest& manifest) {
  const std::size_t end = text.rfind("crc32c ");
  if (end == std::string::npos || text.substr(end) != checksum_line(text.substr(0, end))) return false;
  std::istringstream words(text.substr(kManifestHeading.size(), end - kManifestHeading.size()));
  for (std::string word; words >> word;) {
    std::uint64_t index = 0;
    if (word == "file") {
      words >> manifest.files.emplace_back();
    } else if (word == "interval") {
      words >> manifest.interval_ms;
    } else if ((word == "entries" || word == "idle") && words >> index) {
      words >> (word == "entries" ? manifest.runs : manifest.idle_until_ms)[index];
    } else {
      return false;
    }
    if (!words) return false;
  }
  return true;
}

bool parse_legacy_manifest(const std::string& text, ArchiveManifest& manifest) {
  manifest.legacy = true;
  std::istringstream lines(text);
  for (std::string name; std::getline(lines, name);) {
    if (!wal::parse_piece_name(name) && !snapshot::parse_name(name)) return false;
    manifest.files.push_back(name);
  }
  return !manifest.files.empty();
}

}  // namespace

std::string ArchiveManifest::encode() const {
  std::ostringstream text;
  text << kManifestHeading;
  for (const std::string& name : files) text << "file " << name << "\n";
  for (const auto& [first, last] : runs) text << "entries " << first << " " << last << "\n";
  for (const auto& [index, time_ms] : idle_until_ms) text << "idle " << index << " " << time_ms << "\n";
  text << "interval " << interval_ms << "\n";
  return text.str() + checksum_line(text.str());
}

Result<ArchiveManifest> ArchiveManifest::read(FileSystem& file_system, const std::string& folder) {
  const std::string path = folder + "/" + kManifestName;
  const auto file = file_system.open(path, OpenMode::kRead);
  if (!file && file.error().code == ErrorCode::kNotFound) return Error{ErrorCode::kCorrupt, path + " is missing"};
  if (!file) return file.error();
  const auto size = (*file)->size();
  if (!size) return size.error();
  std::string text(std::min(*size, kManifestSizeMax), '\0');
  if (const auto count = (*file)->read_at(0, text); !count) return count.error();
  ArchiveManifest manifest;
  if (text.starts_with(kManifestHeading) ? parse_manifest(text, manifest) : parse_legacy_manifest(text, manifest)) {
    return manifest;
  }
  return Error{ErrorCode::kCorrupt, path + " is corrupt"};
}

}  // namespace redraft::replica
