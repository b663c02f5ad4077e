#pragma once

#include <string_view>

#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

// Returns true for a published message. `reply` may be incomplete.
[[nodiscard]] inline bool is_message(std::string_view reply) {
  return (reply.starts_with('*') || reply.starts_with('>')) && protocol::first_element(reply).ends_with("message");
}

// Returns true if the node refuses a request because it is not the leader. A -CLUSTERDOWN without the refusal prefix is
// about a slot, a shard or a whole group, and the next leader would repeat it.
[[nodiscard]] inline bool is_redirect(std::string_view reply) {
  const protocol::Refusal refusal = protocol::refusal_in(reply);
  return refusal == protocol::Refusal::kMoved ||
         (refusal == protocol::Refusal::kClusterDown && protocol::has_mark(reply));
}

// Returns true for the channels on which each shard publishes only its own events.
[[nodiscard]] inline bool is_event_channel(std::string_view channel) {
  return channel.starts_with("__key") || channel.starts_with("__subkey") || channel == "__redis__:invalidate";
}

}  // namespace redraft::proxy
