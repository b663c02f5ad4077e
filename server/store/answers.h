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

// What commands with an id were answered, so that one which is sent again runs once (CLIENT ONCE). Replicated state.
//
// An id begins with the time at which its client made it, and ids are forgotten in the order of these times, whole
// seconds at once. So an id that is not known here was used long ago if it is older than what was forgotten, else
// never, whatever the clients' clocks say. Times are wall time, in milliseconds.
//
// Snapshots and digests have all this as settings of the store, which nodes of the first feature level keep without
// knowing them. Entries of that level must change nothing here.
class Answers {
 public:
  struct Id {
    std::uint64_t made_ms = 0;
    std::uint64_t hash = 0;  // of the whole text
    friend auto operator<=>(const Id&, const Id&) = default;
  };
  // "<milliseconds>-<anything>"
  [[nodiscard]] static std::optional<Id> read(std::string_view text);

  struct Answer {
    std::uint64_t index = 0;  // of the entry in which the command ran
    bool resp3 = false;
    std::optional<std::string> reply;  // none: it was too large, or had to make room
  };
  static constexpr std::string_view kReplyNotKept = "ONCEDONE The command has run, and its reply is not kept";
  enum class Use : std::uint8_t { kNever, kAnswered, kForgotten, kTooNew };
  // How the number of ids is bounded.
  enum class Policy : std::uint8_t {
    // Feature level 2: all ids share kIdsMax, so ids from a fast clock can push out those that are current.
    kOneLimit,
    // Future ids have limits of their own, and the ids of the last seconds are always kept.
    kSeparateLimits,
  };
  // `answer` is filled in for kAnswered.
  [[nodiscard]] Use look_up(const Id& id, std::uint64_t now_ms, Answer& answer,
                            Policy policy = Policy::kSeparateLimits) const;
  // For an id that has no time of its own, and was added with that of its use: the newest one since then.
  [[nodiscard]] std::optional<Id> find(std::uint64_t hash, std::uint64_t since_ms) const;
  void add(const Id& id, std::uint64_t index, bool resp3, std::string_view reply);
  // Drops the ids that are too old or too many. Call it for every entry, before its commands.
  void forget(std::uint64_t now_ms, Policy policy = Policy::kSeparateLimits);

  // ---- Blocking commands with an id: they have not run until they are served.
  struct Asked {
    Id id;
    bool resp3 = false;
  };
  void wait(const WaiterId& waiter, const Asked& asked);
  // The wait is over, and its id is free again unless `add` follows.
  std::optional<Asked> end_wait(const WaiterId& waiter);
  [[nodiscard]] std::optional<WaiterId> waiter_of(const Id& id) const;
  void end_all_waits();

  // ---- As settings
  static constexpr std::string_view kPrefix = "~once";  // behind all real names in their order
  [[nodiscard]] std::size_t setting_count() const;
  // Names and values as bytes, by name. Replies may differ from node to node (PUBLISH in a transaction), so nodes that
  // know what this is compare the ids alone.
  void append_settings(std::string& to, bool with_replies) const;
  // False when it is malformed.
  [[nodiscard]] bool restore_setting(std::string_view name, std::string_view value);

  static constexpr std::uint64_t kKept_ms = 600'000;
  static constexpr std::uint64_t kAhead_ms = 60'000;   // a client's clock may be so much ahead
  static constexpr std::uint64_t kCurrent_ms = 2'000;  // ids this close to the present are neither old nor future
  static constexpr std::size_t kIdsMax = 500'000;
  static constexpr std::size_t kRepliesMax = std::size_t{16} << 20;  // bytes
  static constexpr std::size_t kReplyMax = std::size_t{1} << 20;

 private:
  // The ids that were made in one second, in the order in which they were used.
  struct Second {
    std::string ids;                                        // 8 bytes each
    std::string replies;                                    // of the newest ones
    std::size_t dropped = 0;                                // bytes of replies before those
    std::size_t without_reply = 0;                          // the ids that those belonged to
    std::unordered_map<std::uint64_t, std::size_t> places;  // of replies, dropped ones counted; never walked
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
  std::uint64_t forgotten_ms_ = 0;  // ids made before that are unknown, used or not
  std::map<WaiterId, Asked> waiting_;
  std::map<Id, WaiterId> waiters_;
};

}  // namespace redraft::store
