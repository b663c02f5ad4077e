#pragma once

#include <functional>
#include <memory>

namespace redraft {

// Work that runs on another thread. The destructor waits for it, and its results may be used after that.
class BackgroundJob {
 public:
  using Start = std::function<std::unique_ptr<BackgroundJob>(std::function<void()> work)>;

  virtual ~BackgroundJob() = default;
  // Returns false once the destructor would not have to wait for another thread.
  [[nodiscard]] virtual bool is_running() const = 0;
};

}  // namespace redraft
