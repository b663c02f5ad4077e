#include "server/replica/shards/services/shard_publisher.h"

#include <algorithm>

namespace redraft::replica {
namespace {

// Each of the two queues drops messages while it holds this many bytes. The numbers reveal the loss.
constexpr std::size_t kPublishQueueMax = std::size_t{64} << 20;
// A node without new messages repeats its newest number, so that the loss of its last batch is detected too. The
// interval grows from the first to the second of these.
constexpr std::uint64_t kAnnounceFirst_us = 1'000'000;
constexpr std::uint64_t kAnnounceIntervalMax_us = 16'000'000;
constexpr std::uint64_t kNeverAnnounce = ~std::uint64_t{0};
constexpr std::size_t kForwardedBytesMax = std::size_t{4} << 20;
constexpr std::size_t kForwardedBatchesMax = 8192;
constexpr std::uint64_t kResentAgeMax_us = 30'000'000;
constexpr std::uint64_t kResendWait_us = 1'000'000;
// The request is repeated, because a new leader's link to the other leader may not be ready yet.
constexpr std::uint64_t kAskAgain_us = 100'000;

// The start of a batch. A batch without messages is an announcement, and has no number of its own. A header without a
// node is a leader's request to resend, and its age is the time for which that leader has been a member.
struct PublishHeader {
  store::ShardId shard = store::kNoShard;
  std::uint64_t node = 0;
  std::uint64_t boot = 0;
  std::uint64_t previous = 0;  // the number of the batch before this one, or 0 if there is none in this boot
  std::uint64_t previous_age_us = 0;

  void fields(auto& codec) { codec(shard, node, boot, previous, previous_age_us); }
};

}  // namespace

void ShardPublisher::publish(std::string_view channel, std::string_view text) {
  if (unsent_.size() > kPublishQueueMax) {
    unsent_ = {};
    dropped_ = true;
  }
  unsent_.bytes(channel).bytes(text);
}

void ShardPublisher::keep(std::string_view batch, bool from_leader) {
  if (received_bytes_ > kPublishQueueMax) return;
  received_.push_back({std::string(batch), from_leader});
  received_bytes_ += sizeof(Received) + batch.size();
}

void ShardPublisher::turn(const Position& position) {
  if (std::exchange(shard_, position.shard) != position.shard) {
    listening_since_us_ = position.now_us;
    announce_at_us_ = position.now_us + kAnnounceFirst_us;
  }
  if (position.leader != 0 && (unsent_.size() > 0 || position.now_us >= announce_at_us_)) send_batch(position);
  if (!held_.empty() && position.now_us >= held_until_us_) {
    asked_.clear();
    held_bytes_ = 0;
    for (const Received& held : std::exchange(held_, {})) receive(position, held);
  }
  if (received_.empty()) return;
  received_bytes_ = 0;
  for (const Received& received : std::exchange(received_, {})) receive(position, received);
}

void ShardPublisher::stop() {
  if (shard_ == store::kNoShard && received_.empty()) return;
  shard_ = store::kNoShard;
  unsent_ = {};
  number_ = 0;
  received_.clear();
  received_bytes_ = 0;
  sources_.clear();
  forwarded_.clear();
  held_.clear();
  asked_.clear();
  forwarded_bytes_ = held_bytes_ = 0;
}

void ShardPublisher::send_batch(const Position& position) {
  if (std::exchange(dropped_, false)) {
    ++number_;
    sent_us_ = position.now_us;
  }
  const PublishHeader header{position.shard, position.node, position.boot, number_, position.now_us - sent_us_};
  if (unsent_.size() > 0) {
    ++number_;
    sent_us_ = position.now_us;
  }
  // A node that has published nothing announces only its new boot, for a while.
  const std::uint64_t idle_us = position.now_us - std::max(sent_us_, listening_since_us_);
  announce_at_us_ = number_ == 0 && idle_us > kAnnounceIntervalMax_us
                        ? kNeverAnnounce
                        : position.now_us + std::clamp(idle_us, kAnnounceFirst_us, kAnnounceIntervalMax_us);
  const std::string batch = store::encode(header) + unsent_.take();
  position.leader == position.node ? forward(position, batch) : owner_.send_to_member(position.leader, batch);
}

void ShardPublisher::forward(const Position& position, std::string_view batch) {
  owner_.send_to_other_shards(batch);
  if (batch.size() > kForwardedBytesMax) return;
  forwarded_.push_back({std::string(batch), position.now_us});
  forwarded_bytes_ += batch.size();
  for (; forwarded_bytes_ > kForwardedBytesMax || forwarded_.size() > kForwardedBatchesMax; forwarded_.pop_front()) {
    forwarded_bytes_ -= forwarded_.front().batch.size();
  }
}

// Resends the batches of the time for which the asking leader has been a member. That leader judges by their ages that
// the batches before them were not meant for it, so the time is extended by the length of a slow round trip.
void ShardPublisher::resend(const Position& position, ShardId to, std::uint64_t member_for_us) {
  const std::uint64_t age_max_us = std::min(member_for_us, kResentAgeMax_us) + kAskAgain_us;
  for (const Forwarded& old : forwarded_) {
    const std::uint64_t age_us = position.now_us - old.sent_us;
    if (age_us > age_max_us) continue;
    store::Decoder from(old.batch);
    auto header = from.read<PublishHeader>();
    const std::size_t header_size = std::min(store::encode(header).size(), old.batch.size());
    header.previous_age_us += age_us;
    owner_.send_to_shard(to, store::encode(header).append(old.batch, header_size));
  }
}

void ShardPublisher::hold(const Position& position, ShardId source, const Received& received) {
  if (held_.empty()) held_until_us_ = position.now_us + kAskAgain_us;
  held_.push_back(
      {received.batch, true, received.give_up_us != 0 ? received.give_up_us : position.now_us + kResendWait_us});
  held_bytes_ += sizeof(Received) + received.batch.size();
  const PublishHeader request{.shard = position.shard, .previous_age_us = position.now_us - listening_since_us_};
  if (asked_.insert(source).second) owner_.send_to_shard(source, store::encode(request));
}

void ShardPublisher::receive(const Position& position, const Received& received) {
  store::Decoder from(received.batch);
  const auto header = from.read<PublishHeader>();
  if (!from.ok()) return;
  if (header.shard == position.shard) {
    if (!received.from_leader && position.leader == position.node) forward(position, received.batch);
    return;
  }
  if (header.node == 0) return resend(position, header.shard, header.previous_age_us);
  Source& source = sources_[{header.shard, header.node}];
  if (header.boot < source.boot) return;
  if (header.boot > source.boot) {
    // Nobody can tell what a node published between its last batch that arrived here and its restart.
    if (source.number != 0) owner_.publisher_restarted(header.shard);
    source = {.boot = header.boot};
  }
  if (header.previous < source.number) return;  // a duplicate, or it was overtaken and reported as lost
  // Batches from before this node was a member were not meant for its subscribers.
  const bool lost = header.previous > source.number && header.previous_age_us <= position.now_us - listening_since_us_;
  const bool may_wait = received.give_up_us == 0 || position.now_us < received.give_up_us;
  if (lost && received.from_leader && may_wait && held_bytes_ < kPublishQueueMax) {
    return hold(position, header.shard, received);
  }
  if (received.from_leader) owner_.send_to_members(received.batch);
  source.number = header.previous + (from.more() ? 1 : 0);
  if (lost) owner_.missed(header.shard);
  while (from.more()) {
    const std::string_view channel = from.bytes();
    const std::string_view text = from.bytes();
    from.ok() ? owner_.deliver(channel, text) : owner_.missed(header.shard);
  }
}

}  // namespace redraft::replica
