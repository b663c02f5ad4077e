#include <algorithm>
#include <string>

#include "base/format_utc.h"
#include "base/plain_text.h"
#include "server/replica/local/info_page.h"

// The section "persistence" of INFO, which includes the archive.

namespace redraft::replica::local {

void Info::archive() {
  constexpr std::size_t kRangesShown = 16;
  const ArchiveView& archive = view_.archive;
  field("archive_status", !archive.error.empty() ? "err" : archive.starting ? "starting" : "ok");
  if (!archive.error.empty()) field("archive_trouble", plain_text(archive.error));
  if (!archive.required_by.empty()) field("archive_required_by", plain_text(archive.required_by));
  number("archive_behind_bytes", archive.behind_bytes);
  number("archive_files", archive.files);
  number("archive_lost_segments", archive.lost_segments);
  number("archive_lost_files", archive.lost_files);
  number("archive_interval_seconds", archive.interval_s);
  if (archive.ranges.empty()) return;
  field("archive_folder", plain_text(archive.folder));
  number("archive_timeline", archive.timeline);
  number("archive_gaps", archive.ranges.size() - 1);
  number("archive_lag_seconds", archive.lag_ms / 1000);
  number("archive_restorable_from", archive.ranges.back().first_ms / 1000);
  number("archive_restorable_to", archive.ranges.back().last_ms / 1000);
  for (std::size_t i = 0; i < std::min(archive.ranges.size(), kRangesShown); ++i) {
    const RestorableRange& range = archive.ranges[archive.ranges.size() - 1 - i];
    field("archive_range" + std::to_string(i),
          "from=" + format_utc(range.first_ms) + ",to=" + format_utc(range.last_ms) +
              ",from_index=" + std::to_string(range.first_index) + ",to_index=" + std::to_string(range.last_index));
  }
}

void Info::persistence() {
  section("Persistence");
  field("loading", view_.loading ? "1" : "0");
  zeros({"async_loading", "current_cow_peak", "current_cow_size", "current_cow_size_age"});
  field("current_fork_perc", "0.00");
  zeros({"current_save_keys_processed", "current_save_keys_total"});
  number("rdb_changes_since_last_save", statistics_.changes_since_save);
  field("rdb_bgsave_in_progress", statistics_.save_in_progress || statistics_.save_scheduled ? "1" : "0");
  number("rdb_last_save_time", statistics_.last_save_s);
  // Existing alerts watch this field for snapshots that fail.
  field("rdb_last_bgsave_status", statistics_.last_save_ok && statistics_.last_snapshot_ok ? "ok" : "err");
  field("rdb_last_bgsave_time_sec", "-1");
  field("rdb_current_bgsave_time_sec", "-1");
  number("rdb_saves", statistics_.saves);
  number("rdb_saves_consecutive_failures", statistics_.consecutive_save_failures);
  zeros({"rdb_last_cow_size", "rdb_last_load_keys_expired", "rdb_last_load_keys_loaded"});
  field("aof_enabled", "1");
  zeros({"aof_rewrite_in_progress", "aof_rewrite_scheduled"});
  field("aof_last_rewrite_time_sec", "-1");
  field("aof_current_rewrite_time_sec", "-1");
  field("aof_last_bgrewrite_status", statistics_.last_snapshot_ok ? "ok" : "err");
  zeros({"aof_rewrites", "aof_rewrites_consecutive_failures"});
  field("aof_last_write_status", view_.write_refusal == WriteRefusal::kDiskFull ? "err" : "ok");
  zeros({"aof_last_cow_size", "module_fork_in_progress", "module_fork_last_cow_size"});
  number("aof_current_size", view_.log_bytes);
  number("aof_base_size", 0);
  zeros({"aof_pending_rewrite", "aof_buffer_length", "aof_pending_bio_fsync", "aof_delayed_fsync"});
  if (view_.archive.enabled) archive();
  if (!view_.loading) return;
  const std::uint64_t read = std::min(view_.loading_bytes_read, view_.loading_bytes_total);
  const double part = view_.loading_bytes_total == 0
                          ? 0
                          : static_cast<double>(read) * 100 / static_cast<double>(view_.loading_bytes_total);
  const std::uint64_t now_s = view_.wall_us / 1000000;
  const std::uint64_t elapsed_s = now_s - std::min(view_.loading_started_s, now_s);
  number("loading_start_time", view_.loading_started_s);
  number("loading_total_bytes", view_.loading_bytes_total);
  zeros({"loading_rdb_used_mem"});
  number("loading_loaded_bytes", read);
  field("loading_loaded_perc", fixed(part, 2));
  number("loading_eta_seconds", read == 0 ? 1 : elapsed_s * (view_.loading_bytes_total - read) / read);
}

}  // namespace redraft::replica::local
