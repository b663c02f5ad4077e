#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/clients/reads/reads.h"
#include "server/replica/clients/ready_queue.h"
#include "server/replica/clients/redirects.h"
#include "server/replica/clients/refusals.h"
#include "server/replica/clients/search/searches.h"
#include "server/replica/clients/users.h"
#include "server/replica/clients/writes/forwarded_changes.h"
#include "server/replica/clients/writes/writes.h"

namespace redraft::replica {

// Chooses the path of an FT.* command. These commands have no keys, so cluster clients send them to any node and cannot
// follow a redirect. A follower therefore serves the reads itself, and forwards the writes to its leader.
class SearchDispatch : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  SearchDispatch(const ClientServices& services, ReadyQueue& ready, Redirects& redirects, Refusals& refusals,
                 ForwardedChanges& forwarded, Writes& writes, Reads& reads, Searches& searches, Users& users);

  // `shards` must outlive the clients' last request.
  void reach_other_shards(OtherShards& shards) { other_shards_ = &shards; }

  // Accepts the command and returns true, or holds the session and returns false.
  bool dispatch(Session& session, const commands::Command& command, Arguments arguments);
  // Holds the session and returns true if a search, which is about to be queued in a transaction, would have to wait
  // for an index. EXEC could only finish the build while all other clients wait.
  bool hold_queued(Session& session, Arguments arguments);

  // Returns true while the indexes have reached search-memory-max.
  [[nodiscard]] bool indexes_are_full() const { return searches_.scans().memory().is_full(); }
  // Returns true if the command must be refused for that reason. `dispatch` decides about FT.CREATE and FT.ALTER,
  // unless they are queued in a transaction.
  [[nodiscard]] bool exceeds_index_memory(const Session& session, const commands::Command& command,
                                          Arguments arguments) const;

  // Resumes the held sessions whose wait is over.
  void release();
  // Called after a change of leadership has cancelled the ReadIndex rounds.
  void rounds_cancelled();

 private:
  // A request that stays in its session's input until a ReadIndex round has passed, or until an index is complete.
  struct Held {
    std::uint64_t request = 0;
    std::uint64_t round = 0;
    std::optional<std::string> index = {};  // not set if it waits for the round
    bool resumed = false;
  };

  bool dispatch_change(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool has_passed_barrier(Session& session);
  void forward(Session& session, const commands::Command& command, Arguments arguments);
  [[nodiscard]] bool is_building(std::string_view index) const;

  ReadyQueue& ready_;
  Redirects& redirects_;
  Refusals& refusals_;
  ForwardedChanges& forwarded_;
  Writes& writes_;
  Reads& reads_;
  Searches& searches_;
  Users& users_;
  OtherShards* other_shards_ = nullptr;

  std::map<SessionId, Held> held_;
};

}  // namespace redraft::replica
