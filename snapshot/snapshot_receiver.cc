#include "snapshot/snapshot_receiver.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "snapshot/codec.h"

namespace redraft::snapshot {

SnapshotReceiver::SnapshotReceiver(FileSystem& files, std::string directory, const FileKey& key)
    : files_(files),
      directory_(std::move(directory)),
      part_path_(directory_ + "/" + part_name(key)),
      final_path_(directory_ + "/" + finished_name(key.index, key.term)),
      key_(key) {}

Result<std::unique_ptr<SnapshotReceiver>> SnapshotReceiver::open(FileSystem& files, std::string directory,
                                                                 const FileKey& key) {
  if (key.size < kHeaderSizeFixed + 4 + kFooterSize) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("the announced snapshot size of {} bytes is too small to be valid", key.size)};
  }
  std::unique_ptr<SnapshotReceiver> receiver(new SnapshotReceiver(files, std::move(directory), key));
  const bool exists = files.exists(receiver->part_path_);
  auto file = files.open(receiver->part_path_, exists ? OpenMode::kReadWrite : OpenMode::kCreateNew);
  if (!file) return file.error();
  receiver->file_ = std::move(*file);
  if (exists) {
    if (Status resumed = receiver->resume(); !resumed) return resumed.error();
  }
  return receiver;
}

Error SnapshotReceiver::corrupt(std::string_view what) const {
  return {ErrorCode::kCorrupt, part_path_ + ": " + std::string(what)};
}

// Nothing was synced, so a power cut may have left holes: only whole units that verify count.
Status SnapshotReceiver::resume() {
  std::vector<char> buffer(static_cast<std::size_t>(std::min(key_.size, std::uint64_t{1} << 20)));
  while (received_ < key_.size) {
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(buffer.size(), key_.size - received_));
    auto count = file_->read_at(received_, {buffer.data(), wanted});
    if (!count) return count.error();
    received_ += *count;
    if (!check({buffer.data(), *count}) || *count < wanted) break;
  }
  stream_.forget_unchecked();
  received_ = stream_.checked();
  return file_->truncate(received_);
}

Status SnapshotReceiver::check(std::string_view bytes) {
  if (Status checked = stream_.add(bytes); !checked) {
    return Error{checked.error().code, part_path_ + " " + checked.error().message};
  }
  const FileKey& seen = stream_.key();
  const bool same = stream_.checked() == 0 || (seen.index == key_.index && seen.term == key_.term);
  const bool may_end = stream_.ended() ? seen == key_ : received_ < key_.size;
  if (same && may_end) return Done{};
  stream_ = {};
  return corrupt("the received snapshot is not the one that the sender announced");
}

Result<std::uint64_t> SnapshotReceiver::write(std::uint64_t offset, std::string_view bytes) {
  if (offset > key_.size || bytes.size() > key_.size - offset) {
    return Error{ErrorCode::kInvalid, part_path_ + ": received more bytes than the sender announced"};
  }
  if (offset > received_ || offset + bytes.size() <= received_) return received_;
  const std::string_view fresh = bytes.substr(received_ - offset);
  if (Status written = file_->write_at(received_, {&fresh, 1}); !written) return written.error();
  received_ += fresh.size();
  if (Status checked = check(fresh); !checked) {
    stream_.forget_unchecked();
    received_ = stream_.checked();
    return checked.error();
  }
  return received_;
}

Result<std::string> SnapshotReceiver::finish() {
  ensure(complete() && stream_.ended(), "a transfer is finished when all of it is there");
  if (Status right = stream_.finish(); !right) {
    received_ = 0;
    stream_ = {};
    return corrupt(right.error().message);
  }
  Status done = file_->sync_data();
  if (done) done = files_.rename(part_path_, final_path_);
  if (done) done = files_.sync_directory(directory_);
  if (!done) return done.error();
  file_.reset();
  return final_path_;
}

void SnapshotReceiver::discard() {
  file_.reset();
  static_cast<void>(files_.remove(part_path_));
}

}  // namespace redraft::snapshot
