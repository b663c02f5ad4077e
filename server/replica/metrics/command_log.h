#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::replica::local {

// One of the logs that COMMANDLOG shows (valkey.io/commands/commandlog-get); the first kind is SLOWLOG. The newest
// entries come first. The log is node-local, and the caller measures only execution time (redis-semantics, "Node-local
// behaviour").
class CommandLog {
 public:
  enum class Kind : std::uint8_t { kSlow, kLargeRequest, kLargeReply };
  static constexpr std::array<std::string_view, 3> kKinds{"slow", "large-request", "large-reply"};

  struct Entry {
    std::uint64_t id = 0;
    std::uint64_t time_s = 0;            // Unix time
    std::uint64_t cost = 0;              // microseconds in the slow log, bytes in the other two logs
    std::vector<std::string> arguments;  // truncated as in Redis, to 32 arguments of at most 128 bytes
    std::string peer;
    std::string client_name;
  };

  [[nodiscard]] static std::vector<std::string> shorten(std::span<const std::string_view> arguments);
  // Adds an entry. The caller has already shortened the arguments and compared the cost with the threshold.
  void add(std::uint64_t time_s, std::uint64_t cost, std::vector<std::string> arguments, std::string_view peer,
           std::string_view client_name, std::uint64_t length_max);
  [[nodiscard]] const std::deque<Entry>& entries() const { return entries_; }
  void clear() { entries_.clear(); }

 private:
  std::deque<Entry> entries_;
  std::uint64_t next_id_ = 0;
};

}  // namespace redraft::replica::local
