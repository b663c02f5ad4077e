#include "server/replica/clients/writes/memory_admission.h"

#include <algorithm>

#include "server/commands/memory/memory_claims.h"
#include "server/commands/scripts.h"
#include "server/replica/clients/writes/request_encoding.h"
#include "server/replica/state/reply_estimate.h"

namespace redraft::replica {

using commands::Command;
using commands::CommandId;
using commands::MemoryDemand;

MemoryAdmission::MemoryAdmission(const ClientServices& services, Refusals& refusals, Proposer& proposer,
                                 ClientBudget& budget)
    : ClientComponent(services),
      refusals_(refusals),
      proposer_(proposer),
      budget_(budget),
      waiting_(host_, sessions_, client_waits::kDataMemory) {}

// As in Redis, when nothing can be evicted, refuse the commands that need memory, and a transaction that has one.
bool MemoryAdmission::out_of_memory(const Session& session, const Command& command) {
  if (!group_.limits_memory()) return false;
  const bool needs_memory =
      command.id == CommandId::kExec ? session.transaction.needs_memory : command.is(commands::kDenyOom);
  if (!needs_memory) {
    // Redis allows these when memory is full, but enough of them would fill a machine.
    const bool may_grow = command.growth == commands::Growth::kUnchecked ||
                          command.effect == commands::Effect::kExpiry || command.effect == commands::Effect::kFields ||
                          command.id == CommandId::kScriptLoad;
    const MachineMemory& machine = group_.machine_memory();
    return may_grow && machine.budget() < machine.process().reserve_bytes() / 4 && group_.exceeds_data_limit();
  }
  group_.make_room();
  return group_.lacks_memory();
}

// Returns the bytes for which a write needs space in advance. A transaction may free most of what it adds, as with
// LPUSH and LTRIM, so only the amount beyond its extra margin counts.
std::uint64_t MemoryAdmission::bytes_needed(const MemoryDemand& demand, bool is_transaction) const {
  const std::uint64_t bytes = demand.bytes + demand.stored_bytes;
  const bool has_margin = is_transaction && !group_.exceeds_data_limit(bytes);
  return has_margin ? bytes - std::min(bytes, commands::MemoryLimit::kExtraMargin) : bytes;
}

std::string_view MemoryAdmission::size_error(const MemoryDemand& demand, std::size_t encoded_bytes,
                                             bool is_transaction) const {
  const commands::MemoryLimit& limit = group_.memory_limit();
  if (encoded_bytes > budget_.request_bytes_max()) return ClientBudget::kRequestError;
  if (limit.bytes == 0) return {};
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
  const bool is_first = retried_.session == session.id();
  if (waiting_.empty() || is_first) {
    const std::uint64_t unproposed = proposer_.unproposed_bytes();
    if (group_.has_memory_for(demand, unproposed)) return Group::Admission::kPropose;
    const std::uint64_t freed = commands::overwritten_bytes(*state_.store(), session.db, command, arguments);
    const std::uint64_t added = bytes_needed(demand, is_transaction);
    admission = group_.admit(added - std::min(added, freed), unproposed);
    if (admission == Group::Admission::kWait && budget_.stays_exhausted() &&
        added > group_.machine_memory().free_with_quarters(1)) {
      refusals_.refuse(session, &command, ClientBudget::kRequestError);
      return Group::Admission::kRefuse;
    }
  }
  if (admission == Group::Admission::kRefuse)
    refusals_.refuse(session, &command,
                     group_.exceeds_data_limit(bytes_needed(demand, is_transaction)) ? commands::kOverDataMax
                                                                                     : commands::kOverBudget);
  if (admission == Group::Admission::kWait) {
    const bool keeps_place = is_first && retried_.number == session.command_number;
    waiting_.add(session, keeps_place ? QueueEnd::kFront : QueueEnd::kBack);
  }
  return admission;
}

// A script's keys say little about its reply, so the connection's recent replies stand for it, if there are any.
std::uint64_t MemoryAdmission::estimate(const Session& session, const Command& command, Arguments arguments) const {
  constexpr std::uint64_t kFewCommands = 16;
  if (command.id == CommandId::kExec) return session.transaction.reply_bytes;
  if (!group_.machine_memory().known()) return 0;
  if (commands::is_script_call(command) && session.traffic.commands() > session.pending.size() + kFewCommands)
    return session.traffic.recent_reply();
  return estimate_reply(*state_.store(), session.transaction.selected_db.value_or(session.db), command, arguments);
}

Group::Admission MemoryAdmission::admit_transient(Session& session, const Command& command, Arguments arguments,
                                                  std::size_t size) {
  constexpr std::uint64_t kBytesPerArgument = 48;
  constexpr std::uint64_t kUsualWaiterBytes = 4096;
  // Every node holds the blocked commands, and a snapshot copies them all at once.
  const std::uint64_t waiter_bytes = command.is(commands::kBlocking) ? store::Waiters::memory_of(arguments) : 0;
  if (waiter_bytes > kUsualWaiterBytes &&
      state_.store()->waiters().memory() + waiter_bytes > group_.machine_memory().budget() / 8) {
    refusals_.refuse(session, &command, ClientBudget::kRequestError);
    return Group::Admission::kRefuse;
  }
  std::uint64_t reply_bytes = estimate(session, command, arguments);
  // The reads before a write are answered when it is applied, and cannot wait then.
  const bool may_matter = state_.store()->used_memory() > group_.machine_memory().budget() / 256;
  for (std::size_t i = session.pending.size();
       may_matter && i-- > 0 && session.pending[i].kind != Pending::Kind::kWrite;) {
    const Pending& read = session.pending[i];
    if (read.kind != Pending::Kind::kRead || read.refused || read.command->id == CommandId::kExec) continue;
    kept_arguments(session, read, read_arguments_);
    reply_bytes += estimate(session, *read.command, read_arguments_);
  }
  if (session.proxy.session != nullptr && reply_bytes <= store::SessionTable::kReplyMax)
    reply_bytes *= 2;  // it is stored
  const std::uint64_t bytes =
      4 * waiter_bytes + (Pipeline::fits(size) ? 0 : size + size / 2 + kBytesPerArgument * arguments.size());
  if (bytes + reply_bytes <= ClientBudget::kSmallBytes) return Group::Admission::kPropose;
  const Group::Admission admission = budget_.admit_write(session, bytes, reply_bytes);
  if (admission == Group::Admission::kRefuse) refusals_.refuse(session, &command, ClientBudget::kRequestError);
  if (admission == Group::Admission::kPropose) budget_.reserve(session, bytes + reply_bytes);
  return admission;
}

}  // namespace redraft::replica
