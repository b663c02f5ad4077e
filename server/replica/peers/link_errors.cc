#include "server/replica/peers/link_errors.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/plain_text.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kLoggedRefusalsMax = 64;

}  // namespace

std::string to_text(const PeerAddress& address) {
  const bool v6 = address.host.contains(':');
  return (v6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.peer_port);
}

void LinkErrors::refused(const PeerLink& link, const std::string& reason, bool joining, bool has_cluster) {
  const std::uint64_t node = link.peer.node.value != 0 ? link.peer.node.value : link.dialled_node;
  const bool contact = node >= kContactBase;
  const std::string unnamed = link.proven ? "the node at " + plain_text(link.peer.address) : "the peer";
  const std::string name = node == 0 || contact ? unnamed : "node " + std::to_string(node);
  if (logged_refusals_.size() > kLoggedRefusalsMax) logged_refusals_.clear();
  const bool is_new = logged_refusals_.insert(name + " " + reason).second;
  // The leader dials a joining node as soon as it has added it, which is before that node learns its id.
  const bool expected = joining && link.peer.expected_peer.value != 0;
  host_.log(is_new && !expected ? LogLevel::kWarning : LogLevel::kVerbose,
            fmt::format("Peer link refused: {} {}", name, reason));
  const std::uint64_t wanted = link.dialled_node != 0 ? link.dialled_node : node;
  if (wanted == 0 || wanted >= kContactBase || (link.dialled_node == 0 && has_cluster)) return;
  const bool wrong_node = link.peer.node.value != 0 && link.peer.node.value != wanted;
  errors_[wanted].last = wrong_node ? fmt::format("{} answers at that address", name) : "it " + reason;
}

void LinkErrors::unreachable(std::uint64_t node, const PeerAddress* address, const std::string& reason) {
  if (node == 0 || node >= kContactBase) return;
  Errors& errors = errors_[node];
  errors.last = reason;
  if (std::ranges::find(errors.logged, reason) != errors.logged.end()) return;
  errors.logged.push_back(reason);
  const std::string at = address == nullptr ? "" : " at " + to_text(*address);
  host_.log(LogLevel::kNotice, fmt::format("Node {}{} is unreachable: {}", node, at, reason));
}

std::string LinkErrors::last_error(std::uint64_t node) const {
  const auto found = errors_.find(node);
  return found == errors_.end() ? "no answer yet" : found->second.last;
}

}  // namespace redraft::replica
