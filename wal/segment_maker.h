#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "wal/log.h"
#include "wal/segment.h"

namespace redraft::wal {

// Makes segment files whose blocks are all allocated and whose names are durable before a record goes there: from the
// file of a released segment, or as a new file. Has at most one ready and one on the way.
class SegmentMaker {
 public:
  SegmentMaker(FileSystem& files, std::string directory, const Options& options)
      : files_(files), directory_(std::move(directory)), options_(options) {}

  // What recovery found.
  [[nodiscard]] Status adopt(std::unique_ptr<Segment> prepared, std::vector<std::string> recyclable,
                             const std::vector<std::string>& leftovers, std::uint64_t highest_number);

  // Without zero fill, the blocks of a new segment are only allocated, where the file system supports that.
  void set_zero_fill(bool zero_fill) { zero_fill_ = zero_fill; }

  // One step towards a segment of at least `size` bytes that writes about `budget` bytes. True when it is ready.
  [[nodiscard]] Result<bool> prepare(std::uint64_t size, std::uint64_t budget);
  // The same for a segment of standard size. With Options::start_job it only starts the step, and a later
  // call returns the result.
  [[nodiscard]] Result<bool> prepare_ahead(std::uint64_t budget);
  // Where there is no room for one of standard size: no larger than `size`, for others need what is left as well.
  [[nodiscard]] Result<bool> prepare_small(std::uint64_t size);
  // How many bytes of the next segment of standard size are written.
  [[nodiscard]] std::uint64_t made() const;
  // The one that is ready.
  [[nodiscard]] std::unique_ptr<Segment> take() { return std::move(ready_); }

  // Files of segments that the log has given up for good, all of whole standard size or not.
  [[nodiscard]] Status give_back(const std::vector<std::string>& standard, const std::vector<std::string>& others);

  // Removes what waits to be used again, but for so many bytes of it.
  [[nodiscard]] Status keep_spares(std::uint64_t bytes);

  [[nodiscard]] std::uint64_t size_in_use() const;
  [[nodiscard]] std::uint64_t size_of_spares() const { return recyclable_.size() * options_.segment_size; }

 private:
  struct Making {
    SegmentHeader header;
    std::string path;
    std::unique_ptr<File> file;
    std::uint64_t filled = 0;
    bool is_recycled = false;
    bool is_complete = false;
  };
  [[nodiscard]] SegmentHeader next_header(std::uint64_t size);
  // Chooses the file for a segment, unless one is being made.
  void begin(std::uint64_t size);
  // These two may run on another thread, so they change nothing but their argument and its file.
  [[nodiscard]] Status step(Making& making, std::uint64_t budget, bool zero_fill) const;
  // Header, sync, final name, sync of the directory.
  [[nodiscard]] Status complete(Making& making) const;
  // Returns true if the step has completed the segment.
  [[nodiscard]] Result<bool> finish_step(const Status& outcome);
  [[nodiscard]] Result<bool> await_step();
  void abandon();

  FileSystem& files_;
  const std::string directory_;
  const Options options_;
  std::unique_ptr<Segment> ready_;
  std::optional<Making> making_;
  std::vector<std::string> recyclable_;
  bool zero_fill_ = true;
  std::uint64_t next_number_ = 1;
  std::uint64_t salts_drawn_ = 0;
  std::uint64_t filled_ = 0;  // of `making_`, after the last finished step
  Status step_outcome_ = Done{};
  // The step that another thread runs on `making_`. It is the last member, because its destructor waits for the step.
  std::unique_ptr<BackgroundJob> running_step_;
};

}  // namespace redraft::wal
