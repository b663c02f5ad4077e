#include "server/net/archive_thread.h"

#include <pthread.h>

#include <chrono>

#include "server/net/clock.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

constexpr std::chrono::milliseconds kPause{250};

}  // namespace

ArchiveThread::ArchiveThread(FileSystem& files, replica::ArchiveFeed& feed, const replica::Archiver::Options& options)
    : archiver_(files, files, feed, options, [](const std::string& line) { say::warning("{}", line); }),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "archive");
}

ArchiveThread::~ArchiveThread() {
  archiver_.stop();
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void ArchiveThread::run() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    lock.unlock();
    archiver_.step(read_clocks().monotonic_us);
    lock.lock();
    wake_.wait_for(lock, kPause, [this] { return stopping_; });
  }
}

}  // namespace redraft::net
