#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

namespace redraft::search {

// Records which value this node is indexing, and the values in which earlier processes died. It is part of the apply
// record (server/replica/apply_record.h), so it outlives the process and must stay trivially copyable.
//
// Indexes are rebuilt at every start. Without this record, a value that crashes the indexer would crash every node
// forever. Each such value costs two crashes, so after a few crashes in total the node stops indexing altogether.
class IndexingRecord {
 public:
  // Identifies one value of one key. It is never 0.
  using Fingerprint = std::uint64_t;

  // Counts a crash if the previous process died while indexing, and returns whether it did. After a clean shutdown,
  // each poison value gets one more try, and a node that had suspended all indexes builds them again.
  bool begin_process(bool stopped_cleanly) {
    if (stopped_cleanly && suspends_all()) forget_all();
    if (stopped_cleanly) {
      for (Crash& crash : crashes_) crash.count = std::min(crash.count, kCrashesMax - 1);
    }
    previous_crashed_ = running_ != 0;
    if (previous_crashed_) count_crash(running_);
    running_ = 0;
    return previous_crashed_;
  }
  [[nodiscard]] bool previous_crashed() const { return previous_crashed_; }

  void begin_value(Fingerprint value) { set_running(value); }
  void end_value() { set_running(0); }
  [[nodiscard]] bool running() const { return running_ != 0; }

  // Returns true if the node must not index the value.
  [[nodiscard]] bool is_poison(Fingerprint value) const {
    return has_crashes_ && std::ranges::any_of(crashes_, [value](const Crash& crash) {
             return crash.value == value && crash.count >= kCrashesMax;
           });
  }

  // Returns true if the node must not index anything.
  [[nodiscard]] bool suspends_all() const {
    std::uint64_t total = 0;
    for (const Crash& crash : crashes_) total += crash.count;
    return total >= kTotalCrashesMax;
  }
  [[nodiscard]] bool has_crashes() const { return has_crashes_; }
  void forget_all() {
    crashes_ = {};
    has_crashes_ = false;
  }

  // Call this once the node has indexed all that it had when it last died. A value that was then not at fault, as after
  // a kill -9, is forgotten.
  void forget_single_crashes() {
    if (!has_crashes_ || suspends_all()) return;
    for (Crash& crash : crashes_) {
      if (crash.count < kCrashesMax) crash = {};
    }
    has_crashes_ = std::ranges::any_of(crashes_, [](const Crash& crash) { return crash.count != 0; });
  }

 private:
  static constexpr std::uint64_t kCrashesMax = 2;
  static constexpr std::uint64_t kTotalCrashesMax = 6;
  struct Crash {
    Fingerprint value = 0;
    std::uint64_t count = 0;
  };

  // The list has room for another value, because nothing is indexed once it holds kTotalCrashesMax crashes.
  void count_crash(Fingerprint value) {
    auto found = std::ranges::find(crashes_, value, &Crash::value);
    if (found == crashes_.end()) found = std::ranges::min_element(crashes_, {}, &Crash::count);
    *found = {value, found->count + 1};
    has_crashes_ = true;
  }
  // The fences keep the compiler from moving the write across the indexing.
  void set_running(Fingerprint value) {
    std::atomic_signal_fence(std::memory_order_seq_cst);
    running_ = value;
    std::atomic_signal_fence(std::memory_order_seq_cst);
  }

  Fingerprint running_ = 0;
  std::array<Crash, kTotalCrashesMax> crashes_{};
  bool has_crashes_ = false;
  bool previous_crashed_ = false;
};

}  // namespace redraft::search
