#include "server/proxy/write_ids.h"

#include <string>
#include <string_view>

#include "resp/request.h"
#include "server/proxy/node_protocol.h"
#include "server/store/idempotency_table.h"

namespace redraft::proxy {
namespace {

constexpr std::string_view kEarlierAttemptError =
    "-INDOUBT outcome unknown: the leader changed, and the write may or may not take effect\r\n";
constexpr std::string_view kReplyLostError = "-INDOUBT The command has run, but its reply was lost\r\n";
constexpr std::string_view kStaleIdError = "-TRYAGAIN The command did not run, because it was delayed\r\n";

}  // namespace

void WriteIds::assign(RequestGroup& group, const ProxiedConnection& connection, bool pipelined, std::uint64_t now_ms) {
  if (!group.id.request.empty() || clock_is_wrong_) return;
  // This machine's clock may be wrong, and a script whose id is refused cannot be sent again.
  if (connection.leader_time_ms() == 0 && group.has_script) return;
  group.id.time_ms = connection.leader_time_ms() != 0 ? connection.leader_time_ms() : wall_offset_ms_ + now_ms;
  std::string id = std::to_string(group.id.time_ms).append(kProxyIdTag);
  id += std::to_string(secret_) + ':' + std::to_string(++count_);
  group.id.pipelined = pipelined;
  if (pipelined) id += kPipelinedIdEnd;
  group.id.request = resp::encode_request({"CLIENT", "ONCE", id});
}

bool WriteIds::answered(RequestGroup& group, const ProxiedConnection& connection) {
  group.id.may_have_run = group.id.may_have_run || connection.doubts() != group.id.doubts;
  if (group.id.may_have_run) group.batchable = false;  // a batch has another id
  std::string& reply = group.replies.back();
  if (group.id.may_have_run && reply.starts_with("-ONCEDONE ")) reply = kReplyLostError;
  const bool too_old = reply.starts_with("-ONCELATE The id is too old");
  if (!too_old && !reply.starts_with("-ERR The time in the id is in the future")) return false;
  // A leader accepts every id with its present time.
  const std::uint64_t now_ms = connection.leader_time_ms();
  if (now_ms >= group.id.time_ms && now_ms < group.id.time_ms + store::IdempotencyTable::kCurrent_ms) {
    clock_is_wrong_ = true;
  }
  // A script can return any error, also after writing.
  const bool may_have_run = group.id.may_have_run || group.has_script;
  reply = may_have_run ? kEarlierAttemptError : kStaleIdError;
  if (!may_have_run) group.id = {};
  return !may_have_run;
}

void WriteIds::conclude(RequestGroup& group) {
  if (!group.id.may_have_run) return;
  std::string& reply = group.replies.back();
  if (is_misrouted(reply) || reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-TRYAGAIN ")) {
    reply = kEarlierAttemptError;
  }
}

}  // namespace redraft::proxy
