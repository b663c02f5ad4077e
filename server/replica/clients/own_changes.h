#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/state/user_changes.h"

namespace redraft::replica {

class OtherShards;

// Brings changes of users and settings that this node makes by itself into the log, whichever node or shard leads. An
// attempt can be lost without notice, so the caller repeats it after Group::kDoubtAfter_us or in a new term.
class OwnChanges : private ClientComponent {
 public:
  // Gets the first error of the changes, or else the last reply.
  using Finish = std::function<void(std::string_view reply)>;
  enum class Sent : std::uint8_t {
    kYes,
    kNotNow,    // there is no leader that takes writes
    kTooLarge,  // for a follower to forward
  };

  explicit OwnChanges(const ClientServices& services) : ClientComponent(services) {}

  void reach_other_shards(OtherShards& shards) { other_shards_ = &shards; }

  // Calls `finish` once this node and all shards have applied the changes.
  Sent send(std::span<const UserChange> changes, Finish finish);
  // Changes only this group, even if it is a shard that cannot reach its home shard. There is no reply.
  Sent send_to_own_group(std::span<const UserChange> changes) { return log(changes, "0", 0); }
  // Reports that a change from this node has been applied.
  void applied(const Caller& origin, std::string_view reply);

  // Returns true for a reply after which the same changes may succeed.
  [[nodiscard]] static bool is_temporary(std::string_view reply);

 private:
  struct Attempt {
    std::size_t unconfirmed = 0;
    std::uint64_t sent_us = 0;
    Finish finish;
    std::string reply = {};
  };

  [[nodiscard]] Sent log(std::span<const UserChange> changes, std::string_view requester, std::uint64_t number);
  [[nodiscard]] std::uint64_t connection() const;

  OtherShards* other_shards_ = nullptr;        // set before the node starts
  std::map<std::uint64_t, Attempt> attempts_;  // by the command number of their changes
  std::uint64_t last_number_ = 0;
};

}  // namespace redraft::replica
