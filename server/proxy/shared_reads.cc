#include "server/proxy/shared_reads.h"

#include <utility>

#include "base/check.h"

namespace redraft::proxy {

SharedReads::SharedReads(const Conversation& first)
    : logins_pending_(first.login_step().replies), to_leader_(first.login_step().request) {}

void SharedReads::add(Conversation& conversation, std::function<void()> done) {
  ensure(has_room(), "a shared connection takes reads only after its login has succeeded");
  to_leader_.reserve(to_leader_.size() + conversation.to_leader().size());
  Batch& batch = batches_.emplace_back(Batch{&conversation, 0, std::move(done)});
  // Nothing can fail from here on, so the requests and the loans stay consistent.
  to_leader_.append(conversation.to_leader());
  batch.replies = conversation.share_reads(*this);
}

void SharedReads::forget(const Conversation& conversation) {
  for (Batch& batch : batches_) {
    if (batch.conversation == &conversation) batch.conversation = nullptr;
  }
}

void SharedReads::from_leader(std::string_view bytes) {
  while (!bytes.empty() && !over_) {
    const std::string_view part = bytes.substr(0, scanner_.scan(bytes));
    bytes.remove_prefix(part.size());
    if (partial_.size() + part.size() > Conversation::kShortReplyMax) return end();
    if (!scanner_.ended()) {
      partial_.append(part);
    } else if (partial_.empty()) {
      take(part);
    } else {
      take(std::exchange(partial_, {}).append(part));
    }
  }
}

void SharedReads::take(std::string_view reply) {
  // Any error other than WRONGTYPE may be caused by this connection instead of the command.
  if (reply.front() == '-' && !reply.starts_with("-WRONGTYPE ")) return end();
  if (logins_pending_ > 0) {
    --logins_pending_;
    return;
  }
  if (batches_.empty()) return end();
  Batch& batch = batches_.front();
  if (batch.conversation != nullptr) batch.conversation->answer_shared_read(reply);
  if (--batch.replies > 0) return;
  if (batch.conversation != nullptr) batch.done();
  batches_.pop_front();
}

void SharedReads::end() {
  over_ = true;
  for (const Batch& batch : batches_) {
    if (batch.conversation == nullptr) continue;
    batch.conversation->unshare_reads();
    batch.done();
  }
  batches_.clear();
}

}  // namespace redraft::proxy
