#include "server/replica/peers/advertised_address.h"

#include <fmt/core.h>

namespace redraft::replica {
namespace {

// How long to wait for an incoming connection. A member dials within half a second, possibly after a name lookup.
constexpr std::uint64_t kIncomingWait_us = 1'500'000;

}  // namespace

void AdvertisedAddress::configure(const MemberAddress& address, bool guessed) {
  host_is_guessed_ = guessed;
  if (address == configured_) return;
  configured_ = address;
  current_ = address;
}

void AdvertisedAddress::link_opened(LinkId link, const raft::Member* self) {
  const std::string host = host_.local_host(link);
  if (host.empty()) return;
  if (!is_loopback_host(host) || is_loopback_host(current_.host)) link_host_ = host;
  // If no setting names this node's host, use the local address of a link to another machine.
  if (host_is_guessed_ && !is_loopback_host(host) && is_loopback_host(current_.host)) current_.host = host;
  // If this node moved earlier and the configuration records its new address, prefer that to the outdated settings.
  const auto recorded = self == nullptr ? std::nullopt : parse_member_address(self->address);
  if (!recorded || *recorded == current_ || recorded->host != host || is_fixed()) return;
  if (!host_.has_address(current_.host)) current_ = *recorded;
}

bool AdvertisedAddress::is_fixed() const {
  return !settings_.values().announce_ip.empty() || is_hostname(configured_.host);
}

// If this node reaches other members but none connects to it, its configured address is outdated or unreachable. The
// node then advertises its listening address and the configured address alternately until a member connects. It keeps
// trying the configured address because that is the right one behind NAT.
bool AdvertisedAddress::switch_if_unreachable(const LinkTable& table, Time now) {
  bool reaches_a_member = false;
  for (const auto& [id, link] : table.links) {
    if (!link.ready || link.lane != Lane::kControl) continue;
    if (link.dialled_node == 0) return false;
    reaches_a_member = reaches_a_member || now.monotonic_us >= link.since_us + kIncomingWait_us;
  }
  if (!reaches_a_member || is_fixed() || link_host_.empty() || now.monotonic_us < switched_us_ + kIncomingWait_us)
    return false;
  switched_us_ = now.monotonic_us;
  const Values& values = settings_.values();
  MemberAddress here{bound_host(values), values.main_port(), values.peer_port};
  if (here.host.empty()) here.host = link_host_;
  if (here.peer_port == 0) here.peer_port = static_cast<std::uint16_t>(here.port + kPeerPortOffset);
  if (values.announce_port != 0) here.port = values.announce_port;
  if (values.announce_bus_port != 0) here.peer_port = values.announce_bus_port;
  const MemberAddress& next = current_ == here ? configured_ : here;
  if (next == current_) return false;
  host_.log(LogLevel::kNotice, fmt::format("No member connects to this node at {}: advertising {} instead",
                                           to_text(current_), to_text(next)));
  current_ = next;
  return true;
}

}  // namespace redraft::replica
