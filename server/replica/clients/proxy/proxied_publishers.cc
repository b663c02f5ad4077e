#include "server/replica/clients/proxy/proxied_publishers.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/proxy_protocol/notes.h"

namespace redraft::replica {

void ProxiedPublishers::applied(Session& session, std::size_t reply_begin) {
  const std::uint64_t number = state_.outbox().added();
  if (!state_.outbox().delays(number) || session.proxy.cursor() == nullptr || session.writer().omits()) return;
  if (planted::is(planted::Bug::kMessageOvertaken)) return;
  if (awaited_.insert_or_assign(session.id(), number).second) {
    reply_begin = std::min(reply_begin, session.output().size());
    session.output().insert(reply_begin, protocol::encode_note(protocol::note::Forwarding{}));
  }
}

// A proxy asks the next leader. If none is known, it must search for one, because only then does its wait end in time.
void ProxiedPublishers::send_away() {
  for (const auto& [id, number] : std::exchange(awaited_, {})) {
    Session* const session = sessions_.find(id);
    if (session != nullptr && !group_.leader_known())
      pushes_.send(*session, protocol::encode_note(protocol::note::Moved{}));
  }
}

void ProxiedPublishers::turn() {
  if (awaited_.empty()) return;
  if (!group_.leading()) return send_away();
  const MessageOutbox& outbox = state_.outbox();
  const bool knows_earlier_terms = state_.applied_term() == group_.raft()->term() || !group_.takes_writes();
  for (auto awaited = awaited_.begin(); awaited != awaited_.end();) {
    auto& [id, number] = *awaited;
    if (number == kAllOfEarlierTerms && knows_earlier_terms) number = outbox.counts().published;
    Session* const session = sessions_.find(id);
    const bool waits = session != nullptr && outbox.delays(number);
    if (session != nullptr && !waits) pushes_.send(*session, protocol::encode_note(protocol::note::Forwarded{}));
    awaited = waits ? std::next(awaited) : awaited_.erase(awaited);
  }
}

}  // namespace redraft::replica
