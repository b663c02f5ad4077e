#include "server/replica/node/skip_requests.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kSkipTimeout_us = 10'000'000;

}  // namespace

void SkipRequests::begin(Session& session, std::uint64_t index, Time now) {
  if (const Status confirmed = recovery_.confirm(index); !confirmed) {
    return session.writer().error(confirmed.error().message);
  }
  session.hold(Hold::kBlocked);
  requests_.push_back({session.id(), recovery_.halted_at(), "Skipped the command at " + *recovery_.describe_loss(),
                       now.monotonic_us + kSkipTimeout_us});
}

void SkipRequests::turn(Time now) {
  if (requests_.empty()) return;
  std::erase_if(requests_, [&](const Request& request) {
    const bool skipped = recovery_.is_skipped(request.place);
    if (!skipped && now.monotonic_us < request.until_us) return false;
    clients_.answer_later(request.session, [&](resp::Writer& reply) {
      skipped ? reply.verbatim("txt", request.loss)
              : reply.error(
                    "INDOUBT The decision to skip the command is not committed yet, but still may be. See INFO raft");
    });
    return true;
  });
  if (requests_.empty()) recovery_.withdraw();
}

}  // namespace redraft::replica
