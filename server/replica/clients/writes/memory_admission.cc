#include "server/replica/clients/writes/memory_admission.h"

#include <algorithm>

#include "server/commands/memory/memory_claims.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using commands::MemoryDemand;

MemoryAdmission::MemoryAdmission(const ClientServices& services, Refusals& refusals, Proposer& proposer)
    : host_(services.host),
      group_(services.group),
      state_(services.state),
      sessions_(services.sessions),
      refusals_(refusals),
      proposer_(proposer) {}

// As in Redis, when nothing can be evicted, refuse the commands that need memory, and a transaction that has one.
bool MemoryAdmission::out_of_memory(const Session& session, const Command& command) {
  if (!group_.limits_memory()) return false;
  const bool needs_memory =
      command.id == CommandId::kExec ? session.transaction.needs_memory : command.is(commands::kDenyOom);
  if (!needs_memory) return false;
  group_.make_room();
  return group_.lacks_memory();
}

// Returns the bytes for which a write needs space in advance. A transaction may free most of what it adds, as with
// LPUSH and LTRIM, so only the amount beyond its extra margin counts. Below level 4, a script in it would not get that
// margin at apply, and would stop halfway.
std::uint64_t MemoryAdmission::bytes_needed(const MemoryDemand& demand, bool is_transaction) const {
  const std::uint64_t bytes = demand.bytes + demand.stored_bytes;
  const bool has_margin = is_transaction && group_.supports(Feature::kNetGrowthBudget);
  return has_margin ? bytes - std::min(bytes, commands::MemoryLimit::kExtraMargin) : bytes;
}

std::string_view MemoryAdmission::size_error(const MemoryDemand& demand, std::size_t encoded_bytes,
                                             bool is_transaction) const {
  const commands::MemoryLimit& limit = group_.memory_limit();
  if (bytes_needed(demand, is_transaction) > limit.with_margin()) return commands::kOverBudget;
  // A large request is in memory several times over on its way through the log, whether or not it stores anything.
  if (encoded_bytes > limit.transient_max()) {
    return "OOM the request is larger than both 64 MB and half of 'maxmemory'.";
  }
  return {};
}

Group::Admission MemoryAdmission::admit(Session& session, const Command& command, Arguments arguments,
                                        const MemoryDemand& demand) {
  const bool is_transaction = command.id == CommandId::kExec;
  if (const std::string_view error = size_error(demand, encoded_size({}, arguments), is_transaction); !error.empty()) {
    refusals_.refuse(session, &command, error);
    return Group::Admission::kRefuse;
  }
  if (!demand.any()) return Group::Admission::kPropose;
  Group::Admission admission = Group::Admission::kWait;
  const bool is_first = !waiting_.empty() && waiting_.front() == session.id();
  if (waiting_.empty() || is_first) {
    const std::uint64_t unproposed = proposer_.unproposed_bytes();
    if (group_.has_memory_for(demand, unproposed)) return Group::Admission::kPropose;
    const std::uint64_t freed = commands::overwritten_bytes(*state_.store(), session.db, command, arguments);
    const std::uint64_t added = bytes_needed(demand, is_transaction);
    admission = group_.admit(added - std::min(added, freed), unproposed);
  }
  if (admission == Group::Admission::kRefuse) refusals_.refuse(session, &command, commands::kOverBudget);
  if (admission == Group::Admission::kWait) {
    session.hold(Hold::kMemory);
    if (!is_first) waiting_.push_back(session.id());
  }
  return admission;
}

}  // namespace redraft::replica
