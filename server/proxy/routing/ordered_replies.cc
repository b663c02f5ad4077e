#include "server/proxy/routing/ordered_replies.h"

#include <utility>

#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

bool OrderedReplies::write(RequestGroup& group) {
  is_inside_reply_ = false;
  bool certain = true;
  for (std::string& reply : group.replies) {
    const bool succeeded = &reply == &group.replies.back() && !reply.starts_with('-');
    bool shown = mode_ == ReplyMode::kOn;
    if (succeeded && group.reply_mode) {
      shown = group.reply_mode == ReplyMode::kOn &&
              (mode_ != ReplyMode::kSkip || group.command->id != commands::CommandId::kReset);
      if (mode_ != ReplyMode::kOff || group.reply_mode == ReplyMode::kOn) mode_ = *group.reply_mode;
    } else if (mode_ == ReplyMode::kSkip) {
      mode_ = ReplyMode::kOn;
    }
    // Confirmations of subscriptions are push messages, which CLIENT REPLY does not suppress.
    if (succeeded && !group.has_transaction && group.command->changes_subscriptions()) shown = true;
    certain = certain && (shown || !protocol::is_in_doubt(reply));
    if (shown) move_to_end(bytes_, std::move(reply));
  }
  return certain;
}

void OrderedReplies::write_part(RequestGroup& group, std::string part) {
  if (!std::exchange(is_inside_reply_, true)) {
    for (std::string& reply : group.replies) move_to_end(bytes_, std::exchange(reply, {}));
  }
  move_to_end(bytes_, std::move(part));
}

void OrderedReplies::release_pushes() {
  if (!is_inside_reply_) move_to_end(bytes_, std::exchange(pushes_, {}));
}

}  // namespace redraft::proxy
