#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/feature_level.h"
#include "server/store/idempotency_table.h"
#include "server/store/session_table.h"
#include "server/store/shard_state.h"

namespace redraft::replica {

// How the replies of several shards become the one reply that a client gets.

struct ShardReply {
  std::string_view text;
  std::uint64_t weight = 1;  // for RANDOMKEY: the number of the shard's keys
};

// Writes the reply of a command that ran on several shards, on each with its own keys. If any shard has an error, that
// is the reply. `random` chooses among the replies of RANDOMKEY.
void merge_replies(const commands::Command& command, std::span<const ShardReply> replies, std::uint64_t random,
                   resp::Writer& reply);

// The array of replies of each shard's part of a split request.
using PartReplies = std::map<store::ShardId, std::string_view>;

// Leaves out the replies if they are too large to be stored for CLIENT ONCE, unless they are `for_session`.
[[nodiscard]] std::string encode_part_replies(const PartReplies& replies, bool for_session = false);

// Tells where the replies of a split request's commands are among those of its parts.
struct ReplyLayout {
  struct Source {
    commands::CommandId command = commands::CommandId::kNone;
    std::vector<std::pair<store::ShardId, std::size_t>> places = {};  // shards, and positions in their replies

    void fields(auto& codec) { codec(store::at_most(command, commands::CommandId{commands::kCommandIdsEnd}), places); }
    [[nodiscard]] bool well_formed() const { return commands::find_command(command) != nullptr && !places.empty(); }
  };

  bool is_transaction = false;
  std::vector<Source> sources;  // one for each command of the client

  // Returns true if the request's reply needs that of a shard other than `coordinator`.
  [[nodiscard]] bool needs_others(store::ShardId coordinator) const;
  // Writes the request's reply. Returns false, and writes nothing, if a part's reply is missing. `level` is that of the
  // entry, if the reply is stored.
  [[nodiscard]] bool join(const PartReplies& replies, std::uint64_t random, resp::Writer& reply,
                          std::uint8_t level = commands::kNewestLevel) const;
  void fields(auto& codec) { codec(is_transaction, store::until_end(sources)); }
};

// A split request that has committed, and has a CLIENT ONCE id or belongs to a proxy's session. Its reply can be stored
// only when all shards have run their parts, so this record is kept with the decision until then.
struct UnjoinedReply {
  // The places other than this shard's CLIENT ONCE table at which the reply is stored.
  struct Keepers {
    // Another shard that keeps the id. It runs its part last, and gets the replies of the others.
    store::ShardId id_shard = store::kNoShard;
    store::SessionTable::Request request = {};  // its term is 0 without a session

    friend bool operator==(const Keepers&, const Keepers&) = default;
    void fields(auto& codec) { codec(id_shard, store::if_set(request)); }
  };

  store::IdempotencyTable::Id id;  // all zero if the request has none
  bool resp3 = false;
  std::string_view layout;       // an encoded ReplyLayout; empty if `own_replies` is the whole reply already
  std::string_view own_replies;  // encoded PartReplies
  Keepers keepers = {};

  void fields(auto& codec) { codec(id.made_ms, id.hash, resp3, layout, own_replies, store::if_set(keepers)); }
  [[nodiscard]] bool is_for_session() const { return keepers.request.session.term != 0; }
  // Returns the reply, given the encoded PartReplies of the other shards. It is empty if a part's reply is missing.
  [[nodiscard]] std::string join(std::string_view other_replies, std::uint64_t random, std::uint8_t level) const;
};

// Returns the CLIENT ONCE id of the decision's command, if it has one and its reply is still unjoined.
[[nodiscard]] std::optional<store::IdempotencyTable::Id> id_awaiting_reply(const store::Decision& decision);
// Returns true if the command with this id has committed on this shard, and its reply is still unjoined.
[[nodiscard]] bool awaits_parts(const store::ShardState& shards, const store::IdempotencyTable::Id& id);

}  // namespace redraft::replica
