#include "server/proxy/routing/ordered_replies.h"

namespace redraft::proxy {

bool OrderedReplies::write(const RequestGroup& group) {
  bool certain = true;
  for (const std::string& reply : group.replies) {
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
    if (shown) bytes_.append(reply);
    certain = certain && (shown || !reply.starts_with("-INDOUBT "));
  }
  return certain;
}

void OrderedReplies::release_pushes() {
  bytes_.append(pushes_);
  std::string().swap(pushes_);
}

}  // namespace redraft::proxy
