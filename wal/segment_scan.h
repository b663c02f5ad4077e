#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/codec.h"
#include "wal/log.h"

namespace redraft::wal {

struct ScannedRecord {
  std::uint64_t offset = 0;
  RecordHeader header;
  InternalBody body;              // of the log's own records
  std::string header_bytes = {};  // of a caller's record
  SharedBytes payload = {};
  [[nodiscard]] std::uint64_t end() const { return offset + header.size(); }
  // The view lasts as long as this object.
  [[nodiscard]] RecordView view(std::uint64_t segment) const {
    return {header.sequence, header.kind, header_bytes, payload, header.payload_crc, {segment, offset}};
  }
};

// All that one segment file can tell by itself. Nothing is decided here about what belongs to the log.
struct SegmentScan {
  bool used = false;   // the segment contains at least one valid record header
  Sequence watermark;  // the highest sequence number that a valid record reports as synced
  // The last place at which the segment's salt stands as it would in a record, damaged or not; 0: nowhere.
  std::uint64_t last_trace = 0;
  // Where the last part ends that the disk could not read back; 0: it read everything. No torn write does that.
  std::uint64_t unreadable_end = 0;
};

// Called for each record with valid checksums, in file order. Corrupt records are skipped.
using ScanVisitor = std::function<void(const ScannedRecord&)>;

// Reads the whole file; looks for records behind a damaged one at every aligned offset. `header.salt` may be 0 when the
// segment's header is unreadable: then it is found from the records, the newest of which decides.
[[nodiscard]] Result<SegmentScan> scan_segment(File& file, SegmentHeader& header, const Log::Watermark& watermark,
                                               const ScanVisitor& visit);

// The records at the beginning of a segment. Each is unset if it is missing, corrupt or out of order.
struct SegmentHead {
  std::optional<ScannedRecord> start;
  std::optional<ScannedRecord> first;  // the caller's first record; its payload is neither read nor verified
};

// Reads only a few KB. `header` must have its salt.
[[nodiscard]] Result<SegmentHead> scan_head(File& file, const SegmentHeader& header);
[[nodiscard]] Result<bool> has_intact_payload(File& file, const ScannedRecord& record);

}  // namespace redraft::wal
