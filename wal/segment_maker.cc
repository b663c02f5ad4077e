#include "wal/segment_maker.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/random.h"
#include "wal/block_writer.h"

namespace redraft::wal {
namespace {

std::string_view zeros() {
  alignas(BlockWriter::kBlock) static constexpr std::array<char, 262144> kZeros{};
  return {kZeros.data(), kZeros.size()};
}

// So much of a segment is filled between two syncs; a whole number of usual steps.
constexpr std::uint64_t kFilledUnsynced = std::uint64_t{1} << 20;

}  // namespace

Status SegmentMaker::adopt(std::unique_ptr<Segment> prepared, std::vector<std::string> recyclable,
                           const std::vector<std::string>& leftovers, std::uint64_t highest_number) {
  ready_ = std::move(prepared);
  next_number_ = highest_number + 1;
  return give_back(recyclable, leftovers);
}

Result<bool> SegmentMaker::prepare(std::uint64_t size, std::uint64_t budget) {
  if (running_step_ != nullptr) {
    const Result<bool> ready = await_step();
    if (!ready && ready.error().code != ErrorCode::kNoSpace) return ready;
  }
  size = std::max(size, options_.segment_size);
  if (ready_ != nullptr && ready_->header().size >= size) return true;
  if (ready_ != nullptr) {
    // Numbers follow the order of use: one that is overtaken gets a new number.
    recyclable_.push_back(ready_->path());
    ready_.reset();
  }
  if (making_ && making_->header.size < size) abandon();
  begin(size);
  return finish_step(step(*making_, budget, zero_fill_));
}

Result<bool> SegmentMaker::prepare_ahead(std::uint64_t budget) {
  if (!options_.start_job) return prepare(options_.segment_size, budget);
  if (running_step_ != nullptr) {
    if (running_step_->is_running()) return false;
    if (const Result<bool> ready = await_step(); !ready) return ready;
  }
  if (ready_ != nullptr) return true;
  begin(options_.segment_size);
  running_step_ =
      options_.start_job([this, budget, zero_fill = zero_fill_] { step_outcome_ = step(*making_, budget, zero_fill); });
  return false;
}

Result<bool> SegmentMaker::await_step() {
  running_step_.reset();
  return finish_step(step_outcome_);
}

Result<bool> SegmentMaker::prepare_small(std::uint64_t size) {
  size = std::max(size, kSegmentSizeMin);
  if (size >= options_.segment_size)
    return Error{ErrorCode::kNoSpace, directory_ + ": no space left for a new log segment"};
  begin(size);
  return finish_step(step(*making_, ~std::uint64_t{0}, zero_fill_));
}

SegmentHeader SegmentMaker::next_header(std::uint64_t size) {
  const SegmentHeader header{
      .number = next_number_,
      .salt = mix(mix(options_.salt_seed + 0x9e3779b97f4a7c15 * ++salts_drawn_) + next_number_) | 1,
      .size = size};
  ++next_number_;
  return header;
}

void SegmentMaker::begin(std::uint64_t size) {
  if (making_) return;
  making_ = {.header = next_header((size + kSectorSize - 1) / kSectorSize * kSectorSize), .path = {}, .file = {}};
  making_->is_recycled = !recyclable_.empty() && size == options_.segment_size;
  making_->path =
      making_->is_recycled ? recyclable_.back() : directory_ + "/" + segment_name(making_->header.number) + ".new";
  if (making_->is_recycled) recyclable_.pop_back();
  filled_ = making_->filled = making_->is_recycled ? making_->header.size : 0;
}

Status SegmentMaker::step(Making& making, std::uint64_t budget, bool zero_fill) const {
  if (making.file == nullptr) {
    auto file = files_.open(making.path, making.is_recycled ? OpenMode::kReadWrite : OpenMode::kCreateOrTruncate);
    if (!file) return file.error();
    making.file = std::move(*file);
    if (making.is_recycled) return complete(making);
    making.file->write_directly();
  }
  if (!zero_fill) {
    const Result<bool> allocated = making.file->allocate(making.header.size);
    if (!allocated) return allocated.error();
    if (*allocated) making.filled = making.header.size;
  }
  while (making.filled < making.header.size && budget > 0) {
    const std::uint64_t size = std::min({making.header.size - making.filled, std::uint64_t{zeros().size()}, budget});
    const std::string_view part = zeros().substr(0, size);
    if (Status written = making.file->write_at(making.filled, {&part, 1}); !written) return written;
    making.filled += size;
    budget -= size;
  }
  if (making.filled == making.header.size) return complete(making);
  // Piece by piece, so that no sync of the log has to wait behind a whole segment (storage-faults row 18).
  return making.filled % kFilledUnsynced == 0 ? making.file->sync_data() : Status(Done{});
}

Status SegmentMaker::complete(Making& making) const {
  std::array<char, kSegmentHeaderSize> bytes{};
  encode(making.header, bytes.data());
  const std::string_view header(bytes.data(), bytes.size());
  // The header is durable before the name says so: it outranks the name.
  Status done = making.file->write_at(0, {&header, 1});
  if (done) done = making.file->write_at(making.header.records_end(), {&header, 1});
  if (done) done = making.file->sync_data();
  const std::string path = directory_ + "/" + segment_name(making.header.number);
  // Numbers are never used twice, so whatever has this name was not listed: it may be the log.
  if (done && files_.exists(path))
    done = Error{ErrorCode::kIo, path + " already exists, but was missing from the directory listing"};
  if (done) done = files_.rename(making.path, path);
  if (done) done = files_.sync_directory(directory_);
  if (done) making.path = path;
  making.is_complete = done.ok();
  return done;
}

Result<bool> SegmentMaker::finish_step(const Status& outcome) {
  if (!outcome) {
    abandon();
    return outcome.error();
  }
  filled_ = making_->filled;
  if (!making_->is_complete) return false;
  ready_ = std::make_unique<Segment>(making_->header, making_->path, std::move(making_->file), Sequence{});
  making_.reset();
  filled_ = 0;
  return true;
}

// A file that stays is harmless: the next start removes a name without its header, or a header without records.
void SegmentMaker::abandon() {
  static_cast<void>(files_.remove(making_->path));
  making_.reset();
  filled_ = 0;
}

Status SegmentMaker::give_back(const std::vector<std::string>& standard, const std::vector<std::string>& others) {
  std::vector<std::string> removed = others;
  for (const std::string& path : standard) {
    if (recyclable_.size() < options_.recycled_segments_max) {
      recyclable_.push_back(path);
    } else {
      removed.push_back(path);
    }
  }
  for (const std::string& path : removed) {
    if (Status done = files_.remove(path); !done) return done;
  }
  return removed.empty() ? Status(Done{}) : files_.sync_directory(directory_);
}

std::uint64_t SegmentMaker::made() const {
  if (ready_ != nullptr) return ready_->header().size;
  return filled_;
}

Status SegmentMaker::keep_spares(std::uint64_t bytes) {
  if (size_of_spares() <= bytes) return Done{};
  while (size_of_spares() > bytes) {
    if (Status done = files_.remove(recyclable_.back()); !done) return done;
    recyclable_.pop_back();
  }
  return files_.sync_directory(directory_);
}

std::uint64_t SegmentMaker::size_in_use() const {
  return (ready_ == nullptr ? 0 : ready_->header().size) + filled_;
}

}  // namespace redraft::wal
