#include "server/replica/shards/link/link_window.h"

#include <algorithm>

#include "base/check.h"

namespace redraft::replica {

bool LinkWindow::enter(SessionId session, std::uint64_t bytes, const Keys& keys) {
  ensure(bytes != 0, "only a request that sends something needs the window");
  if (requests_.contains(session)) return contains(session);
  requests_[session] = {++last_ticket_, bytes, keys};
  queue_[last_ticket_] = session;
  return queue_.size() == 1 && !admit_queued().empty();
}

std::vector<SessionId> LinkWindow::leave(SessionId session) {
  const auto left = requests_.extract(session);
  if (left.empty()) return {};
  if (queue_.erase(left.mapped().ticket) == 0) {
    ensure(left.mapped().bytes <= bytes_, "the window counts the bytes of each request inside");
    bytes_ -= left.mapped().bytes;
    for (const std::uint32_t key : left.mapped().keys) keys_.erase(key);
  }
  return admit_queued();
}

bool LinkWindow::contains(SessionId session) const {
  const auto request = requests_.find(session);
  return request != requests_.end() && !queue_.contains(request->second.ticket);
}

std::vector<SessionId> LinkWindow::admit_queued() {
  std::vector<SessionId> entered;
  for (; !queue_.empty(); queue_.erase(queue_.begin())) {
    const Request& first = requests_.at(queue_.begin()->second);
    if (bytes_ != 0 && bytes_ + first.bytes > kBytes) break;
    if (std::ranges::any_of(first.keys, [this](std::uint32_t key) { return keys_.contains(key); })) break;
    bytes_ += first.bytes;
    keys_.insert(first.keys.begin(), first.keys.end());
    entered.push_back(queue_.begin()->second);
  }
  ensure(bytes_ <= kBytes || requests_.size() == queue_.size() + 1, "only a single request may exceed the window");
  ensure(bytes_ != 0 || (queue_.empty() && keys_.empty()), "an empty window holds up no request");
  return entered;
}

}  // namespace redraft::replica
