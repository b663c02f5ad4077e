#include "server/proxy/shared_reads.h"

#include <utility>

#include "base/check.h"

namespace redraft::proxy {

SharedReads::SharedReads(const Conversation& first)
    : opening_(first.opening().replies), to_leader_(first.opening().request) {}

void SharedReads::borrow(Conversation& conversation, std::function<void()> done) {
  ensure(has_room(), "a shared connection takes reads only after its login has succeeded");
  to_leader_.reserve(to_leader_.size() + conversation.to_leader().size());
  Loan& loan = loans_.emplace_back(Loan{&conversation, 0, std::move(done)});
  // Nothing can fail from here on, so the requests and the loans stay consistent.
  to_leader_.append(conversation.to_leader());
  loan.replies = conversation.lend(*this);
}

void SharedReads::forget(const Conversation& conversation) {
  for (Loan& loan : loans_) {
    if (loan.conversation == &conversation) loan.conversation = nullptr;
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
  if (opening_ > 0) {
    --opening_;
    return;
  }
  if (loans_.empty()) return end();
  Loan& loan = loans_.front();
  if (loan.conversation != nullptr) loan.conversation->answer_lent(reply);
  if (--loan.replies > 0) return;
  if (loan.conversation != nullptr) loan.done();
  loans_.pop_front();
}

void SharedReads::end() {
  over_ = true;
  for (const Loan& loan : loans_) {
    if (loan.conversation == nullptr) continue;
    loan.conversation->take_back();
    loan.done();
  }
  loans_.clear();
}

}  // namespace redraft::proxy
