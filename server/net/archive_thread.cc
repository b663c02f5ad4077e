#include "server/net/archive_thread.h"

#include <pthread.h>

#include <chrono>

#include "server/net/clock.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

constexpr std::chrono::milliseconds kPause{250};
// An aborted pass that takes longer than this to return is taken to hang.
constexpr std::chrono::seconds kAbortWait{1};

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

bool ArchiveThread::finish(std::uint32_t timeout_s) {
  const auto has_ended = [this] { return ended_; };
  std::unique_lock lock(mutex_);
  stopping_ = true;
  wants_last_pass_ = timeout_s != 0;
  wake_.notify_one();
  if (wants_last_pass_ && !wake_.wait_for(lock, std::chrono::seconds(timeout_s), has_ended)) {
    say::warning(
        "Archiving did not finish within shutdown-timeout: the archive may lack the newest writes until this "
        "node runs again");
  }
  archiver_.stop();
  return wake_.wait_for(lock, kAbortWait, has_ended);
}

void ArchiveThread::run() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    lock.unlock();
    archiver_.step(read_clocks().monotonic_us);
    lock.lock();
    wake_.wait_for(lock, kPause, [this] { return stopping_; });
  }
  if (wants_last_pass_) {
    lock.unlock();
    archiver_.force_pass(read_clocks().monotonic_us);
    lock.lock();
  }
  ended_ = true;
  wake_.notify_one();
}

}  // namespace redraft::net
