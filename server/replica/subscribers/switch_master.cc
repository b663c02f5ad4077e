#include "server/replica/subscribers/switch_master.h"

#include <utility>

namespace redraft::replica {

void SwitchMaster::add_name(std::string_view name) {
  constexpr std::size_t kNamesMax = 64;  // clients can ask for arbitrary names
  if (names_.size() < kNamesMax) names_.emplace(name);
}

void SwitchMaster::publish(const std::string& host, std::uint16_t port, std::uint16_t tls_port, PubSub& pubsub) {
  for (const bool tls : {false, true}) {
    const std::string address = host + " " + std::to_string(tls && tls_port != 0 ? tls_port : port);
    const std::string before = std::exchange(tls ? last_tls_ : last_plain_, address);
    if (before.empty() || before == address) continue;
    for (const std::string& name : names_) {
      pubsub.publish_by_transport("+switch-master", name + " " + before + " " + address, tls);
    }
  }
}

}  // namespace redraft::replica
