#include "server/replica/clients/writes/forwarded_changes.h"

#include <algorithm>
#include <string>

#include "server/replica/clients/writes/request_encoding.h"

namespace redraft::replica {

ForwardedChanges::ForwardedChanges(const ClientServices& services, ReadyQueue& ready, Redirects& redirects,
                                   Proposer& proposer)
    : ClientComponent(services), ready_(ready), redirects_(redirects), proposer_(proposer) {}

void ForwardedChanges::propose_or_forward(Session& session, const commands::Command& command, Arguments arguments) {
  if (group_.leading()) return proposer_.propose_for(session, command.id, command, arguments);
  const CommandHeader header{
      .id = command.id, .connection = connection_of(self_, session), .number = session.command_number};
  if (!Pipeline::fits(encoded_size(header, arguments))) {  // then it does not fit into a peer frame either
    session.writer().error("ERR A change of more than 1 MB must be sent to the leader");
    return output_.report(session);
  }
  std::string encoded;
  append_command(encoded, header, arguments);
  if (group_.raft() == nullptr || !peers_.forward(group_.raft()->leader().value, encoded)) {
    session.writer().error(redirects_.cluster_down());
    output_.report(session);
    return;
  }
  session.hold(Hold::kBlocked);
  forwarded_.push_back({session.id(), header.number, now_.monotonic_us + Group::kDoubtAfter_us, session.silent});
}

void ForwardedChanges::answer(SessionId session_id, std::uint64_t number, std::string_view reply) {
  const auto found = std::ranges::find_if(
      forwarded_, [&](const Forwarded& one) { return one.session == session_id && one.number == number; });
  if (found == forwarded_.end()) return;
  const bool silent = found->silent;
  forwarded_.erase(found);
  Session* session = sessions_.find(session_id);
  if (session == nullptr) return;
  if (!silent) session->writer().raw(reply);
  output_.report(*session);
  ready_.resume(*session, Hold::kBlocked);
}

void ForwardedChanges::time_out() {
  while (!forwarded_.empty() && now_.monotonic_us >= forwarded_.front().until_us) {
    answer(forwarded_.front().session, forwarded_.front().number,
           "-INDOUBT outcome unknown: the leader has not answered\r\n");
  }
}

}  // namespace redraft::replica
