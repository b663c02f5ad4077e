#include <algorithm>

#include "server/replica/node/node.h"

// Handles messages and link events from the other nodes.

namespace redraft::replica {

void Node::peer_message(raft::Envelope envelope) {
  if (group_.raft() != nullptr) group_.receive(std::move(envelope));
}

void Node::peer_ready(std::uint64_t node) {
  host_.log(LogLevel::kVerbose, "Connected to node " + std::to_string(node));
  if (group_.raft() != nullptr) group_.poison().report_to(node);
  // The peer needs this node's clock before it becomes the leader.
  peers_.send_status_to(node, group_.status());
  if (group_.raft() != nullptr) group_.feed(raft::LinkRestored{raft::NodeId{node}});
}

void Node::peer_lost(std::uint64_t node) {
  host_.log(LogLevel::kNotice, "Lost the connection to node " + std::to_string(node));
  group_.forget_clock(node);
  if (group_.raft() != nullptr) group_.feed(raft::PeerUnreachable{raft::NodeId{node}});
}

void Node::peer_refused(std::uint64_t node) {
  host_.log(LogLevel::kNotice, "Node " + std::to_string(node) + " is down: nobody listens at its address");
  if (group_.raft() != nullptr) group_.feed(raft::LinkRefused{raft::NodeId{node}});
}

void Node::peer_status(std::uint64_t node, const PeerStatus& status) {
  group_.heard(node, status);
  clients_.events().heard(node);
  if (!group_.applying()) actions_.tell_of_leader();  // the status has the peer's TLS port
}

void Node::transfer_asked(std::uint64_t to_node) {
  if (group_.raft_leads() && to_node != self_.node) group_.feed(raft::TransferLeadership{raft::NodeId{to_node}});
}

// A follower has forwarded its client's change to settings or users. This node proposes it, and the follower replies.
void Node::settings_forwarded(SharedBytes command) {
  if (!group_.leading()) return;
  CommandReader reader(command.view());
  CommandHeader header;
  std::vector<std::string_view> arguments;
  if (!reader.next(header, arguments)) return;
  if (header.id != commands::CommandId::kSetSetting && header.id != commands::CommandId::kChangeUsers) return;
  group_.log(header, arguments);
}

}  // namespace redraft::replica
