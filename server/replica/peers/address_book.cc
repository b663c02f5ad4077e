#include "server/replica/peers/address_book.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/little_endian.h"
#include "server/commands/feature_level.h"
#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {
namespace {

constexpr std::uint32_t kRefusalsBeforeBackoff = 20;
constexpr std::uint32_t kBackoffMax_s = 10;

}  // namespace

void AddressBook::set_members(std::span<const PeerAddress> members, std::uint64_t self) {
  std::vector<PeerAddress> others;
  for (const PeerAddress& member : members) {
    // Skip a member at this node's own address. It is this node's old id, from before its directory was wiped and it
    // rejoined.
    if (member.node != self && !own_.is(member)) others.push_back(member);
  }
  if (others == members_) return;
  for (const PeerAddress& member : others) {
    if (std::ranges::find(members_, member) == members_.end()) dialled_.erase(member.node);
  }
  members_ = std::move(others);
  // Forget the advertised addresses that the configuration now records.
  std::erase_if(adopted_, [&](const auto& one) { return std::ranges::find(members_, one.second) != members_.end(); });
  dial();
}

void AddressBook::forget_members() {
  members_.clear();
  adopted_.clear();
  shared_.clear();
  dialled_.clear();
  backoffs_.clear();
  dial();
}

void AddressBook::drop_removed(const raft::Configuration& configuration) {
  const std::size_t removed = std::erase_if(adopted_, [&](const auto& one) {
    return one.first <= configuration.highest_id().value && !configuration.contains(raft::NodeId{one.first});
  });
  if (removed != 0) dial();
}

// Handles a member that this node's configuration lists at another address, or not at all yet. Replies to it need an
// outgoing link, so it is dialled at its advertised address. The leader then records that address (membership.cc).
void AddressBook::adopt(const PeerLink& link) {
  if (!link.ready || link.lane != Lane::kControl) return;
  const std::optional<MemberAddress> address = parse_member_address(link.peer.address);
  if (!address || address->peer_port == 0) return;
  const PeerAddress announced{link.node, address->host, address->peer_port};
  if (std::ranges::find(members_, announced) != members_.end()) {
    if (adopted_.erase(link.node) != 0) dial();
    return;
  }
  if (const auto known = adopted_.find(link.node); known != adopted_.end() && known->second == announced) return;
  adopted_[link.node] = announced;
  dialled_.erase(link.node);
  dial();
}

void AddressBook::add_contact(std::uint64_t number, const MemberAddress& address) {
  contacts_[number] = address;
  dial();
}

void AddressBook::remove_contact(std::uint64_t number) {
  if (contacts_.erase(number) != 0) dial();
}

const PeerAddress* AddressBook::dialled(std::uint64_t node) const {
  const auto found = dialled_.find(node);
  return found == dialled_.end() ? nullptr : &found->second;
}

// Returns the addresses at which a member may be, the most likely first. A configured hostname comes before an IP
// address, which may have changed.
std::vector<PeerAddress> AddressBook::candidates_for(std::uint64_t node) const {
  std::vector<PeerAddress> candidates;
  const auto add = [&](const PeerAddress& address) {
    if (!own_.is(address) && std::ranges::find(candidates, address) == candidates.end()) candidates.push_back(address);
  };
  const std::vector<InitialMember>& initial = settings_.values().initial_cluster;
  const auto configured = std::ranges::find(initial, node, &InitialMember::node);
  const auto recorded = std::ranges::find(members_, node, &PeerAddress::node);
  const bool named = recorded != members_.end() && is_hostname(recorded->host);
  if (configured != initial.end() && is_hostname(configured->host) && !named) {
    add({node, configured->host, configured->peer_port});
  }
  if (const auto advertised = adopted_.find(node); advertised != adopted_.end()) add(advertised->second);
  if (recorded != members_.end()) add(*recorded);
  if (const auto shared = shared_.find(node); shared != shared_.end()) add(shared->second);
  if (configured != initial.end()) add({node, configured->host, configured->peer_port});
  // If only hostnames are known, they may not resolve, so also try the address from which the member connected.
  const Peer* peer = table_.peer(node);
  const bool only_names =
      std::ranges::all_of(candidates, [](const PeerAddress& address) { return is_hostname(address.host); });
  if (only_names && !candidates.empty() && peer != nullptr && !peer->seen_at.empty()) {
    add({node, peer->seen_at, candidates.front().peer_port});
  }
  return candidates;
}

void AddressBook::dial() {
  std::vector<PeerAddress> all;
  const auto choose_address = [&](std::uint64_t node) {
    if (const auto backoff = backoffs_.find(node); backoff != backoffs_.end() && backoff->second.seconds_left != 0) {
      return;
    }
    const std::vector<PeerAddress> candidates = candidates_for(node);
    if (candidates.empty()) return;
    const auto chosen = std::ranges::find(candidates, dialled_[node]);
    all.push_back(dialled_[node] = chosen == candidates.end() ? candidates.front() : *chosen);
  };
  for (const PeerAddress& member : members_) choose_address(member.node);
  for (const auto& [node, address] : adopted_) {
    if (std::ranges::find(members_, node, &PeerAddress::node) == members_.end()) choose_address(node);
  }
  for (const auto& [number, contact] : contacts_) all.push_back({number, contact.host, contact.peer_port});
  host_.set_peers(all);
}

// Called when a member explicitly refuses this node. Retrying twice a second for days would only fill both server logs,
// so back off. The first retries are fast, because the refusal may be brief: the member may be mistaking this node for
// another one whose machine has just failed.
void AddressBook::refused_by(std::uint64_t node) {
  if (node == 0 || node >= kContactBase) return;
  Backoff& backoff = backoffs_[node];
  if (++backoff.refusals < kRefusalsBeforeBackoff) return;
  backoff.seconds_left = std::min(kBackoffMax_s, backoff.refusals - kRefusalsBeforeBackoff + 1);
  dial();
}

void AddressBook::tick() {
  try_next_addresses();
  count_down_backoffs();
}

void AddressBook::count_down_backoffs() {
  std::erase_if(backoffs_,
                [&](const auto& one) { return one.second.seconds_left == 0 && table_.has_control_link(one.first); });
  bool over = false;
  for (auto& [node, backoff] : backoffs_) over = (backoff.seconds_left != 0 && --backoff.seconds_left == 0) || over;
  if (over) dial();
}

void AddressBook::try_next_addresses() {
  bool changed = false;
  for (const std::uint64_t node : std::exchange(failed_, {})) {
    if (!dialled_.contains(node) || table_.has_control_link(node)) continue;
    const std::vector<PeerAddress> candidates = candidates_for(node);
    if (candidates.size() < 2) continue;
    const auto tried = std::ranges::find(candidates, dialled_[node]);
    dialled_[node] = tried == candidates.end() || tried + 1 == candidates.end() ? candidates.front() : *(tried + 1);
    changed = true;
  }
  if (changed) dial();
}

// Tells members each other's addresses. Two members that both moved while disconnected from each other find each other
// through this node, which reaches both.
void AddressBook::share_addresses(std::uint64_t node) {
  const auto here = dialled_.find(node);
  if (here == dialled_.end()) return;
  for (const auto& [other, address] : dialled_) {
    if (other == node || table_.sending_link(other, Lane::kControl) == nullptr) continue;
    send_address(node, address);
    send_address(other, here->second);
  }
}

void AddressBook::send_address(std::uint64_t to, const PeerAddress& address) {
  std::string body;
  append_little<std::uint64_t>(body, address.node);
  append_little<std::uint16_t>(body, address.peer_port);
  table_.send_to(to, kAddress, body + address.host);
}

void AddressBook::receive_address(std::string_view body) {
  constexpr std::size_t kHostAt = 10;
  if (body.size() <= kHostAt) return;
  const auto node = load_little<std::uint64_t>(body.data());
  if (std::ranges::find(members_, node, &PeerAddress::node) == members_.end()) return;
  shared_[node] = {node, std::string(body.substr(kHostAt)), load_little<std::uint16_t>(body.data() + 8)};
}

}  // namespace redraft::replica
