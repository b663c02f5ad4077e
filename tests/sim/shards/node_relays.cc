#include "tests/sim/shards/node_relays.h"

#include <utility>

#include "tests/sim/client.h"

namespace redraft::sim::shards {

NodeRelays::NodeRelays(Node& node, const std::vector<Node*>& nodes, Schedule& schedule, const Network& network,
                       std::uint64_t seed)
    : nodes_(nodes),
      schedule_(schedule),
      sockets_(&node, schedule, network, seed, [&node] { return node.up() && !node.paused(); }, [this] { run(); }) {
  node.relays = this;
}

void NodeRelays::add(std::unique_ptr<multiplex::Socket> proxy, const replica::RelayRequest& request) {
  Running& added = relays_.emplace_back(Running{proxy.get(), nullptr, request.own_leader});
  added.relay =
      std::make_unique<proxy::Relay>(static_cast<Host&>(*this), std::move(proxy), request.address, request.preface);
}

void NodeRelays::run() {
  relays_.remove_if([this](const Running& running) {
    running.proxy->read_now();
    const bool continues = running.relay->step();
    if (running.relay->is_leader_unreachable() && running.own_leader != 0) unreachable_leader = running.own_leader;
    return !continues;
  });
}

Result<std::unique_ptr<proxy::Host::Attempt>> NodeRelays::connect(const std::string& address, Connected connected) {
  const std::optional<std::size_t> position = node_at(address, nodes_.size());
  if (!position) return Error{ErrorCode::kNotFound, "no such machine"};
  return sockets_.connect(*nodes_[*position], std::move(connected));
}

}  // namespace redraft::sim::shards
