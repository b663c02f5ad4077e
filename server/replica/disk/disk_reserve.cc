#include "server/replica/disk/disk_reserve.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

#include "base/little_endian.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kStep = std::uint64_t{1} << 20;

// Returns pseudo-random bytes (xorshift64*). With regular content, the reserve file would occupy almost no space on a
// file system that compresses or deduplicates.
std::string incompressible(std::uint64_t seed, std::size_t size) {
  std::string bytes(size, '\0');
  std::uint64_t state = seed * 0x9e3779b97f4a7c15;
  for (std::size_t at = 0; at + sizeof state <= size; at += sizeof state) {
    state ^= state >> 12;
    state ^= state << 25;
    state ^= state >> 27;
    store_little(bytes.data() + at, state * 0x2545f4914f6cdd1d);
  }
  return bytes;
}

}  // namespace

DiskReserve::DiskReserve(FileSystem& files, std::string directory, std::uint64_t size)
    : files_(files), directory_(std::move(directory)), path_(directory_ + "/reserve"), size_(size) {}

Status DiskReserve::find() {
  if (!files_.exists(path_)) return Done{};
  auto file = files_.open(path_, OpenMode::kRead);
  if (!file) return file.error();
  auto size = (*file)->size();
  if (!size) return size.error();
  std::array<char, 8> begin{};
  auto read = (*file)->read_at(0, begin);
  if (!read) return read.error();
  const bool takes_room = std::ranges::any_of(begin, [](char byte) { return byte != 0; });
  whole_ = size_ != 0 && *size == size_ && takes_room;
  if (!whole_) remove();  // the file is incomplete, has another size, or holds only zeros
  return Done{};
}

void DiskReserve::remove() {
  file_.reset();
  filled_ = 0;
  // Errors are ignored: if the file stays, its space is not freed, and the next write reports the full disk.
  if (files_.exists(path_) && files_.remove(path_).ok()) static_cast<void>(files_.sync_directory(directory_));
}

void DiskReserve::give_up() {
  if (size_ == 0) return;
  if (whole_ || file_ != nullptr) remove();
  spent_ = true;
  whole_ = false;
}

bool DiskReserve::restore() {
  if (whole()) return true;
  if (file_ == nullptr) {
    const Result<std::uint64_t> free = files_.free_bytes(directory_);
    // A reserve that was used up is recreated once 1.5 times its size is free. The first reserve needs 4 times its
    // size, so that it does not fill a small disk.
    if (!free || (spent_ ? *free < size_ + size_ / 2 : *free / 4 < size_)) return true;
    auto file = files_.open(path_, OpenMode::kCreateOrTruncate);
    if (!file) return true;
    file_ = std::move(*file);
    filled_ = 0;
  }
  const std::string bytes = incompressible(filled_ + 1, std::min<std::uint64_t>(kStep, size_ - filled_));
  const std::string_view part = bytes;
  Status written = file_->write_at(filled_, {&part, 1});
  filled_ += part.size();
  if (written && filled_ < size_) return false;
  if (written) written = file_->sync_data();
  if (written) written = files_.sync_directory(directory_);
  if (!written) {
    remove();
    return true;
  }
  file_.reset();
  whole_ = true;
  spent_ = false;
  return true;
}

}  // namespace redraft::replica
