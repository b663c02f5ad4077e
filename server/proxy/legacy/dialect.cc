#include "server/proxy/legacy/dialect.h"

#include <algorithm>
#include <array>

#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

Dialect Dialect::of(std::string_view reply, const protocol::Attached& attached) {
  return {.has_client_once = !reply.starts_with('-'),
          .sends_notes = reply.starts_with('+'),
          .has_sessions = attached.version >= protocol::Attached::kWithSessions,
          .restores_watches = attached.version >= protocol::Attached::kWithWatches,
          .marks_refusals = attached.version >= protocol::Attached::kOnLink,
          .marks_only_redirects = attached.version >= protocol::Attached::kMarksOnlyRedirects,
          .has_positions = attached.version >= protocol::Attached::kWithPositions,
          .measures_reads = attached.version >= protocol::Attached::kWithPositions};
}

// Older releases differ only by their text in a -CLUSTERDOWN about a slot, a shard or a whole group, which the next
// leader would repeat.
bool Dialect::is_redirect(std::string_view reply) const {
  const protocol::Refusal refusal = protocol::refusal_in(reply);
  if (refusal != protocol::Refusal::kClusterDown) return refusal == protocol::Refusal::kMoved;
  if (marks_only_redirects) return protocol::has_mark(reply);
  constexpr std::array<std::string_view, 5> kFinal{"Hash slot", "A shard", "The shard", "The home shard", "The group"};
  const std::string_view explanation = protocol::explanation_in(reply);
  return std::ranges::none_of(kFinal, [explanation](std::string_view text) { return explanation.starts_with(text); });
}

}  // namespace redraft::proxy
