#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::replica {

class Group;

// What a blocking command would do if it ran on one of its keys now. The key's owner finds that out for the shard on
// which the client waits, so that no value has to travel.
struct KeyReadiness {
  // The numbers are part of the peer protocol.
  enum class State : std::uint8_t {
    kBlocks,
    kReady,
    kWrongType,  // an error for a new request, but no reason to unblock a client
    kFails,      // an error in either case
  };

  State state = State::kBlocks;
  bool locked = false;
  bool foreign = false;      // this shard does not serve the key
  std::string last_id = {};  // for XREAD with "$": the id that it stands for

  [[nodiscard]] bool unblocks() const { return state == State::kReady || state == State::kFails; }
};

// Inspects the applied state for each of `probes`, which are blocking commands that wait for their first key.
[[nodiscard]] std::vector<KeyReadiness> probe_keys(Group& group, std::string_view probes);

[[nodiscard]] std::string encode_readiness(const std::vector<KeyReadiness>& keys);
// Returns an empty vector if the bytes are malformed.
[[nodiscard]] std::vector<KeyReadiness> decode_readiness(std::string_view bytes);

}  // namespace redraft::replica
