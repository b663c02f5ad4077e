#include "server/replica/subscribers/pushes.h"

namespace redraft::replica {
namespace {

// The writer asks its gate only about large buffers, but one message can grow the small ones of thousands of clients.
bool has_room(const Session& session, std::size_t bytes) {
  const std::size_t size = session.output().size() + bytes;
  const resp::Writer::Gate& gate = session.writer().gate();
  return size <= session.output().capacity() || size >= resp::Writer::kBlockBytes || !gate || gate(size, size);
}

}  // namespace

void Pushes::send(Session& session, std::string_view bytes) {
  if (session.closing || session.evicted) return;
  if (running_ > 0) {
    if (!bytes_.ends_with(bytes)) bytes_ += bytes;
    waiting_.push_back({session.id(), bytes_.size() - bytes.size(), bytes.size()});
  } else {
    session.evicted = !has_room(session, bytes.size());
    if (!session.evicted) session.writer().append(bytes);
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
