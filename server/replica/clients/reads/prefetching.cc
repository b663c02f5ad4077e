#include "server/replica/clients/reads/prefetching.h"

#include <algorithm>
#include <array>

#include "base/prefetch.h"

namespace redraft::replica {

void prefetch_for_replies(Sessions& sessions, std::span<const SessionId> ids) {
  constexpr std::size_t kUsualReply = 128;  // bytes
  std::array<const Session*, kSessionsPrefetched> found{};
  std::size_t count = 0;
  SessionId previous = kNoSession;
  for (const SessionId id : ids.first(std::min(ids.size(), found.size()))) {
    if (id == previous) continue;
    previous = id;
    const Session* const session = sessions.find(id);
    if (session == nullptr) continue;
    prefetch(session, sizeof(Session));
    found[count++] = session;
  }
  for (const Session* const session : std::span(found).first(count)) {
    if (!session->pending.empty()) prefetch(&session->pending.front(), sizeof(Pending));
    prefetch(session->arena.data());
    prefetch(session->output().data(), std::min(session->output().capacity(), kUsualReply));
  }
}

}  // namespace redraft::replica
