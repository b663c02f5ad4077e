#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>
#include <utility>

#include "server/replica/clients/client_services.h"
#include "server/replica/group/pieces.h"

namespace redraft::replica {

// Proposes clients' commands to the Raft log, and records in each session which batch holds its pending writes. A
// command that is larger than an entry is proposed in fragments as backpressure allows (Hold::kFragments). This class
// makes no admission checks; `Writes` makes them.
class Proposer : private ClientComponent {
 public:
  using Arguments = std::span<const std::string_view>;

  // A command whose last fragment is not proposed yet.
  struct Fragmented {
    SessionId session;
    Pieces pieces;
    commands::MemoryDemand demand = {};
  };

  explicit Proposer(const ClientServices& services);

  // Proposes a write of any encoded `size`, and makes it the session's newest pending request.
  void log_for(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments,
               std::size_t size) {
    Pipeline::fits(size) ? add_write(session, pending, header, arguments, size)
                         : add_large_write(session, pending, header, arguments);
  }
  // Proposes an internal command on behalf of a client, such as a CONFIG SET of cluster-wide settings or the last step
  // of MIGRATE. It becomes the session's newest pending request.
  void propose_for(Session& session, commands::CommandId id, const commands::Command& command, Arguments arguments);
  // Proposes the session's only pending request again: a command that was blocked in an earlier term and has to block
  // again in the new one.
  void log_again(Session& session, const CommandHeader& header, Arguments arguments);
  // Proposes a command that fits into one entry, and returns the number of its batch. The reply goes to the session
  // `writer`, unless that is null. The caller must update the session's pending requests.
  std::uint64_t log(const CommandHeader& header, Arguments arguments, Session* writer);
  // Reserves memory for the session's most recently logged write.
  void reserve_memory(const Session& session, const commands::MemoryDemand& demand);

  // Proposes further fragments, as far as backpressure allows. Call it in each event loop iteration.
  void propose_fragments();
  // Returns the memory demand of the commands whose last fragment is not proposed yet.
  [[nodiscard]] std::uint64_t unproposed_bytes() const;
  // Returns true if a command of the connection with that id in the log still has fragments to propose.
  [[nodiscard]] bool is_fragmenting(std::uint64_t connection) const;
  // Stops proposing fragments, and returns the commands that were incomplete.
  [[nodiscard]] std::deque<Fragmented> abandon_fragments() { return std::exchange(fragmenting_, {}); }

 private:
  // The session's pending requests and the open batch must always agree, so this function is noexcept.
  void add_write(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments,
                 std::size_t size) noexcept {
    Pending& added = session.pending.push_back(pending);
    ++session.writes.pending;
    added.batch = session.writes.last_batch = group_.log_write(session.id(), header, arguments, size);
  }
  void add_large_write(Session& session, const Pending& pending, const CommandHeader& header, Arguments arguments);
  void send_in_fragments(Session& session, Pieces pieces);

  std::deque<Fragmented> fragmenting_;  // the commands that still have fragments to propose, oldest first
};

}  // namespace redraft::replica
