#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/store/breather.h"
#include "server/store/shard_state.h"

// Proxied clients subscribe at the home shard, but their transactions and scripts publish on the shard of their keys.
// That shard numbers the messages, and its leader forwards them to the home shard's log until they have arrived
// (docs/internals/shard-services.md#messages-of-proxied-clients).

namespace redraft::replica {

class Replies;

// The second argument of kShardMessages. The third is the encoded record.
namespace shard_messages {
inline constexpr std::string_view kOutbox = "outbox";  // an OutboxChange
inline constexpr std::string_view kBatch = "batch";    // a MessageBatch, in the home shard's log
}  // namespace shard_messages

struct OutboxChange {
  bool is_open = false;
  std::uint64_t forwarded = 0;  // the home shard has the messages up to this number

  void fields(auto& codec) { codec(is_open, forwarded); }
};

// Consecutive messages of one outbox.
struct MessageBatch {
  store::ShardId shard = store::kNoShard;
  std::string group;            // a restored copy of the shard has another group id, and repeats numbers
  std::uint64_t forwarded = 0;  // as far as the sender knows
  std::uint64_t previous = 0;   // the number before the batch; it exceeds `forwarded` if the outbox has dropped some
  std::uint64_t count = 0;
  std::string messages;  // for each: whether the channel is a shard channel, the channel and the text

  void fields(auto& codec) { codec(shard, group, forwarded, previous, count, messages); }
};

// The messages that the home shard may lack. Their numbers are replicated state. The messages themselves are not in
// snapshots, so a node may have only the newest ones.
class MessageOutbox {
 public:
  struct Counts {
    bool is_open = false;  // new messages enter the outbox
    std::uint64_t published = 0;
    std::uint64_t forwarded = 0;

    void fields(auto& codec) { codec(is_open, published, forwarded); }
  };

  // Call it for each new store. `shards` must stay valid until the next call.
  void attach(store::ShardState& shards);
  // Bounds the messages that this node keeps. The newest one is kept in any case.
  void set_limit(std::size_t bytes) { bytes_max_ = bytes; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] Counts counts() const;

  // ---- Applying
  // Call it before each command of a shard that may publish.
  void begin_command(bool is_from_proxy) {
    is_from_proxy_ = is_from_proxy;
    added_ = 0;
  }
  // Returns false if the message is not forwarded.
  bool add(std::string_view channel, std::string_view text, bool sharded);
  // Returns the number of the last message that the command has added, or 0.
  [[nodiscard]] std::uint64_t added() const { return added_; }
  // Applies kShardMessages.
  void apply(commands::Context& context, Replies& replies);

  // ---- The leader's progress, which is ahead of the log
  // Returns the next messages to forward, without the sender's identity.
  [[nodiscard]] MessageBatch next_batch(std::size_t bytes_max) const;
  void confirm(std::uint64_t number) { confirmed_ = std::max(confirmed_, number); }
  [[nodiscard]] std::uint64_t confirmed() const { return confirmed_; }
  // No reply waits for a home shard that has failed to answer.
  void set_home_is_late(bool is_late) { home_is_late_ = is_late; }
  // Returns true if the reply of the command that has added this message must wait.
  [[nodiscard]] bool delays(std::uint64_t number) const { return number > confirmed_ && !home_is_late_; }

 private:
  void save(const Counts& counts);
  void drop_oldest();
  void change(const OutboxChange& change);
  void receive(const MessageBatch& batch, Replies& replies, store::Steps steps);

  store::ShardState* shards_ = nullptr;
  std::deque<std::string> messages_;  // the last one has the number Counts::published
  std::size_t bytes_ = 0;
  std::size_t bytes_max_ = std::size_t{32} << 20;
  bool is_from_proxy_ = false;
  std::uint64_t added_ = 0;
  std::uint64_t confirmed_ = 0;
  bool home_is_late_ = false;
};

}  // namespace redraft::replica
