#pragma once

#include <utility>

namespace redraft {

// Decides what a failed `operator new` does on this thread while the object lives.
//
// By default a failed allocation throws std::bad_alloc, so that only the request that is too large fails. Code that
// changes replicated state must not see that exception: whatever catches it (Lua's pcall catches everything) would
// continue with a change half made, on this node only. In such code the process aborts instead, and rebuilds its state
// from the log when it restarts.
class OnOutOfMemory {
 public:
  enum Action : bool { kThrow = false, kAbort = true };

  explicit OnOutOfMemory(Action action) : outer_(std::exchange(action_, action)) {}
  ~OnOutOfMemory() { action_ = outer_; }
  OnOutOfMemory(const OnOutOfMemory&) = delete;
  OnOutOfMemory& operator=(const OnOutOfMemory&) = delete;

  // Sets the process's std::new_handler. Until this is called every failed allocation throws.
  static void install();
  // Returns true if this thread is aborting the process because an allocation has failed.
  [[nodiscard]] static bool is_aborting() { return is_aborting_; }

 private:
  [[noreturn]] static void handle();

  static inline thread_local Action action_ = kThrow;
  static inline thread_local bool is_aborting_ = false;
  Action outer_;
};

}  // namespace redraft
