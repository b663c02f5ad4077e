#include "server/replica/clients/cross_shard/withheld_replies.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "server/commands/scripts.h"

namespace redraft::replica {

bool WithheldReplies::begin(const Session& session, const commands::Command& command, const AttemptId& id,
                            bool is_mset) {
  const auto has_all_keys = [&id](const auto& part) { return part.first == id.shard || part.second.answer->last; };
  if (command.is(commands::kReadonly) || (is_mset && std::ranges::all_of(attempts_.at(id).parts, has_all_keys))) {
    return false;
  }
  output_.withhold_commit_reply(session.id());
  return true;
}

// A node that no longer leads learns from the end of the decision that all parts have run.
bool WithheldReplies::release(Session& session, const commands::Command& command, const AttemptId& id, bool is_late,
                              bool silent, bool caching) {
  const Attempts::Attempt& attempt = attempts_.at(id);
  const auto has_run = [](const auto& part) { return part.second.replies.has_value(); };
  const bool complete = std::ranges::all_of(attempt.parts, has_run) || !state_.store()->shards().decisions.contains(id);
  if (!complete && !is_late) return false;
  {
    const ClientOutput::Reply written(output_, session, silent);
    std::string text = output_.release_reply(session.id());
    resp::Writer reply(text, session.writer().protocol());
    complete ? session.writer().take(reply) : session.write_own_error(session.writer(), kUndeliveredError);
  }
  // The keys that the request has read here may have changed, and been invalidated, while the reply was withheld.
  const bool may_have_read = command.id == commands::CommandId::kExec || commands::is_script_call(command);
  if (session.tracking == nullptr || session.tracking->broadcast || !may_have_read) return true;
  for (const std::string& key : attempt.parts.at(id.shard).request.keys) {
    const std::array<std::string_view, 2> read{"get", key};
    events_.remember_read(session, *commands::find_command(read), read, caching);
    events_.invalidate(key);
  }
  return true;
}

}  // namespace redraft::replica
