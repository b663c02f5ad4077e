#include "server/search/aggregate/partial_result.h"

#include <utility>

#include "base/little_endian.h"

namespace redraft::search::aggregate {

void PartialWriter::add(DocumentId id, std::string_view sort_key, std::string_view row) {
  RowEncoder entry;
  entry.count(id);
  entry.string(sort_key);
  entry.string(row);
  const std::size_t size = entry.size();
  rows_.append(entry.take());
  grow_gradually(size);
}

// Copying a hundred megabytes at once would stall the node. The copy therefore begins when the buffer is three quarters
// full, and proceeds eight times as fast as the rows arrive.
void PartialWriter::grow_gradually(std::size_t appended) {
  constexpr std::size_t kCopiedAtOnceMax = std::size_t{256} << 10;
  if (larger_.empty()) {
    if (rows_.size() < kCopiedAtOnceMax || rows_.size() < rows_.capacity() / 4 * 3) return;
    larger_.reserve(2 * rows_.capacity());
  }
  larger_.append(rows_, larger_.size(), 8 * appended);
  if (larger_.size() < rows_.size()) return;
  rows_.swap(larger_);
  std::string().swap(larger_);
}

void PartialWriter::remove(DocumentId id) {
  removals_.count(id);
  removals_.count(rows_.size());
}

std::string PartialWriter::take(std::uint64_t total) {
  std::string bytes = std::move(rows_);
  const std::uint64_t rows_size = bytes.size();
  bytes.append(removals_.take());
  append_little(bytes, rows_size);
  append_little(bytes, total);
  return bytes;
}

PartialReader::PartialReader(std::string_view bytes, Budget& budget) : budget_(budget) {
  constexpr std::size_t kFooterSize = 16;
  if (bytes.size() < kFooterSize) {
    budget.fail(kMalformedResult);
    return;
  }
  bytes.remove_suffix(kFooterSize);
  rows_size_ = load_little<std::uint64_t>(bytes.data() + bytes.size());
  total_ = load_little<std::uint64_t>(bytes.data() + bytes.size() + 8);
  if (rows_size_ > bytes.size()) {
    budget.fail(kMalformedResult);
    return;
  }
  rows_ = RowDecoder(bytes.substr(0, rows_size_));
  removals_ = RowDecoder(bytes.substr(rows_size_));
}

bool PartialReader::read_into(Sorter& rows) {
  budget_.charge(removed_.empty() ? 1 : 3);
  if (!removals_.at_end()) {
    const DocumentId id = removals_.count();
    removed_[id] = removals_.count();
    if (!removals_.ok()) budget_.fail(kMalformedResult);
    return true;
  }
  if (rows_.at_end()) return false;
  const std::uint64_t offset = rows_size_ - rows_.bytes_left();
  const auto removal = removed_.find(rows_.count());
  const std::string_view sort_key = rows_.string();
  const std::string_view row = rows_.string();
  if (!rows_.ok()) budget_.fail(kMalformedResult);
  if (removal == removed_.end() || removal->second <= offset) rows.add_borrowed({sort_key, row});
  return true;
}

}  // namespace redraft::search::aggregate
