#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {

void Pushes::send(Session& session, std::string_view bytes) {
  if (session.closing) return;
  if (running_ > 0) {
    if (!bytes_.ends_with(bytes)) bytes_ += bytes;
    waiting_.push_back({session.id(), bytes_.size() - bytes.size(), bytes.size()});
  } else {
    session.writer().append(bytes);
    report_(session);
  }
  steps_.step(bytes.size());
}

void Pushes::flush() {
  constexpr std::size_t kBytesKept = std::size_t{1} << 20;
  for (; !waiting_.empty(); waiting_.pop_front()) {
    const Waiting& one = waiting_.front();
    if (Session* session = sessions_.find(one.session)) send(*session, {bytes_.data() + one.begin, one.size});
  }
  bytes_.clear();
  if (bytes_.capacity() > kBytesKept) bytes_.shrink_to_fit();
}

}  // namespace redraft::replica
