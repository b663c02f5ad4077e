#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/process_view.h"

namespace redraft::replica::local {

// Finds the most expensive keys in bounded memory. A new key replaces the cheapest one and inherits its cost (Metwally,
// Agrawal and El Abbadi, "Efficient Computation of Frequent and Top-k Elements in Data Streams", ICDT 2005). The cost
// reported for a key is a lower bound.
class TopKeys {
 public:
  using Key = std::pair<std::string_view, std::uint64_t>;
  TopKeys() = default;
  TopKeys(const TopKeys&) = delete;
  TopKeys& operator=(const TopKeys&) = delete;

  void add(std::string_view key, std::uint64_t cost);
  [[nodiscard]] std::vector<Key> first(std::size_t count) const;

 private:
  struct Counter {
    std::uint64_t cost = 0;
    std::uint64_t inherited = 0;
  };
  std::map<std::string, Counter, std::less<>> counters_;
  std::set<std::pair<std::uint64_t, std::string_view>> by_cost_;
};

struct HotKeysWanted {
  bool cpu = false;
  bool net = false;
  std::size_t count = 10;
  std::uint64_t duration_ms = 0;     // 0 means until STOP
  std::uint64_t ratio = 1;           // one in this many commands is sampled
  std::vector<std::uint32_t> slots;  // sorted; empty means all slots
};
// Totals of one HOTKEYS metric. `all` covers every command, `selected` the commands with a key in the selected slots,
// and `sampled` the selected commands that were sampled.
struct HotKeysTotals {
  std::uint64_t all = 0;
  std::uint64_t selected = 0;
  std::uint64_t sampled = 0;
};
struct HotKeysProfile {
  HotKeysWanted wanted;
  std::uint64_t begin_ms = 0;
  std::uint64_t end_ms = ~std::uint64_t{0};
  HotKeysTotals cpu_ns;
  HotKeysTotals net_bytes;
  TopKeys by_cpu;
  TopKeys by_net;
  std::uint64_t seen = 0;
  // The CPU time of the process, when the tracking began and when it was last seen active.
  struct ProcessTime {
    std::uint64_t user_us = 0;
    std::uint64_t system_us = 0;
  };
  std::optional<ProcessTime> first_process_time;
  ProcessTime last_process_time;
};

// The data that HOTKEYS shows for this node (redis.io/commands/hotkeys). It is collected from START to STOP, and kept
// until RESET or the next START.
class HotKeys {
 public:
  using Wanted = HotKeysWanted;

  void start(Wanted wanted, std::uint64_t wall_ms);
  void stop(std::uint64_t wall_ms) { profile_->end_ms = wall_ms; }
  void reset() { profile_.reset(); }
  [[nodiscard]] bool active(std::uint64_t wall_ms) const { return profile_ && wall_ms < profile_->end_ms; }
  [[nodiscard]] const std::optional<HotKeysProfile>& profile() const { return profile_; }

  // Called for each command that a client of this node has run.
  void ran(const commands::Command& command, std::span<const std::string_view> arguments, std::uint64_t taken_ns,
           std::uint64_t bytes, std::uint64_t wall_ms) {
    if (!active(wall_ms)) return;
    profile_->cpu_ns.all += taken_ns;
    profile_->net_bytes.all += bytes;
    add(command, arguments, taken_ns, bytes);
  }
  // Charges a command to its keys. Call this directly for a command inside a transaction, whose EXEC is part of the
  // totals. The tracking must be active, also for `note_process`.
  void add(const commands::Command& command, std::span<const std::string_view> arguments, std::uint64_t taken_ns,
           std::uint64_t bytes);
  void note_process(const ProcessView& process);

 private:
  std::optional<HotKeysProfile> profile_;
};

}  // namespace redraft::replica::local
