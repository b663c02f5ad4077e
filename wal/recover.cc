#include "wal/recover.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/planted.h"
#include "wal/segment_scan.h"

namespace redraft::wal {
namespace {

struct Candidate {
  std::uint64_t name_number = 0;
  SegmentHeader header;
  bool header_readable = false;
  std::string path;
  std::uint64_t file_size = 0;
  SegmentHead head;
  SegmentScan scan;
  bool is_scanned = false;
};

class Recoverer {
 public:
  Recoverer(FileSystem& files, const std::string& directory, std::uint64_t segment_size,
            const RecoveryCallbacks& callbacks, OpenMode mode)
      : files_(files), directory_(directory), segment_size_(segment_size), callbacks_(callbacks), mode_(mode) {}

  Result<RecoveredLog> run() {
    if (Status collected = collect(); !collected) return collected.error();
    if (Status surveyed = survey(); !surveyed) return surveyed.error();
    sort_out();
    if (Status skipped = skip_superseded(); !skipped) return skipped.error();
    if (Status assembled = assemble(); !assembled) return assembled.error();
    if (Status opened = open_newest(); !opened) return opened.error();
    return std::move(out_);
  }

 private:
  // Every header is read before anything is decided, so that a version from the future leaves all as it is (row 20).
  Status collect() {
    auto names = files_.list(directory_);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      const std::string path = directory_ + "/" + name;
      if (name.ends_with(".wal.new")) out_.leftovers.push_back(path);
      const auto number = segment_number_of(name);
      if (!number) continue;
      out_.highest_number = std::max(out_.highest_number, *number);
      Candidate candidate{.name_number = *number, .header = {}, .path = path, .head = {}, .scan = {}};
      auto file = files_.open(path, OpenMode::kRead);
      if (!file) return file.error();
      auto size = (*file)->size();
      if (!size) return size.error();
      candidate.file_size = *size;
      auto header = read_segment_header(**file);
      if (!header) return Error{header.error().code, path + ": " + header.error().message};
      if (*header) {
        candidate.header = **header;
        candidate.header_readable = true;
        out_.highest_number = std::max(out_.highest_number, candidate.header.number);
      } else {
        const std::uint64_t whole = std::max(*size, kSegmentSizeMin) / kSectorSize * kSectorSize;
        candidate.header = {.number = *number, .salt = 0, .size = whole};
      }
      candidates_.push_back(std::move(candidate));
    }
    return Done{};
  }

  // Finds out where the log begins and which segments are in use. It goes from the newest segment to the oldest,
  // because segments before the log's beginning need not be opened (row 14). The head of a segment is enough if it is
  // intact, and if a later start record has already covered the releases in that segment.
  Status survey() {
    std::ranges::sort(candidates_, [](const Candidate& a, const Candidate& b) {
      return std::pair(a.header.number, a.name_number) < std::pair(b.header.number, b.name_number);
    });
    bool beginning_is_known = false;
    for (auto candidate = candidates_.rbegin(); candidate != candidates_.rend(); ++candidate) {
      if (candidate->header.number < out_.first_segment) continue;
      if (candidate->header_readable) {
        auto file = files_.open(candidate->path, OpenMode::kRead);
        if (!file) return file.error();
        auto head = scan_head(**file, candidate->header);
        if (!head) return head.error();
        candidate->head = std::move(*head);
      }
      if (beginning_is_known && candidate->head.start) {
        candidate->scan.used = true;
        continue;
      }
      const Status scanned = scan(*candidate, [&](const ScannedRecord& record) {
        if (record.header.type == RecordType::kSegmentStart) candidate->head.start = record;
        if (record.header.type == RecordType::kCaller || record.body.first_segment < out_.first_segment) return;
        out_.first_segment = record.body.first_segment;
        out_.first_sequence = record.body.first_sequence;
      });
      if (!scanned) return scanned;
      beginning_is_known = beginning_is_known || candidate->head.start;
    }
    return Done{};
  }

  Status scan(Candidate& candidate, const ScanVisitor& visit) {
    auto file = files_.open(candidate.path, OpenMode::kRead);
    if (!file) return file.error();
    auto scanned = scan_segment(**file, candidate.header, callbacks_.watermark, visit);
    if (!scanned) return scanned.error();
    candidate.scan = *scanned;
    candidate.is_scanned = true;
    return Done{};
  }

  void sort_out() {
    std::vector<Candidate> used;
    for (Candidate& candidate : candidates_) {
      const bool is_old = candidate.header.number < out_.first_segment;
      const bool is_double = !used.empty() && used.back().header.number == candidate.header.number;
      if (!is_old && !is_double && candidate.scan.used) {
        used.push_back(std::move(candidate));
        continue;
      }
      // Every segment has its full size and a durable header before it has a name, so one that has not was damaged and
      // may have been used. It is left alone unless the log's own beginning says that it is past.
      const bool damaged = !candidate.header_readable || candidate.file_size < candidate.header.size ||
                           candidate.scan.unreadable_end != 0;
      if (!is_old && (candidate.scan.used || damaged)) {
        if (!candidate.scan.used) unreadable_.push_back({candidate.header.number, candidate.path});
        continue;
      }
      const bool whole = candidate.header_readable && candidate.file_size == candidate.header.size &&
                         candidate.header.size == segment_size_;
      const bool untouched = candidate.scan.last_trace == 0 && candidate.name_number == candidate.header.number;
      if (whole && !is_old && untouched && candidate.header.number == out_.highest_number) {
        out_.prepared = std::make_unique<Segment>(candidate.header, candidate.path, nullptr, Sequence{});
      } else {
        (whole ? out_.recyclable : out_.leftovers).push_back(candidate.path);
      }
    }
    candidates_ = std::move(used);
    for (const Candidate& candidate : candidates_) {
      const std::optional<ScannedRecord>& start = candidate.head.start;
      if (start) declared_ends_[start->body.previous_segment] = start->body.previous_end;
    }
  }

  // Returns the offset after which the segment's bytes do not belong to the log.
  [[nodiscard]] std::uint64_t limit_of(const Candidate& candidate) const {
    const auto declared = declared_ends_.find(candidate.header.number);
    return declared == declared_ends_.end() ? candidate.header.records_end() : declared->second;
  }

  // Returns how many of the oldest segments need not be read. Their start records must be intact and name each other,
  // because nothing else tells where their records begin and end.
  Result<std::size_t> count_superseded() {
    std::vector<std::size_t> superseding;
    for (std::size_t i = 0; callbacks_.supersedes && i < candidates_.size(); ++i) {
      const auto& [start, first] = candidates_[i].head;
      if (!start || (i > 0 && start->body.previous_segment != candidates_[i - 1].header.number)) break;
      if (!first || first->offset >= limit_of(candidates_[i])) continue;
      if (callbacks_.supersedes(first->view(candidates_[i].header.number)) && i > 0) superseding.push_back(i);
    }
    // A torn or corrupt record supersedes nothing.
    for (; !superseding.empty(); superseding.pop_back()) {
      const Candidate& candidate = candidates_[superseding.back()];
      auto file = files_.open(candidate.path, OpenMode::kRead);
      if (!file) return file.error();
      const Result<bool> intact = has_intact_payload(**file, *candidate.head.first);
      if (!intact) return intact.error();
      if (*intact) return superseding.back();
    }
    return std::size_t{0};
  }

  // Adds the superseded segments to the log without reading them.
  Status skip_superseded() {
    const Result<std::size_t> count = count_superseded();
    if (!count) return count.error();
    for (std::size_t i = 0; i < *count; ++i) {
      const Candidate& candidate = candidates_[i];
      const Sequence first = candidate.head.start->header.sequence;
      out_.segments.push_back(std::make_unique<Segment>(candidate.header, candidate.path, nullptr, first));
      out_.segments.back()->set_end(limit_of(candidate));
    }
    if (*count != 0) out_.recovery.skipped_before = candidates_[*count].head.start->header.sequence;
    return Done{};
  }

  void damaged(const std::string& file, std::uint64_t offset, Sequence first, Sequence end) {
    out_.recovery.damaged.push_back({.file = file, .offset = offset, .first = first, .last = {end.value - 1}});
  }

  void lost_end(const std::string& file, std::uint64_t offset) {
    damaged(file, offset, expected_, {expected_.value + 1});
    out_.recovery.damaged.back().end_unknown = true;
    ++expected_.value;
    appendable_ = false;
  }

  void cut(const Candidate& candidate, std::uint64_t offset) {
    out_.recovery.cut = Cut{.file = candidate.path, .offset = offset, .first_dropped = expected_};
    appendable_ = false;
  }

  // Damage is corruption in a finished segment, or below a number that some valid record says was durable. Otherwise
  // all that follows was never acknowledged (storage-faults rows 1 to 3).
  Status assemble() {
    expected_ = std::max(out_.first_sequence, out_.recovery.skipped_before);
    for (std::size_t i = out_.segments.size(); i < candidates_.size(); ++i) {
      Candidate& candidate = candidates_[i];
      auto segment = std::make_unique<Segment>(candidate.header, candidate.path, nullptr, expected_);
      if (!candidate.header_readable) damaged(candidate.path, 0, expected_, expected_);
      appendable_ = candidate.header_readable;
      if (Status taken = take_records(candidate, *segment, i + 1 == candidates_.size()); !taken) return taken;
      out_.segments.push_back(std::move(segment));
    }
    if (!candidates_.empty() && !out_.recovery.cut) finish_last(candidates_.back(), *out_.segments.back());
    for (const auto& [number, path] : unreadable_) {
      if (candidates_.empty() || number > candidates_.back().header.number) lost_end(path, 0);
    }
    out_.next = expected_;
    out_.chain_crc = chain_crc_;
    out_.appendable = appendable_;
    out_.recovery.first = out_.first_sequence;
    out_.recovery.last = {expected_.value - 1};
    out_.recovery.watermark = watermark_found_;
    return Done{};
  }

  // Those that will be written to.
  Status open_newest() {
    const std::array newest = {out_.segments.empty() ? nullptr : out_.segments.back().get(), out_.prepared.get()};
    for (Segment* segment : newest) {
      if (segment == nullptr) continue;
      auto file = files_.open(segment->path(), mode_);
      if (!file) return file.error();
      segment->open(std::move(*file));
    }
    return Done{};
  }

  Status take_records(Candidate& candidate, Segment& segment, bool is_last) {
    // The newest segment's watermark tells a torn tail from corruption, so it must be known before the first record.
    if (is_last && !candidate.is_scanned) {
      if (Status scanned = scan(candidate, [](const ScannedRecord&) {}); !scanned) return scanned;
    }
    const SegmentScan first_scan = candidate.scan;
    watermark_found_ = std::max(watermark_found_, first_scan.watermark);
    const std::uint64_t limit = limit_of(candidate);
    out_.unvouched_begin = 0;
    const Status scanned = scan(candidate, [&](const ScannedRecord& record) {
      if (record.offset < limit && !out_.recovery.cut) take_record(record, candidate, segment, is_last);
    });
    if (!scanned) return scanned;
    // If a sector failed between the two scans, its records may have been mistaken for a torn tail.
    if (is_last && candidate.scan.unreadable_end > first_scan.unreadable_end) {
      return Error{ErrorCode::kIo, candidate.path + ": a part of the file became unreadable during recovery"};
    }
    watermark_found_ = std::max(watermark_found_, candidate.scan.watermark);
    if (out_.unvouched_begin == 0) out_.unvouched_begin = segment.end();
    return Done{};
  }

  void take_record(const ScannedRecord& record, const Candidate& candidate, Segment& segment, bool is_last) {
    if (record.header.sequence < expected_) return;  // out of order, so the next record sees a gap
    const std::uint64_t cursor = segment.end();
    const bool in_place = record.offset == cursor;
    const bool in_order =
        record.header.sequence == expected_ && (!chain_known_ || record.header.previous_crc == chain_crc_);
    if (!in_place || !in_order) {
      // If an intact first record does not follow the previous segment, that segment has lost its end (row 11).
      const bool before = in_place && cursor == kRecordsBegin;
      const bool torn = watermark_found_ < expected_ && candidate.scan.unreadable_end <= cursor;
      const bool may_cut = is_last && (torn || planted::is(planted::Bug::kCutIgnoresSyncedTo));
      if (!before && (may_cut || planted::is(planted::Bug::kCutAtBadChecksum))) return cut(candidate, cursor);
      appendable_ = false;
      const bool blame_previous = before && !out_.segments.empty();
      damaged(blame_previous ? out_.segments.back()->path() : candidate.path,
              blame_previous ? out_.segments.back()->end() : cursor, expected_, record.header.sequence);
    }
    if (segment.empty()) segment.set_first(record.header.sequence);
    expected_ = record.header.sequence;
    if (record.header.type == RecordType::kCaller) {
      segment.add(expected_, record.offset);
      callbacks_.visitor(record.view(segment.number()));
      ++expected_.value;
    }
    if (out_.unvouched_begin == 0 && record.header.sequence > watermark_found_) out_.unvouched_begin = record.offset;
    chain_crc_ = record.header.header_crc;
    chain_known_ = true;
    segment.set_end(record.end());
  }

  void finish_last(const Candidate& candidate, const Segment& segment) {
    const bool ignored = planted::is(planted::Bug::kCutIgnoresSyncedTo) || planted::is(planted::Bug::kCutAtBadChecksum);
    if (watermark_found_ >= expected_ && !ignored) {
      const Sequence end{watermark_found_.value + 1};
      damaged(candidate.path, segment.end(), expected_, end);
      expected_ = end;
      appendable_ = false;
    } else if ((candidate.header_readable && candidate.file_size < candidate.header.size) ||
               candidate.scan.unreadable_end > segment.end()) {
      lost_end(candidate.path, segment.end());  // pitfall F5: segments are made at full size
    } else if (candidate.scan.last_trace >= segment.end()) {
      cut(candidate, segment.end());
    }
  }

  FileSystem& files_;
  const std::string& directory_;
  const std::uint64_t segment_size_;
  const RecoveryCallbacks& callbacks_;
  const OpenMode mode_;
  std::vector<Candidate> candidates_;
  std::vector<std::pair<std::uint64_t, std::string>> unreadable_;  // number and path, unused as far as one can see
  std::map<std::uint64_t, std::uint64_t> declared_ends_;
  Sequence watermark_found_;
  Sequence expected_;
  std::uint32_t chain_crc_ = 0;
  bool chain_known_ = false;
  bool appendable_ = false;
  RecoveredLog out_;
};

}  // namespace

Result<std::optional<SegmentHeader>> read_segment_header(File& file) {
  auto size = file.size();
  if (!size) return size.error();
  for (const std::uint64_t offset : {std::uint64_t{0}, *size >= kSectorSize ? *size - kSectorSize : 0}) {
    std::array<char, kSegmentHeaderSize> bytes{};
    auto read = file.read_at(offset, bytes);
    if (!read && read.error().code != ErrorCode::kIo) return read.error();
    auto header = decode_segment_header({bytes.data(), read ? *read : 0});
    if (!header || *header) return header;
  }
  return std::optional<SegmentHeader>();
}

Result<RecoveredLog> recover(FileSystem& files, const std::string& directory, std::uint64_t segment_size,
                             const RecoveryCallbacks& callbacks, OpenMode mode) {
  return Recoverer(files, directory, segment_size, callbacks, mode).run();
}

}  // namespace redraft::wal
