#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include "base/file_system.h"
#include "server/replica/disk/archive/archive_feed.h"
#include "server/replica/disk/archive/archiver.h"

namespace redraft::net {

// A thread that archives the node's Raft log and snapshots while this object exists.
class ArchiveThread {
 public:
  // `files` and `feed` must outlive this object.
  ArchiveThread(FileSystem& files, replica::ArchiveFeed& feed, const replica::Archiver::Options& options);
  ~ArchiveThread();
  ArchiveThread(const ArchiveThread&) = delete;
  ArchiveThread& operator=(const ArchiveThread&) = delete;

  // Ends the thread after a last pass over everything that the feed offers now. The pass is aborted after
  // `timeout_s`, and skipped if that is 0. Returns false if the thread hangs in a file operation, for which the
  // destructor would wait.
  [[nodiscard]] bool finish(std::uint32_t timeout_s);

 private:
  void run();

  replica::Archiver archiver_;
  std::mutex mutex_;  // guards the flags below
  std::condition_variable wake_;
  bool stopping_ = false;
  bool wants_last_pass_ = false;
  bool ended_ = false;
  std::thread thread_;
};

}  // namespace redraft::net
