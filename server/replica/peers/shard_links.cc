#include "server/replica/peers/shard_links.h"

#include <utility>

#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kShardLinkUnsentMax = std::size_t{2} << 20;  // in the host's buffers
// A message is dropped if this many bytes already wait to be sent on its link, or to be handled on this node.
constexpr std::size_t kShardLinkQueueMax = std::size_t{128} << 20;
constexpr std::size_t kShardEventBytesMax = std::size_t{256} << 20;

Frame shard_frame(FrameKind kind, std::string_view bytes) {
  Frame frame;
  frame.header.reserve(1 + bytes.size());
  frame.header.push_back(kind);
  frame.header += bytes;
  return frame;
}

}  // namespace

std::uint64_t ShardLinks::dial(const MemberAddress& address) {
  addresses_.add_contact(next_dial_, address);
  return next_dial_++;
}

void ShardLinks::drop(std::uint64_t dialled) {
  addresses_.remove_contact(dialled);
}

std::optional<LinkId> ShardLinks::link(std::uint64_t dialled, Lane lane) const {
  const auto found = dialled_.find({dialled, lane});
  return found == dialled_.end() ? std::nullopt : std::optional(found->second);
}

bool ShardLinks::send(LinkId id, std::string message) {
  const auto found = links_.find(id);
  if (found == links_.end()) return false;
  Link& link = found->second;
  const bool may_skip_queue = link.queue.empty() || link.lane == Lane::kControl;
  if (may_skip_queue && message.size() <= kPieceSize && host_.unsent_bytes(id) < 2 * kShardLinkUnsentMax) {
    return host_.send(id, shard_frame(kShardMessage, message));
  }
  if (link.queued_bytes > kShardLinkQueueMax) return false;
  link.queued_bytes += message.size();
  queued_bytes_ += message.size();
  link.queue.push_back(std::move(message));
  flush(id, link);
  return true;
}

void ShardLinks::flush() {
  if (!has_queued()) return;
  for (auto& [id, link] : links_) flush(id, link);
}

void ShardLinks::flush(LinkId id, Link& link) {
  while (!link.queue.empty() && host_.unsent_bytes(id) < kShardLinkUnsentMax) {
    const std::string_view piece = std::string_view(link.queue.front()).substr(link.sent, kPieceSize);
    const bool last = link.sent + piece.size() == link.queue.front().size();
    if (!host_.send(id, shard_frame(last ? kShardLastPiece : kShardPiece, piece))) return;  // `link_closed` follows
    link.queued_bytes -= piece.size();
    queued_bytes_ -= piece.size();
    link.sent = last ? 0 : link.sent + piece.size();
    if (last) link.queue.pop_front();
  }
}

std::deque<ShardLinks::Event> ShardLinks::take_events() {
  event_bytes_ = 0;
  return std::exchange(events_, {});
}

void ShardLinks::link_ready(const PeerLink& link, bool same_group) {
  links_.try_emplace(link.id, Link{link.lane, link.dialled_node, same_group});
  if (link.dialled_node == 0) return;
  dialled_[{link.dialled_node, link.lane}] = link.id;
  events_.push_back({Event::Kind::kUp, link.id, link.dialled_node});
}

bool ShardLinks::receive(const PeerLink& from, char kind, std::string_view body) {
  const auto found = links_.find(from.id);
  if (found == links_.end() || (kind != kShardMessage && kind != kShardPiece && kind != kShardLastPiece)) return false;
  Link& link = found->second;
  if (kind != kShardMessage) link.incoming += body;
  if (kind == kShardPiece) return true;
  std::string message = kind == kShardMessage ? std::string(body) : std::exchange(link.incoming, {});
  if (event_bytes_ > kShardEventBytesMax) return true;
  event_bytes_ += message.size() + sizeof(Event);
  events_.push_back({Event::Kind::kMessage, from.id, link.dialled, link.same_group, from.peer.address,
                     std::move(message), from.peer.cluster_id});
  return true;
}

void ShardLinks::link_unproven(std::uint64_t dialled) {
  if (dialled >= kShardDialBase) events_.push_back({Event::Kind::kWrongSecret, {}, dialled});
}

void ShardLinks::link_closed(LinkId id, std::uint64_t dialled) {
  if (const auto found = links_.find(id); found != links_.end()) {
    dialled = found->second.dialled;
    queued_bytes_ -= found->second.queued_bytes;
    if (link(dialled, found->second.lane) == id) dialled_.erase({dialled, found->second.lane});
    links_.erase(found);
  }
  if (dialled >= kShardDialBase) events_.push_back({Event::Kind::kDown, id, dialled});
}

}  // namespace redraft::replica
