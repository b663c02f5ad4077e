#include "server/replica/clients/cross_shard/flow_control.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

namespace {

// Whatever crosses shards is copied into messages, the attempt, the log, the decision and the client's output.
constexpr std::uint64_t kCopiesAcrossShards = 8;
// The requests that are not known to be large share half a window, within these bounds.
constexpr std::uint64_t kAllowanceMin = std::uint64_t{64} << 10;
constexpr std::uint64_t kAllowanceMax = std::uint64_t{1} << 20;

// A value may grow while its request waits. Without a margin, such a request would queue again and again.
std::uint64_t with_growth_margin(std::uint64_t bytes) {
  return bytes + bytes / 4;
}

std::uint64_t memory_for_request(std::uint64_t bytes) {
  return bytes > ClientBudget::kSmallBytes ? kCopiesAcrossShards * bytes : 0;
}

LinkWindow::Keys digests_of_locked_keys(const CrossShardPlan& plan) {
  LinkWindow::Keys keys;
  if (!plan.takes_locks()) return keys;
  for (const auto& [shard, share] : plan.shares) {
    for (const std::string& key : share.keys) keys.insert(crc32c(key));
  }
  return keys;
}

}  // namespace

FlowControl::FlowControl(const ClientServices& services, LinkWindow& window, ClientBudget& budget,
                         MemoryAdmission& memory, ReadyQueue& ready, Refusals& refusals)
    : ClientComponent(services),
      machine_(services.group.machine_memory()),
      window_(window),
      budget_(budget),
      memory_(memory),
      ready_(ready),
      refusals_(refusals) {}

std::uint64_t FlowControl::request_bytes(const Session& session, Arguments arguments) {
  return encoded_size({}, arguments) + session.transaction.commands.size();
}

bool FlowControl::refuses(Session& session, const commands::Command& command, Arguments arguments) {
  if (memory_for_request(request_bytes(session, arguments)) <= machine_.budget()) return false;
  refusals_.refuse(session, &command, ClientBudget::kRequestError);
  return true;
}

FlowControl::Admission FlowControl::admit(Session& session, const commands::Command& command, Arguments arguments) {
  const auto found = flows_.find(session.id());
  if (found == flows_.end()) return reserve(session, command, arguments, 0);
  Flow& flow = found->second;
  if (!flow.reserved_bytes) {
    ensure(!window_.contains(session.id()), "a request that waits for memory holds up nobody in the window");
    const Admission admission = reserve(session, command, arguments, flow.size.value_bytes);
    if (admission != Admission::kPropose) return admission;
    if (!flow.reserved_bytes) flow.reserved_bytes = 0;  // as for a small request that queues with a rival
  }
  if (!flow.keys || window_.enter(session.id(), flow.size.request_bytes + flow.size.value_bytes, *flow.keys)) {
    return Admission::kPropose;
  }
  session.hold(Hold::kShards);
  return Admission::kWait;
}

FlowControl::Admission FlowControl::reserve(Session& session, const commands::Command& command, Arguments arguments,
                                            std::uint64_t value_bytes) {
  constexpr std::uint64_t kReadBytes = std::uint64_t{4} << 20;  // a guess for a read whose size is not known yet
  if (refuses(session, command, arguments)) return Admission::kRefuse;
  const bool only_reads = command.id == commands::CommandId::kExec
                              ? !session.transaction.writes
                              : command.is(commands::kReadonly) && command.range.first != 0;
  const bool blocks = command.is(commands::kBlocking);  // and usually finds nothing
  const std::uint64_t bytes = memory_for_request(request_bytes(session, arguments));
  std::uint64_t likely_bytes = std::max(kCopiesAcrossShards * value_bytes, only_reads && !blocks ? kReadBytes : 0);
  if (!blocks) likely_bytes += memory_.estimate(session, command, arguments);
  if (bytes + likely_bytes <= ClientBudget::kSmallBytes) return Admission::kPropose;
  const Admission admission = budget_.admit_write(session, bytes, likely_bytes);
  if (admission == Admission::kRefuse) refusals_.refuse(session, &command, ClientBudget::kRequestError);
  if (admission != Admission::kPropose) return admission;
  budget_.reserve_for_shards(session, bytes + likely_bytes);
  flows_[session.id()].reserved_bytes = bytes + likely_bytes;
  return admission;
}

std::uint64_t FlowControl::allowance(SessionId id, std::size_t requests) const {
  const std::uint64_t share = std::clamp(LinkWindow::kBytes / 2 / requests, kAllowanceMin, kAllowanceMax);
  return is_large(id) ? std::max(share, with_growth_margin(flows_.at(id).size.value_bytes)) : share;
}

bool FlowControl::measured(Session& session, const CrossShardPlan& plan, Size size, std::uint64_t allowance) {
  const bool exceeds_allowance = size.request_bytes + size.value_bytes > allowance;
  if (!exceeds_allowance && kCopiesAcrossShards * size.value_bytes <= ClientBudget::kSmallBytes) return false;
  Flow& flow = flows_[session.id()];
  flow.size.request_bytes = size.request_bytes;
  if (size.value_bytes > with_growth_margin(flow.size.value_bytes)) {
    suspend(session.id());
    flow.size.value_bytes = size.value_bytes;
    session.budget.turn = BudgetUse::Turn::kNone;  // a last try would refuse the request, but it can wait
  }
  if (exceeds_allowance && !flow.keys) flow.keys = digests_of_locked_keys(plan);
  return true;
}

bool FlowControl::queue_with_rival(Session& session, const CrossShardPlan& plan) {
  if (flows_.empty()) return false;
  const LinkWindow::Keys keys = digests_of_locked_keys(plan);
  const auto is_rival = [&keys](const auto& other) {
    const std::optional<LinkWindow::Keys>& locked = other.second.keys;
    return locked && std::ranges::any_of(keys, [&](std::uint32_t key) { return locked->contains(key); });
  };
  const auto rival = std::ranges::find_if(flows_, is_rival);
  if (rival == flows_.end()) return false;
  measured(session, plan, rival->second.size, 0);
  return true;
}

bool FlowControl::is_large(SessionId id) const {
  const auto flow = flows_.find(id);
  return flow != flows_.end() && flow->second.keys;
}

void FlowControl::suspend(SessionId id) {
  const auto flow = flows_.find(id);
  if (flow == flows_.end()) return;
  if (const auto bytes = std::exchange(flow->second.reserved_bytes, std::nullopt)) budget_.free_for_shards(*bytes);
  for (const SessionId entered : window_.leave(id)) {
    if (Session* const session = sessions_.find(entered)) ready_.resume(*session, Hold::kShards);
  }
}

void FlowControl::end(SessionId id) {
  suspend(id);
  flows_.erase(id);
}

}  // namespace redraft::replica
