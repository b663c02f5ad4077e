#include "server/replica/group/data_limit.h"

#include <algorithm>
#include <vector>

namespace redraft::replica {
namespace {

// Returns the highest value that a quorum has reported. This node, and one that has reported none, count as unlimited.
std::uint64_t value_of_quorum(const raft::Configuration& members, const Peers& peers,
                              std::uint64_t PeerStatus::* field) {
  std::vector<std::uint64_t> values;
  for (const raft::Member& member : members.members()) {
    const std::uint64_t value = peers.view(member.id.value).status.*field;
    if (member.voter) values.push_back(value != 0 ? value : MachineMemory::kUnlimited);
  }
  std::ranges::sort(values);
  return values.empty() ? MachineMemory::kUnlimited : values[(values.size() - 1) / 2];
}

}  // namespace

void DataLimit::survey(const raft::Configuration& members, const Peers& peers) {
  quorum_data_max_ = value_of_quorum(members, peers, &PeerStatus::data_bytes_max);
  quorum_capacity_ = value_of_quorum(members, peers, &PeerStatus::capacity_bytes);
}

void DataLimit::note_applied(bool is_inherited) {
  const Grant& logged = state_.memory_budget().machine();
  if (logged.request_bytes != 0) {
    inherited_bytes_ = logged.inherited_bytes;
  } else if (is_inherited) {
    inherited_bytes_ = state_.store()->used_memory();
  }
}

std::uint64_t DataLimit::bytes() const {
  const std::uint64_t usual = std::min(machine_.data_max(), quorum_data_max_);
  if (inherited_bytes_ <= usual || !machine_.is_automatic()) return usual;
  const std::uint64_t highest = excess(machine_.physical_data_max(), machine_.process().reserve_bytes() / 8);
  return std::max(usual, std::min(highest, inherited_bytes_ + excess(highest, inherited_bytes_) / 4));
}

std::optional<DataLimit::Grant> DataLimit::next_grant(std::uint64_t uncharged) {
  // A consumer's script may add a little before it deletes, also when memory is full.
  constexpr std::uint64_t kAvailableMin = std::uint64_t{64} << 10;
  constexpr std::uint64_t kRequestMin = std::uint64_t{2} << 20;
  const std::uint64_t used = state_.store()->used_memory();
  const std::uint64_t free =
      std::max(std::min(machine_.free_with_quarters(1), excess(quorum_capacity_, used)), kRequestMin);
  std::uint64_t available = excess(bytes() + margin(), used + uncharged);
  if (machine_.is_automatic()) available = std::min(available, free);
  if (used < bytes() + 2 * margin()) available = std::max(available, kAvailableMin);

  // A grant is a little below the wanted values, so that it stays good while they vary.
  const std::int64_t charged = state_.memory_budget().machine_charged();
  const auto is_close = [](std::uint64_t granted, std::uint64_t wanted) {
    return granted <= wanted && granted >= wanted - wanted / 16;
  };
  if (granted_ && is_close(granted_->request_bytes, free) &&
      is_close(static_cast<std::uint64_t>(granted_->ceiling - charged), available)) {
    return std::nullopt;
  }
  return granted_ = Grant{.ceiling = charged + static_cast<std::int64_t>(available - available / 32),
                          .request_bytes = free - free / 32,
                          .inherited_bytes = used > inherited_bytes_ / 2 ? inherited_bytes_ : 0};
}

}  // namespace redraft::replica
