#pragma once

#include <string_view>

#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

// Returns true for a published message. `reply` may be incomplete.
[[nodiscard]] inline bool is_message(std::string_view reply) {
  return (reply.starts_with('*') || reply.starts_with('>')) && protocol::first_element(reply).ends_with("message");
}

// Returns true for the channels on which each shard publishes only its own events.
[[nodiscard]] inline bool is_event_channel(std::string_view channel) {
  return channel.starts_with("__key") || channel.starts_with("__subkey") || channel == "__redis__:invalidate";
}

}  // namespace redraft::proxy
