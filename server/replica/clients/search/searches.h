#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/search/search_cursors.h"
#include "server/replica/group/search_scans.h"
#include "server/replica/shards/services/shard_scans.h"

namespace redraft::replica {

// Returns true for the reads that `Searches` answers. A session counts them in WriteProgress::undecided, so that its
// later writes are not proposed before they are answered.
[[nodiscard]] inline bool runs_as_search(const commands::Command& command) {
  return (command.categories & commands::kSearchCategory) != 0 &&
         (commands::scans_index(command.id) || command.id == commands::CommandId::kFtCursorRead ||
          command.id == commands::CommandId::kFtCursorDel);
}

// Runs the searches of this node's clients, once their read barrier has passed. A search that does not end within its
// first slice stays at the front of its session, marked as blocked, while other sessions are served.
class Searches : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  explicit Searches(const ClientServices& services);

  [[nodiscard]] SearchScans& scans() { return scans_; }
  [[nodiscard]] search::Indexes& indexes() { return scans_.indexes(); }
  [[nodiscard]] const SearchCursors& cursors() const { return cursors_; }

  // Runs the session's oldest pending request, and writes its reply. Returns false if the request has to wait. It is
  // then run again when its outcome is known. `forget` must follow the reply.
  [[nodiscard]] bool run(Session& session, Pending& head, Arguments arguments);
  [[nodiscard]] bool has_begun(SessionId session) const { return running_.contains(session); }
  // Ends the session's search, if it has one.
  void forget(SessionId session);

  // With several shards, a search gathers their partial results through `calls`, which must outlive this object's use.
  void reach_other_shards(ShardCalls& calls) { calls_ = &calls; }
  // Continues the searches that wait for other shards. `next_step_us` returns when it has work, or UINT64_MAX.
  void gather();
  [[nodiscard]] std::uint64_t next_step_us() const;

  // Does one slice of work, and calls `resume` for the sessions whose search can be run again.
  void turn(const std::function<void(Session&)>& resume);
  [[nodiscard]] bool work_is_left() const { return !ended_.empty() || scans_.work_is_left(); }

 private:
  struct Running {
    commands::PreparedSearch search;
    PoisonReads::SlicedRead read;
    SearchScans::Id job = 0;
    bool is_sole = false;  // only this shard is searched
    std::unique_ptr<ShardScans> gathering;
    std::uint64_t definition = 0;  // the digest of the definition with which a gathered search was parsed
    bool waits = false;            // the session's request is marked as blocked
    std::uint64_t until_us = 0;    // 0 if the search has no timeout
    std::uint64_t work_ns = 0;
    std::optional<Result<std::unique_ptr<search::Merge>>> outcome;
  };

  [[nodiscard]] bool answer(Session& session, Pending& head, Arguments arguments, const PoisonReads::SlicedRead& read,
                            std::uint64_t& work_ns);
  [[nodiscard]] Status begin(const Session& session, const PoisonReads::SlicedRead& read, Arguments command);
  [[nodiscard]] SearchScans::Merged receiver(SessionId session);
  void gather(SessionId session, Running& running);
  void stop_work(Running& running);
  void time_out();

  SearchScans scans_;
  SearchCursors cursors_{group_, scans_.indexes(), now_};
  ShardCalls* calls_ = nullptr;
  std::uint64_t last_gathered_ = 0;
  ShardScans::Stamps stamps_;

  std::map<SessionId, Running> running_;
  std::vector<SessionId> ended_;  // the sessions whose search has got its outcome since the last `turn`
};

}  // namespace redraft::replica
