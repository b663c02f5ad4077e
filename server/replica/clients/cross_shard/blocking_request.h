#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/clients/cross_shard/split_plan.h"
#include "server/replica/shards/commit/attempts.h"
#include "server/replica/shards/commit/key_readiness.h"

namespace redraft::replica {

// A blocking command with keys on several shards, seen as one command for each key that it waits for. It runs only on
// the keys that are ready, so a queue's elements do not have to travel.
class BlockingRequest {
 public:
  using Arguments = std::span<const std::string_view>;

  // Returns true for a command that waits if it finds nothing.
  [[nodiscard]] static bool may_block(const commands::Command& command, Arguments arguments);

  BlockingRequest(const commands::Command& command, Arguments arguments, std::uint32_t db);

  // Checks the syntax, and returns the timeout in milliseconds, or nothing after writing the error. `context` is that
  // of a read.
  [[nodiscard]] std::optional<std::uint64_t> validate(commands::Context& context) const;

  [[nodiscard]] const commands::Command& command() const { return *command_; }
  // Returns the arguments, in which each "$" is replaced once a shard has said what it stands for.
  [[nodiscard]] std::vector<std::string_view> arguments() const { return {words_.begin(), words_.end()}; }
  // Returns true for BLMOVE and BRPOPLPUSH, which also write a key that they do not wait for.
  [[nodiscard]] bool moves() const;
  // Returns a name that all requests have in common which compete for the same elements, or an empty string.
  [[nodiscard]] std::string line() const;

  // Returns the probes for each shard that serves one of the keys. Keys without a known owner are listed for kNoShard.
  [[nodiscard]] std::map<ShardId, std::string> probes(const store::ShardState& shards);
  // Takes the answers to the last probes. A key whose answer is missing counts as blocking.
  void take_answers(const Attempts::Attempt& attempt);
  [[nodiscard]] const std::vector<KeyReadiness>& readiness() const { return readiness_; }
  // Returns the commands that serve the request, given the last answers, or nothing if it blocks.
  [[nodiscard]] std::optional<SplitPlan> plan(bool has_blocked) const;

 private:
  [[nodiscard]] bool reads_streams() const { return (command_->categories & commands::kStream) != 0; }
  [[nodiscard]] std::size_t key_count() const { return moves() ? 1 : positions_.size(); }
  [[nodiscard]] std::size_t id_position(std::size_t key) const { return positions_[key] + positions_.size(); }
  [[nodiscard]] std::vector<std::string_view> command_for(Arguments words, std::size_t key) const;

  const commands::Command* command_;
  std::vector<std::string> words_;
  std::uint32_t db_;
  std::vector<std::uint32_t> positions_;  // of the keys, which are adjacent
  std::vector<ShardId> owners_;           // by key, as of the last probes
  std::vector<KeyReadiness> readiness_;   // by key
};

}  // namespace redraft::replica
