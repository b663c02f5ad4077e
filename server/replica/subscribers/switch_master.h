#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "server/replica/subscribers/pubsub.h"

namespace redraft::replica {

// Publishes Sentinel's +switch-master event to this node's subscribers when the master's address changes. The event is
// published once for each master name that a client has asked for.
class SwitchMaster {
 public:
  void add_name(std::string_view name);
  // Publishes the leader's address if it has changed. TLS subscribers are told `tls_port`, unless that is 0.
  void publish(const std::string& host, std::uint16_t port, std::uint16_t tls_port, PubSub& pubsub);

 private:
  std::set<std::string, std::less<>> names_{"mymaster"};
  std::string last_plain_;  // the last address for subscribers without TLS, as "host port"
  std::string last_tls_;
};

}  // namespace redraft::replica
