#include "server/replica/disk/archive/archive_feed.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/cluster_id.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kArchiveStuck_us = 15'000'000;

}  // namespace

class ArchiveFeed::Guard {
 public:
  explicit Guard(const ArchiveFeed& feed) : feed_(feed) { feed_.lock(); }
  ~Guard() { feed_.unlock(); }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

 private:
  const ArchiveFeed& feed_;
};

void ArchiveFeed::durable(const wal::Identity& identity, const wal::Log& log) {
  const Guard guard(*this);
  if (offer_.name.empty() && identity.cluster_id != ClusterId{}) {
    offer_.name =
        to_hex(identity.cluster_id) + "-" + std::to_string(identity.node_id) + "-" + hex_number(identity.incarnation);
  }
  offer_.next_sequence = log.next_sequence();
  std::vector<wal::Piece>& pieces = offer_.pieces;
  if (!pieces.empty() && pieces.back().segment == log.newest_segment() && first_segment_ == log.first_segment()) {
    pieces.back().end = log.newest_end();
    return;
  }
  first_segment_ = log.first_segment();
  for (const wal::Piece& piece : std::exchange(pieces, log.pieces())) {
    if (piece.segment >= first_needed_ && piece.segment < first_segment_) ++lost_segments_;
  }
}

std::uint64_t ArchiveFeed::first_needed() const {
  const Guard guard(*this);
  return first_needed_;
}

std::optional<ArchiveFeed::SnapshotRequest> ArchiveFeed::node_progress(std::uint64_t now_us, std::uint64_t clock_ms,
                                                                       EntryId committed,
                                                                       const Confirmation& confirmed) {
  const Guard guard(*this);
  offer_.committed = committed;
  offer_.confirmed = confirmed;
  clock_ms_ = clock_ms;
  if (std::exchange(alive_, false)) alive_us_ = now_us;
  silence_us_ = now_us - alive_us_;
  return request_;
}

void ArchiveFeed::set_shard(std::uint32_t shard) {
  const Guard guard(*this);
  offer_.shard = shard;
}

void ArchiveFeed::set_committed(EntryId committed) {
  const Guard guard(*this);
  offer_.committed = committed;
}

local::ArchiveView ArchiveFeed::view() const {
  const Guard guard(*this);
  local::ArchiveView view = view_;
  view.lost_segments = lost_segments_;
  for (const wal::Piece& piece : offer_.pieces) {
    if (piece.segment < restorable_.segment) continue;
    view.behind_bytes += piece.end - (piece.segment == restorable_.segment ? restorable_.offset : 0);
  }
  if (!view.ranges.empty()) view.lag_ms = clock_ms_ - std::min(clock_ms_, view.ranges.back().last_ms);
  if (silence_us_ >= kArchiveStuck_us) {
    view.error = fmt::format("a file operation has been blocked for {} seconds", silence_us_ / 1'000'000);
  }
  return view;
}

ArchiveFeed::Offer ArchiveFeed::offer() const {
  const Guard guard(*this);
  return offer_;
}

void ArchiveFeed::alive() {
  const Guard guard(*this);
  alive_ = true;
  silence_us_ = 0;
}

void ArchiveFeed::keep_from(std::uint64_t segment) {
  const Guard guard(*this);
  first_needed_ = segment;
}

void ArchiveFeed::publish(local::ArchiveView view, wal::Position restorable, std::optional<SnapshotRequest> request) {
  const Guard guard(*this);
  view_ = std::move(view);
  restorable_ = restorable;
  request_ = request;
}

}  // namespace redraft::replica
