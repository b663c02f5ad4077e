#pragma once

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "base/background_job.h"

namespace redraft::net {

// A BackgroundJob with a thread of its own. If the system has no thread to spare, the destructor does the work.
class ThreadJob final : public BackgroundJob {
 public:
  [[nodiscard]] static std::unique_ptr<BackgroundJob> start(std::function<void()> work) {
    return std::make_unique<ThreadJob>(std::move(work));
  }

  explicit ThreadJob(std::function<void()> work)
      : done_(std::async(std::launch::async | std::launch::deferred, std::move(work))) {}
  ~ThreadJob() override { done_.wait(); }
  ThreadJob(const ThreadJob&) = delete;
  ThreadJob& operator=(const ThreadJob&) = delete;

  [[nodiscard]] bool is_running() const override {
    return done_.wait_for(std::chrono::seconds(0)) == std::future_status::timeout;
  }

 private:
  std::future<void> done_;
};

}  // namespace redraft::net
