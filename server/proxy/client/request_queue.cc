#include "server/proxy/client/request_queue.h"

#include <utility>

#include "base/check.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

// Scripts and transactions count, because only the leader knows whether they write.
bool may_need_read_barrier(const commands::Command& command) {
  if (command.id == commands::CommandId::kExec || command.id == commands::CommandId::kWatch) return true;
  return command.where == commands::Where::kLeader && !command.is(commands::kWrite);
}

}  // namespace

void RequestQueue::append(std::string_view bytes, std::uint64_t now_ms) {
  if (answered_ == bytes_.size()) waiting_since_ms_ = now_ms;
  append_to(bytes_, bytes);
}

void RequestQueue::push(SentRequest&& request, std::uint64_t now_ms) {
  if (in_flight_.empty() && !oldest_.interrupted) oldest_.since_ms = now_ms;
  may_await_read_ = may_await_read() || may_need_read_barrier(*request.command);
  mark_sent(request.size);
  in_flight_.push_back(std::move(request));
}

void RequestQueue::mark_sent(std::size_t size) {
  sent_ += size;
  ensure(sent_ <= bytes_.size(), "a request is received before it is sent");
}

void RequestQueue::skip(std::size_t size) {
  mark_sent(size);
  (in_flight_.empty() ? answered_ : in_flight_.back().size) += size;
}

void RequestQueue::pop(std::uint64_t now_ms) {
  answered_ += in_flight_.front().size;
  in_flight_.pop_front();
  ensure(in_flight_.empty() ? answered_ == sent_ : answered_ < sent_, "the bytes in flight are those of the requests");
  oldest_.since_ms = answered_ms_ = now_ms;
  oldest_.interrupted = oldest_.blocked = false;
  oldest_.rank = 0;
  oldest_.retry_as.clear();
}

void RequestQueue::on_note(const protocol::Note& note) {
  if (in_flight_.empty() || !commands::may_block(*in_flight_.front().command)) return;
  if (note.as<protocol::note::Blocked>()) oldest_.blocked = true;
  if (const auto rank = note.as<protocol::note::Rank>()) oldest_.rank = rank->rank;
  if (const auto retry = note.as<protocol::note::RetryAs>()) {
    oldest_.retry_as = retry->request;
    oldest_.blocked = true;
  }
}

bool RequestQueue::oldest_may_block() const {
  return any_in_flight() && commands::may_block(*in_flight_.front().command) && !in_flight_.front().queued;
}

void RequestQueue::rewind() {
  in_flight_.clear();
  sent_ = answered_;
}

std::deque<SentRequest> RequestQueue::withdraw() {
  ensure(any_in_flight(), "only requests in flight are withdrawn");
  oldest_.interrupted = oldest_may_block();
  sent_ = answered_;
  return std::exchange(in_flight_, {});
}

void RequestQueue::reinstate(std::deque<SentRequest> requests) {
  ensure(in_flight_.empty(), "no request overtakes the withdrawn ones");
  for (const SentRequest& request : requests) mark_sent(request.size);
  in_flight_ = std::move(requests);
}

std::string RequestQueue::take_unsent() {
  ensure(in_flight_.empty(), "a request in flight stays until it is answered");
  std::string requests(unsent());
  auto parser = resp::RequestParser::without_limits();
  if (!oldest_.retry_as.empty() && begins_with_request(parser, requests)) {
    requests.replace(0, parser.consumed(), oldest_.retry_as);
  }
  bytes_.clear();
  answered_ = sent_ = 0;
  oldest_ = {};
  return requests;
}

void RequestQueue::compact() {
  if (answered_ < bytes_.size() - answered_) return;
  bytes_.erase(0, answered_);
  sent_ -= std::exchange(answered_, 0);
}

}  // namespace redraft::proxy
