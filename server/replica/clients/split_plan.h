#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/store/slot_table.h"

namespace redraft::replica {

// Divides a command or transaction into commands that each shard can run on its own keys, so that no stored value has
// to travel, and joins their replies. This is possible for MSET, DEL and UNLINK, and for a transaction in which every
// other command has its keys on one shard. A command for all shards runs on each of them.
class SplitPlan {
 public:
  using Arguments = std::span<const std::string_view>;
  using OwnerOf = std::function<store::ShardId(std::string_view key)>;

  struct Layout {
    OwnerOf owner_of;
    store::ShardId home = store::kNoShard;  // runs the commands without keys
    std::vector<store::ShardId> all = {};   // if not empty, these shards run the commands that mean all shards
  };
  struct Piece {
    store::ShardId shard = store::kNoShard;
    std::vector<std::string_view> arguments;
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
  // Writes the reply, given the array of replies from each shard. Returns false, and writes nothing, if one is missing.
  [[nodiscard]] bool join(const std::map<store::ShardId, std::string_view>& replies, std::uint64_t random,
                          resp::Writer& reply) const;

 private:
  struct Share {
    std::string commands;
    std::size_t count = 0;
    std::uint32_t db = 0;  // that these commands leave selected
  };
  // Where the reply of one of the client's commands comes from: shards, and positions in their replies.
  struct Source {
    const commands::Command* command = nullptr;
    std::vector<std::pair<store::ShardId, std::size_t>> places = {};
  };

  explicit SplitPlan(std::uint32_t db) : first_db_(db), db_(db) {}
  [[nodiscard]] bool add(const commands::Command& command, Arguments arguments, const Layout& layout);
  void append(store::ShardId shard, commands::CommandId id, Arguments arguments);

  std::uint32_t first_db_;
  std::uint32_t db_;
  bool is_transaction_ = false;
  std::map<store::ShardId, Share> shares_;
  std::vector<Source> sources_;
};

}  // namespace redraft::replica
