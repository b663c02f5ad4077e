#include "server/replica/shards/services/message_forwarder.h"

#include <algorithm>
#include <array>
#include <utility>

namespace redraft::replica {
namespace {

constexpr std::size_t kForwardedBytesPerBatch = std::size_t{512} << 10;
// No client waits for the progress in this shard's log, so it shares an entry with other commands.
constexpr std::uint64_t kProgressInterval_us = 100'000;
// A batch is sent again after this time, because the home shard's leader may hang.
constexpr std::uint64_t kForwardAgain_us = 500'000;
constexpr std::uint64_t kSlowestForwardedBytesPerUs = 2;

}  // namespace

struct MessageForwarder::Forward {
  static constexpr RequestId kId{ShardChannel::kPublish, 3};
  MessageBatch batch;

  void fields(auto& codec) { codec(batch); }
};

MessageForwarder::MessageForwarder(ShardCalls& calls, const Settings& settings)
    : calls_(calls), settings_(settings), outbox_(calls.group().state().outbox()) {
  calls_.handle(this, &MessageForwarder::receive);
}

void MessageForwarder::turn() {
  if (!calls_.leads() || !calls_.shard().active()) return;
  const MessageOutbox::Counts counts = outbox_.counts();
  if (!calls_.shard().several || calls_.leads_home()) outbox_.confirm(counts.published);  // nobody else needs them
  const bool has_work = outbox_.confirmed() < counts.published;
  if (!has_work || std::exchange(term_, calls_.term()) != calls_.term()) outbox_.set_home_is_late(false);
  if (has_work && !is_sending_) send_batch();
  log_progress(counts);
}

void MessageForwarder::log_progress(const MessageOutbox::Counts& counts) {
  Group& group = calls_.group();
  if (group.resolved_batch() < progress_batch_ || !group.takes_writes()) return;
  if (counts.is_open && calls_.now_us() < next_check_us_) return;
  next_check_us_ = calls_.now_us() + kProgressInterval_us;
  const OutboxChange change{calls_.shard().several && !calls_.leads_home() && settings_.values().logs_publish,
                            outbox_.confirmed()};
  if (change.is_open == counts.is_open && change.forwarded == counts.forwarded) return;
  const std::string encoded = store::encode(change);
  const std::array<std::string_view, 3> words{"messages", shard_messages::kOutbox, encoded};
  group.log_deferred({.id = commands::CommandId::kShardMessages}, words,
                     change.is_open == counts.is_open ? kProgressInterval_us : 0);
  progress_batch_ = group.open_batch();
}

void MessageForwarder::send_batch() {
  Forward request{outbox_.next_batch(kForwardedBytesPerBatch)};
  request.batch.shard = calls_.shard().self;
  request.batch.group = calls_.group_id();
  const std::uint64_t transfer_us = request.batch.messages.size() / kSlowestForwardedBytesPerUs;
  const auto answered = [this, term = term_, group = request.batch.group,
                         last = request.batch.previous + request.batch.count](const CallReply& reply) {
    if (reply.is_done() && group == calls_.group_id()) outbox_.confirm(last);
    if (term == term_) outbox_.set_home_is_late(!reply.is_done());
    if (reply.is_failed()) return calls_.after(kForwardAgain_us, [this] { is_sending_ = false; });
    is_sending_ = false;
  };
  is_sending_ = true;
  // Replies wait for the home shard as long as a PUBLISH would.
  const std::uint64_t patience_us = std::max(failover_us(settings_), ShardCalls::kPatience_us);
  calls_.repeat({ShardCalls::kHome, request, patience_us + transfer_us, kForwardAgain_us + transfer_us}, answered);
}

void MessageForwarder::receive(const Forward& request, const ShardCalls::Answer& answer) {
  if (!calls_.leads_home()) return answer(CallReply::retry());
  if (!calls_.group().room_for(std::min(request.batch.messages.size(), kPayloadMax))) return answer(CallReply::retry());
  const std::array<std::string, 2> words{std::string(shard_messages::kBatch), store::encode(request.batch)};
  calls_.log(commands::CommandId::kShardMessages, words, [answer](std::optional<std::string_view> reply) {
    answer(reply ? CallReply::decode(*reply) : CallReply::retry());
  });
}

}  // namespace redraft::replica
