#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::replica {

// Counters of one node since its start or CONFIG RESETSTAT: what INFO shows. Node-local, never looked at by apply.
struct Statistics {
  // When CONFIG SET has last changed cluster-secret and proxy-secret, by the monotonic clock.
  std::map<std::string, std::uint64_t, std::less<>> secret_set_ms;

  // A count and its rate over the last sixteen samples of 100 ms, as Redis's instantaneous metrics.
  struct Rate {
    std::uint64_t total = 0;
    std::uint64_t last_total = 0;
    std::array<std::uint64_t, 16> per_second{};
    std::size_t next = 0;
    void sample(std::uint64_t elapsed_us) {
      per_second[next] = elapsed_us == 0 ? 0 : (total - last_total) * 1000000 / elapsed_us;
      last_total = total;
      next = (next + 1) % per_second.size();
    }
    [[nodiscard]] std::uint64_t now() const {
      std::uint64_t sum = 0;
      for (const std::uint64_t value : per_second) sum += value;
      return sum / per_second.size();
    }
  };
  struct PerCommand {
    std::uint64_t calls = 0;
    std::uint64_t nanoseconds = 0;
    std::uint64_t microseconds = 0;  // the same, as shown
    std::uint64_t rejected = 0;
    std::uint64_t failed = 0;
  };

  std::uint64_t connections_received = 0;
  std::uint64_t connections_rejected = 0;
  Rate commands;  // processed for clients of this node
  Rate bytes_in;
  Rate bytes_out;
  Rate batches;  // entries with commands, proposed here
  Rate batched_commands;
  Rate read_rounds;
  Rate syncs;
  Rate turns;  // of the loop
  Rate turns_us;
  std::uint64_t marked_reads = 0;     // reads that a mark has confirmed before their ReadIndex round
  std::uint64_t proxy_deferrals = 0;  // how often a proxy was told to send requests again
  std::uint64_t lost_writes = 0;      // proposed here, and then refused or in doubt
  std::uint64_t leader_changes = 0;   // elections that this node has seen the end of
  std::uint64_t expired_keys = 0;
  std::uint64_t expired_fields = 0;
  std::uint64_t expired_keys_active = 0;  // the part of expired_keys that no command has met first
  std::uint64_t expired_fields_active = 0;
  std::uint64_t expire_cycle_ns = 0;       // total time in active expiry
  bool info_has_shown_field_ttls = false;  // INFO keyspace then keeps its counts of such hashes, even at 0
  std::uint64_t pipelines = 0;             // reads from clients that brought at least one command
  std::uint64_t turns_with_pipelines = 0;
  std::uint64_t turn_after_pipeline = 0;  // one more than turns.total at the last pipeline
  std::uint64_t keyspace_hits = 0;
  std::uint64_t keyspace_misses = 0;
  std::uint64_t evicted_keys = 0;
  std::uint64_t evicted_scripts = 0;
  std::uint64_t lazyfreed_objects = 0;
  std::uint64_t error_replies = 0;
  std::uint64_t changes_since_save = 0;
  std::uint64_t last_save_s = 0;  // Unix time
  bool last_save_ok = true;       // of the RDB file
  bool last_snapshot_ok = true;
  bool save_in_progress = false;
  bool save_has_clients = false;  // the save in progress is for SAVE, and not in the background
  bool save_scheduled = false;    // RdbSaver starts a save as soon as none is in progress
  bool save_cancelled = false;    // BGSAVE CANCEL: RdbSaver ends the save in progress
  std::uint64_t saves = 0;
  std::uint64_t consecutive_save_failures = 0;
  std::uint64_t peak_memory = 0;
  std::uint64_t peak_memory_s = 0;  // Unix time
  std::uint64_t input_limit_disconnections = 0;
  std::uint64_t output_limit_disconnections = 0;
  std::uint64_t evicted_clients = 0;
  std::vector<PerCommand> per_command;          // by command id
  std::map<std::string, std::uint64_t> errors;  // by first word: ERR, WRONGTYPE...

  void count_pipeline() {
    ++pipelines;
    if (turn_after_pipeline != turns.total + 1) ++turns_with_pipelines;
    turn_after_pipeline = turns.total + 1;
  }
  static constexpr std::size_t kErrorCodesMax = 128;
  void count_error(std::string_view word) {
    ++error_replies;
    // Some errors begin with the name of an index instead of a code.
    const std::string code(word.ends_with(':') ? "ERR" : word);
    // Scripts can make up codes without end. The rarest one then makes room, so that a new code is always counted.
    if (errors.size() >= kErrorCodesMax && !errors.contains(code)) {
      errors.erase(std::ranges::min_element(errors, {}, [](const auto& error) { return error.second; }));
    }
    ++errors[code];
  }
};

}  // namespace redraft::replica
