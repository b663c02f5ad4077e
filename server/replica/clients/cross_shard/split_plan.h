#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command.h"
#include "server/replica/state/shards/split_replies.h"
#include "server/store/slot_table.h"

namespace redraft::replica {

// Divides a command or transaction into commands that each shard can run on its own keys, so that no stored value has
// to travel. This is possible for commands such as MSET, DEL and MGET, and for a transaction in which every other
// command has its keys on one shard. A command for all shards runs on each of them.
class SplitPlan {
 public:
  using Arguments = std::span<const std::string_view>;
  using OwnerOf = std::function<store::ShardId(std::string_view key)>;

  static constexpr store::ShardId kSeveralShards = std::numeric_limits<store::ShardId>::max();

  struct Piece {
    store::ShardId shard = store::kNoShard;
    std::vector<std::string_view> arguments;
  };
  struct Layout {
    OwnerOf owner_of;
    store::ShardId home = store::kNoShard;  // runs the commands without keys
    std::vector<store::ShardId> all = {};   // if not empty, these shards run the commands that mean all shards
    bool splits_scripts = false;            // a script with keys on one shard runs there (script_shares.h)
    bool merges_scans = false;              // SCAN runs on the shards in `all`, which have kSmallCursors

    // Returns the shard that has all keys at these positions, or kSeveralShards.
    [[nodiscard]] store::ShardId single_owner(Arguments arguments, std::span<const std::uint32_t> positions) const;
    // Returns the command once for each shard, with that shard's keys, or nothing if its arguments are unbalanced. If
    // the replies are concatenated, a piece has only adjacent keys. A piece of a pop or of JSON.MSET has one key.
    [[nodiscard]] std::vector<Piece> divide(const commands::Command& command, Arguments arguments,
                                            std::span<const std::uint32_t> positions) const;
  };

  // The functions return nothing if the request cannot be split.
  [[nodiscard]] static std::optional<SplitPlan> of_command(const commands::Command& command, Arguments arguments,
                                                           std::uint32_t db, const Layout& layout);
  [[nodiscard]] static std::optional<SplitPlan> of_transaction(std::string_view queued, std::uint32_t db,
                                                               std::uint32_t db_count, const Layout& layout);
  // Returns the plan for one command that the caller has divided.
  [[nodiscard]] static SplitPlan of_pieces(const commands::Command& command, std::span<const Piece> pieces,
                                           std::uint32_t db);

  // Returns a shard's commands, encoded as the queued commands of a logged EXEC.
  [[nodiscard]] std::string_view commands_of(store::ShardId shard) const;
  [[nodiscard]] const ReplyLayout& replies() const { return replies_; }
  // Returns true if a flush of all shards is among the commands, which drops the search indexes.
  [[nodiscard]] bool flushes_indexes() const { return flushes_indexes_; }

 private:
  struct Share {
    std::string commands;
    std::size_t count = 0;
    std::uint32_t db = 0;  // that these commands leave selected
  };

  explicit SplitPlan(std::uint32_t db) : first_db_(db), db_(db) {}
  [[nodiscard]] bool add(const commands::Command& command, Arguments arguments, const Layout& layout);
  void append(store::ShardId shard, commands::CommandId id, Arguments arguments);

  std::uint32_t first_db_;
  std::uint32_t db_;
  std::map<store::ShardId, Share> shares_;
  ReplyLayout replies_;
  bool flushes_indexes_ = false;
};

// Returns the positions of the command's keys. Shard channels do not count.
[[nodiscard]] std::vector<std::uint32_t> key_positions_of(const commands::Command& command,
                                                          SplitPlan::Arguments arguments);

}  // namespace redraft::replica
