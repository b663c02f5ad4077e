#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/shared_bytes.h"
#include "raft/types.h"
#include "server/replica/apply_record.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/store.h"

namespace redraft::replica {

// The cluster's decision not to run one command of the log, because it crashes the nodes. The decision is an entry of
// its own, later in the log than the command (docs/internals/decisions/0021-poison-commands.md).
struct SkipDecision {
  CommandPlace place;
  bool by_operator = false;  // an operator decided, so a client may have received the command's reply

  // Returns the payload of the entry that holds this decision.
  [[nodiscard]] SharedBytes to_payload(const PayloadHeader& header) const;
  // Returns the decision that the entry holds, if any. Other entries are recognized cheaply, by a single byte.
  [[nodiscard]] static std::optional<SkipDecision> in_entry(const raft::Entry& entry);
  [[nodiscard]] static std::optional<SkipDecision> from_arguments(std::span<const std::string_view> arguments);
};

// Identifies a client's cross-shard request on all shards, whichever attempt runs it. For a transaction, `id` and
// `arguments` are those of a logged EXEC.
[[nodiscard]] std::uint64_t request_fingerprint(commands::CommandId id, std::span<const std::string_view> arguments);
// Identifies all imports of slots from one shard.
[[nodiscard]] std::uint64_t import_fingerprint(store::ShardId source);

// The replicated list of the most recently skipped commands. Identical commands are refused for an hour, so that a
// client's retries do not crash the cluster again. The list is stored as a setting, which puts it into snapshots.
class SkippedCommands {
 public:
  using Arguments = std::span<const std::string_view>;

  // A replicated setting that ends the refusal of all commands skipped up to this log index (CLUSTER POISON ALLOW).
  static constexpr std::string_view kAllowedThrough = "skipped-commands-allowed-through";
  static constexpr std::uint64_t kRefusedFor_ms = 3'600'000;

  struct Skipped {
    SkipDecision decision;
    commands::CommandId id = commands::CommandId::kNone;
    std::uint64_t fingerprint = 0;
    std::uint64_t decided_ms = 0;  // the clock of the decision's entry; 0 until that entry is applied

    // Returns the error that a retry gets.
    [[nodiscard]] std::string error() const;
  };

  // Reads the list from the store. Call it whenever the store or its settings were changed from outside.
  void load(const store::Store& store);
  // Adds a command that has just been skipped to the list, and saves the list in `store`.
  void add(store::Store& store, const SkipDecision& decision, const CommandHeader& header, Arguments arguments);
  // Records that the entry with the decision to skip the command at `place` was applied at `clock_ms`.
  void confirm(store::Store& store, CommandPlace place, std::uint64_t clock_ms);

  // A quick test for the hot path: false means that `refusal` finds nothing.
  [[nodiscard]] bool may_refuse(std::uint64_t clock_ms) const { return clock_ms < refuses_until_ms_; }
  // Returns the skipped command of which the given command is a retry, or null if the given command may run.
  [[nodiscard]] const Skipped* refusal(const CommandHeader& header, Arguments arguments, std::uint64_t clock_ms) const;
  // The same for a cross-shard request or an import, given its fingerprint.
  [[nodiscard]] const Skipped* refusal(std::uint64_t fingerprint, std::uint64_t clock_ms) const;
  [[nodiscard]] std::uint64_t count_refused(std::uint64_t clock_ms) const;

  [[nodiscard]] bool contains(CommandPlace place) const;
  [[nodiscard]] const std::vector<Skipped>& recent() const { return recent_; }  // in log order
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  [[nodiscard]] std::uint64_t refused_until_ms(const Skipped& skipped) const;
  void save(store::Store& store);

  std::vector<Skipped> recent_;
  std::uint64_t total_ = 0;
  std::uint64_t allowed_through_ = 0;
  std::uint64_t refuses_until_ms_ = 0;  // no command is refused after this time
};

}  // namespace redraft::replica
