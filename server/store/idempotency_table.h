#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "server/store/waiters.h"

namespace redraft::store {

// Stores the replies of idempotent commands (CLIENT ONCE) by id, so that a retried command runs only once. This table
// is replicated state.
//
// An id begins with the time at which its client created it, and ids are dropped in the order of these times, one whole
// second at once. So an id that is not in the table may have been used only if its time is within or before the newest
// dropped second. This holds regardless of the clients' clocks. Times are wall-clock time in milliseconds.
//
// Snapshots and digests represent the table as settings of the store, which nodes at feature level 1 preserve without
// interpreting them. Entries at that level must not change the table.
class IdempotencyTable {
 public:
  struct Id {
    std::uint64_t made_ms = 0;
    std::uint64_t hash = 0;  // hash of the id's whole text
    friend auto operator<=>(const Id&, const Id&) = default;
  };
  // Parses an id of the form "<milliseconds>-<anything>".
  [[nodiscard]] static std::optional<Id> read(std::string_view text);

  struct Answer {
    std::uint64_t index = 0;  // log index of the entry in which the command ran
    bool resp3 = false;
    std::optional<std::string> reply;  // unset if the reply was too large, or was dropped to free memory
  };
  static constexpr std::string_view kReplyNotKept = "ONCEDONE The command has run, and its reply is not kept";
  enum class Use : std::uint8_t { kNever, kAnswered, kForgotten, kTooNew };
  // How the number of ids is bounded.
  enum class Policy : std::uint8_t {
    // Feature level 2: all ids share kIdsMax, so ids from a fast clock can push out those that are current.
    kOneLimit,
    // Ids with a time in the future have separate limits, and the ids of the last few seconds are always kept.
    kSeparateLimits,
  };
  // Returns the status of `id`. Fills in `answer` if the result is kAnswered.
  [[nodiscard]] Use look_up(const Id& id, std::uint64_t now_ms, Answer& answer,
                            Policy policy = Policy::kSeparateLimits) const;
  // Finds an id that has no timestamp of its own and was therefore added with the time of its use. Returns the newest
  // id with this hash since `since_ms`.
  [[nodiscard]] std::optional<Id> find(std::uint64_t hash, std::uint64_t since_ms) const;
  void add(const Id& id, std::uint64_t index, bool resp3, std::optional<std::string_view> reply);
  // Drops the ids that are too old or too many. Call it for every entry, before its commands.
  void forget(std::uint64_t now_ms, Policy policy = Policy::kSeparateLimits);

  // ---- Blocking commands with an id. Such a command does not count as run until it is served.
  struct Asked {
    Id id;
    bool resp3 = false;
  };
  void wait(const WaiterId& waiter, const Asked& asked);
  // Removes a blocked command and returns its id, which may be used again unless the caller then calls `add`.
  std::optional<Asked> end_wait(const WaiterId& waiter);
  [[nodiscard]] std::optional<WaiterId> waiter_of(const Id& id) const;
  void end_all_waits();

  // ---- Copying the table to another shard, which takes over slots

  // How many ids of each second have been exported.
  using ExportCursor = std::map<std::uint64_t, std::size_t>;
  // Encodes about `bytes_max` bytes of the ids that follow `cursor`, and advances it. `complete` tells whether these
  // were the last ones.
  [[nodiscard]] std::string export_ids(ExportCursor& cursor, std::size_t bytes_max, bool& complete) const;
  // Adds exported ids. Returns false if `bytes` are malformed.
  [[nodiscard]] bool import_ids(std::string_view bytes);

  // ---- Serialization as settings of the store
  static constexpr std::string_view kPrefix = "~once";  // sorts after the names of all real settings
  [[nodiscard]] std::size_t setting_count() const;
  // Appends the encoded names and values, sorted by name. Replies may differ between nodes (PUBLISH in a transaction),
  // so nodes that understand this table compare only the ids.
  void append_settings(std::string& to, bool with_replies) const;
  // Restores one setting. Returns false if it is malformed.
  [[nodiscard]] bool restore_setting(std::string_view name, std::string_view value);

  static constexpr std::uint64_t kKept_ms = 600'000;
  static constexpr std::uint64_t kAhead_ms = 60'000;   // how far a client's clock may be ahead
  static constexpr std::uint64_t kCurrent_ms = 2'000;  // ids this close to the present are neither old nor future
  static constexpr std::size_t kIdsMax = 500'000;
  static constexpr std::size_t kRepliesMax = std::size_t{16} << 20;  // bytes
  static constexpr std::size_t kReplyMax = std::size_t{1} << 20;

 private:
  // The ids that were created within one second, in the order in which they were used.
  struct Second {
    std::string ids;                // the ids' hashes, 8 bytes each
    std::string replies;            // the encoded replies of the newest ids
    std::size_t dropped = 0;        // size in bytes of the dropped replies that preceded `replies`
    std::size_t without_reply = 0;  // number of ids whose replies were dropped
    // Maps an id's hash to the offset of its reply, counting the dropped bytes. The map is never iterated.
    std::unordered_map<std::uint64_t, std::size_t> places;
    [[nodiscard]] std::size_t count() const { return ids.size() / sizeof(std::uint64_t); }
  };

  struct Usage {
    std::size_t ids = 0;
    std::size_t reply_bytes = 0;
  };

  [[nodiscard]] static std::uint64_t first_future_second(std::uint64_t now_ms);
  [[nodiscard]] Usage future_usage(std::uint64_t now_ms) const;
  void forget_oldest();
  // Drops the replies of the oldest second, from `first_second` on, that has any.
  void drop_replies(std::uint64_t first_second);
  [[nodiscard]] bool restore_second(std::uint64_t second, std::string_view value);
  [[nodiscard]] bool restore_waits(std::string_view value);

  std::map<std::uint64_t, Second> seconds_;
  std::size_t count_ = 0;
  std::size_t reply_bytes_ = 0;
  std::uint64_t forgotten_ms_ = 0;  // ids created before this time are unknown, whether or not they were used
  std::map<WaiterId, Asked> waiting_;
  std::map<Id, WaiterId> waiters_;
};

}  // namespace redraft::store
