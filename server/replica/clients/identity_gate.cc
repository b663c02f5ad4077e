#include "server/replica/clients/identity_gate.h"

#include <utility>

#include "base/planted.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::replica {
namespace {

bool is_refused_behind_fence(const Session& session, const commands::Command& command) {
  using enum commands::CommandId;
  if (command.where != commands::Where::kLocal || command.has(commands::kStartsReplication)) return true;
  if (command.id == kExec || command.id == kWatch) return true;
  if (command.has(commands::kDescribesSlots)) return true;  // a cluster client must not take its map from this node
  const bool changes_catalog =
      command.id == kAclSetuser || command.id == kAclDeluser || command.id == kAclLoad || command.id == kConfigSet;
  return command.is(commands::kPubsub) || (changes_catalog && session.proxy.active);
}

bool depends_on_place(const Session& session, const commands::Command& command,
                      std::span<const std::string_view> arguments) {
  if ((command.categories & commands::kSearchCategory) != 0 || command.has(commands::kStartsReplication)) return true;
  if (command.has(commands::kAssignsSlots)) return true;
  if (!session.proxy.active || command.id == commands::CommandId::kClientOnce) return false;
  if (command.where == commands::Where::kLocal) {
    // A new leader may not have applied the change that has ended a login.
    const bool logs_in =
        command.id == commands::CommandId::kAuth || command.id == commands::CommandId::kHello ||
        (command.id == commands::CommandId::kClientProxied && protocol::is_named<protocol::RestoreLogin>(arguments));
    return logs_in || command.id == commands::CommandId::kExec || command.is(commands::kAdmin);
  }
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(command, arguments, positions);
  return positions.empty();
}

}  // namespace

IdentityGate::IdentityGate(const ClientServices& services, ReadyQueue& ready, Refusals& refusals, Closer& closer)
    : ClientComponent(services),
      fence_(services.peers.fence()),
      bootstrap_(services.peers.bootstrap()),
      ready_(ready),
      refusals_(refusals),
      closer_(closer) {}

// A new group logs its initial slots before its initial users.
bool IdentityGate::knows_its_place() const {
  const store::Store* const store = group_.state().store();
  if (store == nullptr || store->users().empty()) return false;
  return !group_.leading() || group_.state().applied_term() == group_.raft()->term();
}

// Without a leader, the request is held for one or refused. A leader that cannot commit soon steps down.
bool IdentityGate::must_wait() const {
  if (group_.halted() || fence_.refuses_data()) return false;
  return group_.leading() ? !knows_its_place() || fence_.in_doubt() : group_.leader_known() && !knows_its_place();
}

bool IdentityGate::refuse(Session& session, const commands::Command& command, std::string_view why) {
  return refusals_.refuse(session, &command, "CLUSTERDOWN " + std::string(why));
}

std::optional<bool> IdentityGate::admit(Session& session, const commands::Command& command,
                                        std::span<const std::string_view> arguments) {
  if (fence_.refuses_data() && is_refused_behind_fence(session, command)) {
    return refuse(session, command, fence_.explanation());
  }
  if (bootstrap_.waits() && is_refused_behind_fence(session, command)) {
    return refuse(session, command, bootstrap_.waiting_reason());
  }
  if (command.has(commands::kAssignsSlots) && !knows_its_place() && !must_wait()) {
    return refuse(session, command, "The group of this node has not elected its first leader");
  }
  const bool uses_data = command.where == commands::Where::kLeader || command.id == commands::CommandId::kExec;
  const bool is_doubted = uses_data && fence_.in_doubt() && group_.leading();
  if (!must_wait() || !(is_doubted || depends_on_place(session, command, arguments))) return std::nullopt;
  if (planted::is(planted::Bug::kWaitedRequestUnchecked)) return std::nullopt;
  if (command.is(commands::kWrite) && !group_.takes_writes()) return std::nullopt;  // it is refused at once
  session.hold(Hold::kNoUsers);
  waiting_.push_back(session.id());
  return false;
}

void IdentityGate::turn() {
  if (open_ && !fence_.refuses_data() && !fence_.in_doubt()) return;
  open_ = !fence_.refuses_data() && !fence_.in_doubt() && knows_its_place();
  if (!std::exchange(was_fenced_, fence_.raised()) && was_fenced_) {
    // These clients would wait forever for what now happens elsewhere.
    sessions_.for_each([this](Session& session) {
      const bool listens =
          session.waits() || session.subscribed() || session.tracking != nullptr || session.redis_replica;
      if (listens && !session.closing) closer_.kill(session);
    });
  }
  if (!work_is_left()) return;
  for (const SessionId id : std::exchange(waiting_, {})) {
    if (Session* const session = sessions_.find(id)) ready_.resume(*session, Hold::kNoUsers);
  }
}

}  // namespace redraft::replica
