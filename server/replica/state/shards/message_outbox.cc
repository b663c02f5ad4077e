#include "server/replica/state/shards/message_outbox.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/shards/call_reply.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {
namespace {

// The names of the records in ShardState::records.
constexpr std::string_view kOutboxRecord = "messages/outbox";
// By shard, at the home shard: that shard's group, and the number of its last message that was published here.
constexpr std::string_view kReceivedRecord = "messages/received/";
// The home shard delivers a batch to all subscribers in one command.
constexpr std::size_t kBatchMessagesMax = 512;

}  // namespace

void MessageOutbox::attach(store::ShardState& shards) {
  shards_ = &shards;
  messages_.clear();
  bytes_ = 0;
  begin_command(false);
  confirmed_ = counts().forwarded;
}

MessageOutbox::Counts MessageOutbox::counts() const {
  return store::decode<Counts>(find_record(*shards_, kOutboxRecord)).value_or(Counts{});
}

void MessageOutbox::save(const Counts& counts) {
  shards_->records[std::string(kOutboxRecord)] = store::encode(counts);
}

bool MessageOutbox::add(std::string_view channel, std::string_view text, bool sharded) {
  if (!is_from_proxy_ || !shards_->several) return false;
  Counts present = counts();
  if (!present.is_open) return false;
  added_ = ++present.published;
  save(present);
  bytes_ += sizeof(std::string) + messages_.emplace_back(store::encode(sharded, channel, text)).size();
  while (bytes_ > bytes_max_ && messages_.size() > 1) drop_oldest();
  return true;
}

void MessageOutbox::drop_oldest() {
  bytes_ -= sizeof(std::string) + messages_.front().size();
  messages_.pop_front();
}

MessageBatch MessageOutbox::next_batch(std::size_t bytes_max) const {
  const std::uint64_t dropped = counts().published - messages_.size();
  MessageBatch batch;
  batch.forwarded = confirmed_;
  batch.previous = std::max(confirmed_, dropped);
  const std::size_t first = batch.previous - dropped;
  const std::size_t end = std::min(messages_.size(), first + kBatchMessagesMax);
  for (std::size_t i = first; i < end && batch.messages.size() < bytes_max; ++i) {
    batch.messages += messages_[i];
    ++batch.count;
  }
  return batch;
}

void MessageOutbox::apply(commands::Context& context, Replies& replies) {
  ensure(context.arguments.size() == 3, "the leader has encoded the shard's messages that it logged");
  if (context.arguments[1] == shard_messages::kOutbox) {
    return change(store::decode<OutboxChange>(context.arguments[2]).value());
  }
  receive(store::decode<MessageBatch>(context.arguments[2]).value(), replies, store::Steps(context.breather));
  replies.change_applied(context, CallReply::done().encode());
}

void MessageOutbox::change(const OutboxChange& change) {
  Counts present = counts();
  present.is_open = change.is_open;
  present.forwarded = std::clamp(change.forwarded, present.forwarded, present.published);
  save(present);
  confirm(present.forwarded);
  while (messages_.size() > present.published - present.forwarded) drop_oldest();
}

// A new leader of the sending shard repeats the messages whose arrival its predecessor has not logged.
void MessageOutbox::receive(const MessageBatch& batch, Replies& replies, store::Steps steps) {
  using Received = std::pair<std::string, std::uint64_t>;
  std::string& record = shards_->records[numbered_record(kReceivedRecord, batch.shard)];
  const Received before = store::decode<Received>(record).value_or(Received{});
  const bool is_known = before.first == batch.group && !planted::is(planted::Bug::kMessageForwardedTwice);
  const std::uint64_t received = std::max(batch.forwarded, is_known ? before.second : 0);
  record = store::encode(batch.group, std::max(received, batch.previous + batch.count));
  if (batch.previous > received) replies.forwarded_messages_lost(batch.shard);
  store::Decoder from(batch.messages);
  for (std::uint64_t number = batch.previous + 1; from.more(); ++number) {
    const bool sharded = from.flag();
    const std::string_view channel = from.bytes();
    const std::string_view text = from.bytes();
    steps.step(text.size());
    if (number > received && from.ok()) replies.deliver(channel, text, sharded, MessageRoute::kFromOtherShard);
  }
}

}  // namespace redraft::replica
