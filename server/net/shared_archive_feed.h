#pragma once

#include <mutex>

#include "server/replica/disk/archive/archive_feed.h"

namespace redraft::net {

// An ArchiveFeed that the log thread, the archive thread and the main loop can share.
class SharedArchiveFeed final : public replica::ArchiveFeed {
 public:
  using ArchiveFeed::ArchiveFeed;

 private:
  void lock() const override { mutex_.lock(); }
  void unlock() const override { mutex_.unlock(); }

  mutable std::mutex mutex_;
};

}  // namespace redraft::net
