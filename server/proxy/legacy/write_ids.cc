#include "server/proxy/legacy/write_ids.h"

#include <string>
#include <string_view>

#include "resp/request.h"
#include "server/proxy_protocol/ids.h"
#include "server/proxy_protocol/refusals.h"
#include "server/store/idempotency_table.h"

namespace redraft::proxy {
namespace {

// The writes of a longer pipeline get no ids, because a bulk load would push all other ids out of the leaders' tables.
constexpr std::size_t kGroupsWithIdsMax = 64;
constexpr std::string_view kEarlierAttemptError =
    "-INDOUBT outcome unknown: the leader changed, and the write may or may not take effect\r\n";
constexpr std::string_view kReplyLostError = "-INDOUBT The command has run, but its reply was lost\r\n";
constexpr std::string_view kStaleIdError = "-TRYAGAIN The command did not run, because it was delayed\r\n";

}  // namespace

void WriteIds::sending(RequestGroup& group, const Position& position, const ShardDirectory& routes,
                       const IdResends& leader, std::uint64_t now_ms) {
  if (position.in_flight == 0) may_be_blocked_ = false;
  if (routes.retries_writes() && needs_id(group, position)) {
    assign(group, position.pipelined, leader.leader_time_ms(now_ms), now_ms);
  }
  may_be_blocked_ = may_be_blocked_ || commands::may_block(*group.command);
  group.id.doubts = leader.doubts();
  last_sent_ = &group;
  last_is_lone_script_ = group.has_script && !group.id.request.empty() && !group.id.pipelined;
}

// An exclusive group may change the connection's state, which a stored reply would not repeat. After a blocking
// command, an id could become too old before its write runs.
bool WriteIds::needs_id(const RequestGroup& group, const Position& position) const {
  if (!group.may_write || group.target != RequestGroup::Target::kSlot) return false;
  if (group.has_client_id || group.command->id == commands::CommandId::kMigrate) return false;
  return position.is_batch || (!group.exclusive && !may_be_blocked_ && position.in_flight < kGroupsWithIdsMax);
}

// A group keeps the id of an earlier attempt.
void WriteIds::assign(RequestGroup& group, bool pipelined, std::uint64_t leader_time_ms, std::uint64_t now_ms) {
  if (!group.id.request.empty() || clock_is_wrong_) return;
  // This machine's clock may be wrong, and a script whose id is refused cannot be sent again.
  if (leader_time_ms == 0 && group.has_script) return;
  group.id.time_ms = leader_time_ms != 0 ? leader_time_ms : wall_offset_ms_ + now_ms;
  std::string id = std::to_string(group.id.time_ms).append(protocol::kProxyIdTag);
  id += std::to_string(secret_) + ':' + std::to_string(++count_);
  group.id.pipelined = pipelined;
  if (pipelined) id += protocol::kPipelinedIdEnd;
  group.id.request = resp::encode_request({"CLIENT", "ONCE", id});
}

bool WriteIds::answered(RequestGroup& group, const IdResends& leader, std::uint64_t now_ms) {
  group.id.may_have_run = group.id.may_have_run || leader.doubts() != group.id.doubts;
  if (group.id.may_have_run) group.batchable = false;  // a batch has another id
  std::string& reply = group.replies.back();
  if (group.id.may_have_run && reply.starts_with("-ONCEDONE ")) reply = kReplyLostError;
  const bool too_old = reply.starts_with("-ONCELATE The id is too old");
  if (!too_old && !reply.starts_with("-ERR The time in the id is in the future")) return false;
  // A leader accepts every id with its present time.
  const std::uint64_t leader_ms = leader.leader_time_ms(now_ms);
  if (leader_ms >= group.id.time_ms && leader_ms < group.id.time_ms + store::IdempotencyTable::kCurrent_ms) {
    clock_is_wrong_ = true;
  }
  // A script can return any error, also after writing.
  const bool may_have_run = group.id.may_have_run || group.has_script;
  reply = may_have_run ? kEarlierAttemptError : kStaleIdError;
  if (!may_have_run) group.id = {};
  return !may_have_run && &group == last_sent_ && !group.exclusive;  // a later request must not overtake it
}

void WriteIds::conclude(RequestGroup& group) {
  if (!group.id.may_have_run) return;
  std::string& reply = group.replies.back();
  if (protocol::is_misrouted(reply) || reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-TRYAGAIN ")) {
    reply = kEarlierAttemptError;
  }
}

}  // namespace redraft::proxy
