#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

#include "base/file_system.h"
#include "server/replica/disk/archive_feed.h"
#include "server/replica/disk/archiver.h"

namespace redraft::net {

// A thread that archives the node's Raft log and snapshots while this object exists. Only the destructor waits for it.
class ArchiveThread {
 public:
  // `files` and `feed` must outlive this object.
  ArchiveThread(FileSystem& files, replica::ArchiveFeed& feed, const replica::Archiver::Options& options);
  ~ArchiveThread();
  ArchiveThread(const ArchiveThread&) = delete;
  ArchiveThread& operator=(const ArchiveThread&) = delete;

 private:
  void run();

  replica::Archiver archiver_;
  std::mutex mutex_;  // guards stopping_
  std::condition_variable wake_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace redraft::net
