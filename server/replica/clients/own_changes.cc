#include "server/replica/clients/own_changes.h"

#include <utility>
#include <vector>

#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/state/connection_id.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

// The connection has the session number 0, which no client has.
std::uint64_t OwnChanges::connection() const {
  return ConnectionId{static_cast<std::uint32_t>(self_.boot), 0}.in_log();
}

OwnChanges::Sent OwnChanges::send(std::span<const UserChange> changes, Finish finish) {
  if (other_shards_->change_catalog(changes, finish)) return Sent::kYes;
  while (!attempts_.empty() && now_.monotonic_us > attempts_.begin()->second.sent_us + Group::kDoubtAfter_us) {
    attempts_.erase(attempts_.begin());
  }
  const Sent sent = log(changes, std::to_string(self_.node), ++last_number_);
  if (sent == Sent::kYes)
    attempts_.emplace(last_number_, Attempt{changes.size(), now_.monotonic_us, std::move(finish)});
  return sent;
}

OwnChanges::Sent OwnChanges::log(std::span<const UserChange> changes, std::string_view requester,
                                 std::uint64_t number) {
  for (const UserChange& change : changes) {
    const CommandHeader header{
        .id = change.settings ? commands::CommandId::kSetSetting : commands::CommandId::kChangeUsers,
        .connection = connection(),
        .number = number};
    std::vector<std::string_view> arguments{requester};
    arguments.insert(arguments.end(), change.words.begin(), change.words.end());
    if (group_.leading()) {
      if (!group_.takes_writes()) return Sent::kNotNow;
      group_.log(header, arguments);
      continue;
    }
    if (!Pipeline::fits(encoded_size(header, arguments))) return Sent::kTooLarge;
    std::string encoded;
    append_command(encoded, header, arguments);
    if (!group_.leader_known() || !peers_.forward(group_.raft()->leader().value, encoded)) return Sent::kNotNow;
  }
  return Sent::kYes;
}

void OwnChanges::applied(const Caller& origin, std::string_view reply) {
  const auto found = origin.connection == connection() ? attempts_.find(origin.number) : attempts_.end();
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  ensure(attempt.unconfirmed > 0, "an attempt ends with its last change");
  if (!attempt.reply.starts_with('-')) attempt.reply = reply;
  if (--attempt.unconfirmed > 0) return;
  const auto done = attempts_.extract(found);
  done.mapped().finish(done.mapped().reply);
}

bool OwnChanges::is_temporary(std::string_view reply) {
  return reply.starts_with("-TRYAGAIN") || reply.starts_with("-INDOUBT") || reply.starts_with("-CLUSTERDOWN");
}

}  // namespace redraft::replica
