#include "server/replica/peers/link_table.h"

#include <utility>

namespace redraft::replica {

PeerLink* LinkTable::find(LinkId id) {
  const auto found = links.find(id.value);
  return found == links.end() ? nullptr : &found->second;
}

PeerLink* LinkTable::sending_link(std::uint64_t node, Lane lane) {
  const auto peer = peers.find(node);
  if (peer == peers.end()) return nullptr;
  const std::optional<LinkId>& id = lane == Lane::kControl ? peer->second.control : peer->second.bulk;
  if (!id) return nullptr;
  PeerLink* link = find(*id);
  return link != nullptr && link->ready ? link : nullptr;
}

bool LinkTable::send(LinkId link, char kind, std::string_view body) {
  Frame frame;
  frame.header.push_back(kind);
  frame.header += body;
  return host_.send(link, std::move(frame));
}

bool LinkTable::send_to(std::uint64_t node, char kind, std::string_view body) {
  const PeerLink* link = sending_link(node, Lane::kControl);
  return link != nullptr && send(link->id, kind, body);
}

const Peer* LinkTable::peer(std::uint64_t node) const {
  const auto found = peers.find(node);
  return found == peers.end() ? nullptr : &found->second;
}

bool LinkTable::has_control_link(std::uint64_t node) const {
  const Peer* known = peer(node);
  return known != nullptr && known->control;
}

std::vector<LinkId> LinkTable::ids() const {
  std::vector<LinkId> all;
  all.reserve(links.size());
  for (const auto& [id, link] : links) all.push_back(link.id);
  return all;
}

}  // namespace redraft::replica
