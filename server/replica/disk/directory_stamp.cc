#include "server/replica/disk/directory_stamp.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "base/little_endian.h"
#include "wal/codec.h"

namespace redraft::replica {
namespace {

// A program that writes over an existing file truncates it first, and so releases the space past its end.
constexpr std::uint64_t kStampPadding = std::uint64_t{128} << 10;
// The times that one operation sets may differ by a few ticks of the kernel's clock.
constexpr std::uint64_t kSameOperation_ns = 20'000'000;
// No directory has reached this boot number, so a stamp with it says "copy" until it is renewed.
constexpr std::uint64_t kBootOfCopy = ~std::uint64_t{0};

struct StampRecord {
  std::uint64_t incarnation = 0;
  std::uint64_t boot = 0;
  std::uint64_t birth_ns = 0;
  std::uint64_t inode = 0;
  std::uint64_t padding = 0;

  [[nodiscard]] bool describes(const FileStatus& file) const {
    if (file.allocated_bytes < padding) return false;
    if (birth_ns != 0 && file.birth_ns != 0) return birth_ns == file.birth_ns;
    return inode == 0 || file.inode == 0 || inode == file.inode;
  }
};

constexpr std::array kStampFields{&StampRecord::incarnation, &StampRecord::boot, &StampRecord::birth_ns,
                                  &StampRecord::inode, &StampRecord::padding};

// Returns nothing if the file is incomplete or cannot be read.
std::optional<StampRecord> read_stamp(FileSystem& files, const std::string& path) {
  std::array<char, kStampFields.size() * sizeof(std::uint64_t)> bytes{};
  const Result<std::unique_ptr<File>> file = files.open(path, OpenMode::kRead);
  const Result<std::size_t> size = file ? (*file)->read_at(0, bytes) : file.error();
  if (!size || *size != bytes.size()) return std::nullopt;
  StampRecord record;
  for (std::size_t i = 0; i < kStampFields.size(); ++i) {
    record.*kStampFields[i] = load_little<std::uint64_t>(bytes.data() + i * sizeof(std::uint64_t));
  }
  return record;
}

// The record lies within one sector, so a power failure leaves either the old one or the new one.
Status write_stamp(FileSystem& files, const std::string& path, const StampRecord& record) {
  std::string bytes;
  for (const auto field : kStampFields) append_little(bytes, record.*field);
  const Result<std::unique_ptr<File>> file = files.open(path, OpenMode::kReadWrite);
  if (!file) return file.error();
  const Status written = (*file)->write_at(0, std::array{std::string_view(bytes)});
  return written ? (*file)->sync_data() : written;
}

}  // namespace

Status DirectoryStamp::examine(const wal::Identity& identity) {
  // Opening the directory has just rewritten this file.
  const Result<FileStatus> newest = files_.status(directory_ + "/identity");
  if (!newest) return newest.error().code == ErrorCode::kUnsupported ? Status(Done{}) : newest.error();
  is_supported_ = true;
  examined_at_ns_ = newest->modified_ns;

  const Result<FileStatus> stamp = files_.status(path());
  if (!stamp) return stamp.error().code == ErrorCode::kNotFound ? Status(Done{}) : stamp.error();
  const std::optional<StampRecord> record = read_stamp(files_, path());
  // A new incarnation, as after a restore, a recovery or the deletion of the data, has promised nothing yet.
  if (identity.boot == 0 || (record && record->incarnation != identity.incarnation)) return Done{};
  const Result<bool> is_overwritten = log_was_overwritten(*stamp);
  if (!is_overwritten) return is_overwritten.error();
  is_copy_ = !record || !record->describes(*stamp) || identity.boot < record->boot || *is_overwritten;
  if (!is_copy_) return Done{};
  // A node must start on a full disk. Even without this write, the next start recognizes most copies again.
  const Status noted = write_stamp(files_, path(), {.incarnation = identity.incarnation, .boot = kBootOfCopy});
  return noted || noted.error().code == ErrorCode::kNoSpace ? Status(Done{}) : noted;
}

// rsync skips the stamp if the copy is from the node's last run, but sets back the modification time of each segment
// that it restores. The node itself changes a segment only by writing or renaming it. A change of the stamp's own
// attributes shows that something like `chown -R` has touched all files, and then their times prove nothing.
Result<bool> DirectoryStamp::log_was_overwritten(const FileStatus& stamp) const {
  const std::string log = directory_ + "/wal";
  if (stamp.changed_ns != stamp.modified_ns || !files_.exists(log)) return false;
  const Result<FileStatus> folder = files_.status(log);
  const Result<std::vector<std::string>> names = folder ? files_.list(log) : folder.error();
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!wal::segment_number_of(name)) continue;
    const Result<FileStatus> segment = files_.status(log + "/" + name);
    if (!segment) return segment.error();
    const std::uint64_t own_change_ns = std::max({segment->modified_ns, folder->modified_ns, stamp.modified_ns});
    const bool clock_went_back = segment->changed_ns > examined_at_ns_ + kSameOperation_ns;
    if (segment->changed_ns > own_change_ns + kSameOperation_ns && !clock_went_back) return true;
  }
  return false;
}

Status DirectoryStamp::renew(const wal::Identity& identity) {
  if (!is_supported_) return Done{};
  Status done = replace(identity);
  // After a rename, this second write makes the stamp's two times equal, as `log_was_overwritten` expects.
  const bool is_full = !done && done.error().code == ErrorCode::kNoSpace;
  if (done || is_full) done = files_.exists(path()) ? describe_itself(path(), identity) : Done{};
  // If even that finds no space, the old stamp remains. At worst, the next start repairs the node again.
  if (!done && done.error().code != ErrorCode::kNoSpace) return done;
  is_copy_ = false;
  return Done{};
}

// The directory needs no sync, because the earlier stamp is harmless if a power failure brings it back.
Status DirectoryStamp::replace(const wal::Identity& identity) {
  const std::string temporary = path() + ".new";
  if (Status removed = files_.exists(temporary) ? files_.remove(temporary) : Done{}; !removed) return removed;
  const Result<std::unique_ptr<File>> file = files_.open(temporary, OpenMode::kCreateNew);
  if (!file) return file.error();
  (*file)->allocate_past_end(kStampPadding);
  const Status written = describe_itself(temporary, identity);
  return written ? files_.rename(temporary, path()) : written;
}

Status DirectoryStamp::describe_itself(const std::string& file, const wal::Identity& identity) {
  const Result<FileStatus> status = files_.status(file);
  if (!status) return status.error();
  return write_stamp(files_, file,
                     {.incarnation = identity.incarnation,
                      .boot = identity.boot,
                      .birth_ns = status->birth_ns,
                      .inode = status->inode,
                      .padding = status->allocated_bytes >= kStampPadding ? kStampPadding : 0});
}

}  // namespace redraft::replica
