#pragma once

#include <cstdint>
#include <string>

#include "server/replica/shards/link/shard_calls.h"

namespace redraft::replica {

// On a leader, sends the messages of the shard's MessageOutbox to the home shard, and logs how far they have arrived.
// The home shard's leader logs what it receives.
class MessageForwarder {
 public:
  MessageForwarder(ShardCalls& calls, const Settings& settings);

  // Call it in each event loop iteration, after committed entries were applied.
  void turn();

 private:
  struct Forward;

  void log_progress(const MessageOutbox::Counts& counts);
  void send_batch();
  void receive(const Forward& request, const ShardCalls::Answer& answer);

  ShardCalls& calls_;
  const Settings& settings_;
  MessageOutbox& outbox_;
  std::uint64_t term_ = 0;  // of the last batch
  bool is_sending_ = false;
  std::uint64_t progress_batch_ = 0;  // the group commit batch of the last OutboxChange
  std::uint64_t next_check_us_ = 0;
};

}  // namespace redraft::replica
