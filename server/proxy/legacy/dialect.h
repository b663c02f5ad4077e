#pragma once

#include <cstdint>
#include <string_view>

#include "server/proxy_protocol/replies.h"

namespace redraft::proxy {

// The features of a leader's release (docs/internals/proxy-protocol.md#older-releases). The present release has all of
// these capabilities.
struct Dialect {
  bool has_client_once = true;        // since 0.2.0, which also has the basic handshake
  bool sends_notes = false;           // since 0.3.0, which also keeps a client's id
  bool has_sessions = false;          // since 0.4.0, which also takes a client's address
  bool restores_watches = false;      // since 0.5.0
  bool marks_refusals = false;        // since 0.5.0, on a link
  bool marks_only_redirects = false;  // after 0.5.0: a final -CLUSTERDOWN has no mark
  bool has_positions = false;         // after 0.5.0
  bool measures_reads = false;        // after 0.5.0

  // Takes the reply with which a node has accepted a client.
  [[nodiscard]] static Dialect of(std::string_view reply, const protocol::Attached& attached);
  // Returns true if the node refuses a request because it is not the leader.
  [[nodiscard]] bool is_redirect(std::string_view reply) const;
};

}  // namespace redraft::proxy
