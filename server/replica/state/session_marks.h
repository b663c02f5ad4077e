#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

// Marks a logged command as a request of a proxy's session (store::SessionTable). The session is the command's
// connection in the term `term`. The mark takes all but the lowest three bits of the command's first detail
// (docs/internals/entry-payload.md).
struct SessionMark {
  std::uint64_t term = 0;       // 0: the command belongs to no session
  std::uint64_t confirmed = 0;  // the proxy has the replies up to this request
  bool resp3 = false;
  bool reply_is_local = false;  // only the client's own node can produce the reply
  bool may_defer = false;       // the proxy can send the request again; needs kSessionReplyBudget
  bool is_measured = false;     // the request is a read, which is deferred unless it is short; needs kMeasuredReads

  static constexpr std::uint64_t kResp3 = 8;
  static constexpr std::uint64_t kReplyIsLocal = 16;
  static constexpr std::uint64_t kMayDefer = 32;
  static constexpr std::uint64_t kIsMeasured = 64;
  static constexpr int kDistanceShift = 8;  // of the number of the request minus `confirmed`; 0 confirms nothing
  static constexpr int kTermShift = 32;
  static constexpr std::uint64_t kDistanceMax = (std::uint64_t{1} << (kTermShift - kDistanceShift)) - 1;
};

inline void add_mark(const SessionMark& mark, CommandHeader& header) {
  const std::uint64_t distance = header.number - std::min(mark.confirmed, header.number - 1);
  header.details[0] |= mark.term << SessionMark::kTermShift |
                       (distance <= SessionMark::kDistanceMax ? distance << SessionMark::kDistanceShift : 0) |
                       (mark.resp3 ? SessionMark::kResp3 : 0) | (mark.reply_is_local ? SessionMark::kReplyIsLocal : 0) |
                       (mark.may_defer ? SessionMark::kMayDefer : 0) |
                       (mark.is_measured ? SessionMark::kIsMeasured : 0);
}

// Removes the mark from a logged command and returns it. A fragment has none, but the command in it may.
[[nodiscard]] inline SessionMark take_mark(CommandHeader& header) {
  const std::uint64_t bits = header.details[0];
  if (bits >> SessionMark::kTermShift == 0 || header.id == commands::CommandId::kFragment) return {};
  header.details[0] &= SessionMark::kResp3 - 1;
  const std::uint64_t distance = bits >> SessionMark::kDistanceShift & SessionMark::kDistanceMax;
  return {.term = bits >> SessionMark::kTermShift,
          .confirmed = distance == 0 ? 0 : header.number - distance,
          .resp3 = (bits & SessionMark::kResp3) != 0,
          .reply_is_local = (bits & SessionMark::kReplyIsLocal) != 0,
          .may_defer = (bits & SessionMark::kMayDefer) != 0,
          .is_measured = (bits & SessionMark::kIsMeasured) != 0};
}

// The first argument of a kProxySession command, whose header names the session's connection.
namespace session_change {
// The command has a mark, which confirms replies. A leader of release 0.4.0 adds the number and the reply of each
// request that it has answered without the log.
inline constexpr std::string_view kReplies = "replies";
// The second argument is the session's term.
inline constexpr std::string_view kClose = "close";
inline constexpr std::string_view kEnd = "end";
// The second argument is a script that the connection has sent with EVAL or EVAL_RO.
inline constexpr std::string_view kScript = "script";
}  // namespace session_change

}  // namespace redraft::replica
