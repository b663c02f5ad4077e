#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/codec.h"

namespace redraft::replica {

class Group;

// The result of checking whether a blocking command could run on one of its keys now. The shard that owns the key
// does the check and sends this result to the client's shard, so the key's value is not transferred.
struct KeyReadiness {
  // The numbers are part of the peer protocol.
  enum class State : std::uint8_t {
    kBlocks,
    kReady,
    kWrongType,  // an error for a new request, but no reason to unblock a client
    kFails,      // an error in either case
  };

  State state = State::kBlocks;
  bool locked = false;    // in a poll also: the key has changed since the state that the poll names
  bool foreign = false;   // this shard does not serve the key
  std::string text = {};  // for XREAD with "$": the id that it stands for; for JSON.MSET: its error reply

  [[nodiscard]] bool unblocks() const { return state == State::kReady || state == State::kFails; }
  void fields(auto& codec) { codec(store::at_most(state, State::kFails), locked, foreign, text); }
};

// Inspects the applied state for each of `probes`, which are blocking commands that wait for their first key, or
// a JSON.MSET of one key. With `since`, a key that has changed after that log index counts as locked.
[[nodiscard]] std::vector<KeyReadiness> probe_keys(Group& group, std::string_view probes,
                                                   std::optional<std::uint64_t> since = std::nullopt);

[[nodiscard]] std::string encode_readiness(const std::vector<KeyReadiness>& keys);
// Returns an empty vector if the bytes are malformed.
[[nodiscard]] std::vector<KeyReadiness> decode_readiness(std::string_view bytes);

}  // namespace redraft::replica
