#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/parser.h"
#include "server/proxy/client/connection_state.h"
#include "server/proxy/memory/buffers.h"
#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// Consecutive requests that must go to the same shard: a single command, or a transaction, each with the CLIENT ONCE
// and CLIENT CACHING before it. Only the last request of a group uses data. If a transaction arrives in several parts,
// each part is a group.
struct RequestGroup {
  enum class Target : std::uint8_t {
    kLocalShard,
    kSlot,       // the owner of `slot`
    kAnyShard,   // PING and ECHO
    kChannels,   // the shard that has all subscriptions
    kLastWrite,  // the shard that ran the client's last write
    kWatches,    // the shard that has the client's watched keys
    kEveryShard,
    kCursor,  // the shard that has a cursor of FT.AGGREGATE; `slot` holds the low bits of its number
  };
  enum class Progress : std::uint8_t { kWaiting, kSent, kAnswered };

  std::string bytes;
  std::size_t size = 0;  // of `bytes` when the group was formed
  std::size_t count = 0;
  const commands::Command* command = &kUnknownCommand;  // of the last request
  Target target = Target::kLocalShard;
  std::uint32_t slot = 0;
  bool exclusive = false;     // no other group may be in flight with this one, because it may change the state
  bool spans_shards = false;  // it may use more than one shard
  bool batchable = false;     // it behaves the same inside a transaction that is split by shard
  bool may_write = false;
  bool has_script = false;
  bool only_subscriptions = false;      // all its requests are of the SUBSCRIBE family
  bool has_transaction = false;         // or a part of one
  std::optional<ReplyMode> reply_mode;  // that this CLIENT REPLY or RESET sets

  Progress progress = Progress::kWaiting;
  ShardId shard = kOwnShard;  // to which it was last sent
  bool pinned = false;        // it must go to `shard`
  bool watching = false;      // keys were watched at `shard` when it was sent
  bool resendable = true;
  std::size_t bytes_sent = 0;  // before the request was complete
  std::uint32_t redirects = 0;
  std::uint64_t sent_ms = 0;
  std::uint64_t routes_version = 0;  // when it was last sent
  std::uint64_t doubts = 0;          // IdResends::doubts of its connection at that time
  // The requests of earlier groups that prepare this one. If the group moves to another shard, they are sent again.
  ConnectionState::Step preparation;
  std::size_t replies_to_skip = 0;
  std::vector<std::string> replies;
};

// Divides a client's input into groups.
class RequestGrouper {
 public:
  void append(std::string_view bytes) { append_to(input_, bytes); }
  [[nodiscard]] std::size_t trim(std::size_t kept) { return trim_buffer(input_, kept); }
  // Returns the next group, or nothing if no complete request is left. With `joins_subscriptions`, consecutive changes
  // of subscriptions form one group, and so take one round trip.
  [[nodiscard]] std::optional<RequestGroup> next(bool joins_subscriptions = false);
  // Corrects the assumption that every MULTI has succeeded.
  void set_in_transaction(bool open) { in_transaction_ = open; }

  // Returns the input that is in no group yet. After `next` has returned nothing, this is an incomplete request.
  [[nodiscard]] std::string_view rest() const { return std::string_view(input_).substr(begin_); }
  // Returns a lower bound for the size of that request, or SIZE_MAX if it is malformed.
  [[nodiscard]] std::size_t size_of_incomplete() const;
  // Returns where the incomplete request will probably go.
  [[nodiscard]] RequestGroup describe_incomplete() const;
  // Makes the incomplete request a group of its own.
  void isolate_next() { isolates_next_ = true; }

 private:
  using Arguments = std::span<const std::string_view>;

  // Adds a request, and returns true if it ends the group.
  [[nodiscard]] bool add(RequestGroup& group, Arguments arguments, std::string_view raw);
  void move_request(RequestGroup& group, std::size_t size);
  void add_data_command(RequestGroup& group, Arguments arguments);

  std::string input_;
  std::size_t begin_ = 0;
  std::size_t announced_size_ = 0;  // of the incomplete request, at the last call of `next`
  resp::RequestParser parser_ = resp::RequestParser::without_limits();
  bool malformed_ = false;
  bool in_transaction_ = false;
  bool isolates_next_ = false;
  std::vector<std::uint32_t> positions_;
};

}  // namespace redraft::proxy
