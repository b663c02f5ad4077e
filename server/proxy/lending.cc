#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/proxy/conversation.h"
#include "server/proxy/shared_reads.h"

// The part of Conversation that multiplexes reads over a shared connection. The client's own connection has nothing in
// flight meanwhile, so its requests stay in order.

namespace redraft::proxy {
namespace {

constexpr std::size_t kLentReadsMax = 64;
constexpr std::size_t kLentBytesMax = std::size_t{8} << 10;

}  // namespace

// A short reply on the client's own connection proves that the leader accepts this client and permits its reads.
void Conversation::note_own_answer(const Request& request, std::string_view reply) {
  if (!request.quick_read) return;
  proven_ = reply.front() != '-' && reply.size() <= kShortReplyMax && answered_.reads_plainly();
  if (!proven_ || !opening_.request.empty()) return;
  opening_ = answered_.login();
  opening_.request.insert(0, basic_greeting());
  ++opening_.replies;
}

bool Conversation::may_lend() const {
  if (!proven_ || queue_.empty() || queue_.size() > kLentReadsMax || !may_send()) return false;
  if (raw_ || knows_no_ids_ || hung_up_ || ahead_ > 0 || passing_ || to_client_.size() > kWholeMax) return false;
  const bool none_has_left = to_leader_.size() == parsed_ - done_;
  return none_has_left && to_leader_.size() <= kLentBytesMax && std::ranges::all_of(queue_, &Request::quick_read);
}

std::size_t Conversation::lend(SharedReads& borrower) {
  ensure(borrower_ == nullptr && !queue_.empty(), "reads are given to one shared connection at a time");
  borrower_ = &borrower;
  to_leader_.clear();
  return queue_.size();
}

void Conversation::answer_lent(std::string_view reply) {
  ensure(borrower_ != nullptr && queue_.front().quick_read, "a shared connection answers only the reads it was given");
  to_client_.append(reply);
  done_ += queue_.front().size;
  queue_.pop_front();
  if (queue_.empty()) borrower_ = nullptr;
}

void Conversation::take_back() {
  borrower_ = nullptr;
  proven_ = false;
  to_leader_.assign(requests_, done_, parsed_ - done_);
}

void Conversation::leave_borrower() {
  if (borrower_ != nullptr) std::exchange(borrower_, nullptr)->forget(*this);
}

}  // namespace redraft::proxy
