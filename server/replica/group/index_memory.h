#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/group/group.h"
#include "server/search/indexes.h"

namespace redraft::replica {

// Enforces search-memory-max by this node's own measure of its indexes, and warns of their size in the server log. A
// write is only ever refused before it is proposed, so nothing at apply depends on the measure.
class IndexMemory {
 public:
  using Arguments = std::span<const std::string_view>;

  static constexpr std::string_view kError =
      "OOM command not allowed when the memory of search indexes > 'search-memory-max'.";

  // All arguments must outlive this object.
  IndexMemory(Host& host, Group& group, const search::Indexes& indexes, const Time& now)
      : host_(host), group_(group), indexes_(indexes), now_(now) {}

  // Call this after entries were applied or indexes were built.
  void measure();
  // Returns the value of search-memory-max.
  [[nodiscard]] std::uint64_t limit() const;
  [[nodiscard]] bool is_full() const { return is_full_; }
  // Returns true if the indexes are full, this node leads, and the command may add to an index of its shard.
  [[nodiscard]] bool refuses(std::uint32_t db, const commands::Command& command, Arguments arguments) const;
  // The same for a write of which only a key is known. A key that exists is assumed to keep its type.
  [[nodiscard]] bool refuses_key(std::uint32_t db, std::string_view key) const;

 private:
  enum Warning : std::uint8_t { kFull, kUncounted, kNearlyAbandoned, kAbandoned, kOvercommitted, kWarnings };

  [[nodiscard]] bool is_indexed(std::uint32_t db, std::string_view key, std::optional<store::Type> type) const;
  void check_sizes();
  void warn(Warning warning, const std::string& line);

  Host& host_;
  Group& group_;
  const search::Indexes& indexes_;
  const Time& now_;
  bool is_full_ = false;
  std::uint64_t next_check_us_ = 0;
  std::array<std::uint64_t, kWarnings> silent_until_us_{};
};

}  // namespace redraft::replica
