#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/check.h"

// When a node or a proxy closes a client because of memory (docs/internals/decisions/0038-memory-budget.md).

namespace redraft::replica {

struct ClientLimit {
  std::uint32_t patience_s = 0;  // for how long a client may stall at the limit; with 0, progress does not save it
  bool spares_no_evict = false;  // CLIENT NO-EVICT ON exempts a client

  [[nodiscard]] constexpr bool spares(bool no_evict) const { return no_evict && spares_no_evict; }
};

namespace client_limits {

// The clients together hold more than maxmemory-clients.
inline constexpr ClientLimit kMaxmemoryClients{.patience_s = 0, .spares_no_evict = true};
// Requests wait for the node's memory budget.
inline constexpr ClientLimit kShortNode{.patience_s = 2, .spares_no_evict = true};
// The clients exceed that budget so far that the process could be killed.
inline constexpr ClientLimit kFullNode{.patience_s = 0, .spares_no_evict = false};
// The unparsed input of all clients exceeds client-memory-max, and others wait for the rest of this client's request.
inline constexpr ClientLimit kInputOfAll{.patience_s = 5, .spares_no_evict = false};
// This client's unparsed input exceeds client-memory-max, and waits until the client reads its replies.
inline constexpr ClientLimit kInputOfOne{.patience_s = 5, .spares_no_evict = false};
// A proxy's clients hold a large part of its free memory, and this client has unread replies.
inline constexpr ClientLimit kShortProxy{.patience_s = 5, .spares_no_evict = false};
// Long requests wait for a proxy's memory, and this client has the grant for the rest of its own.
inline constexpr ClientLimit kLongRequestsAtProxy{.patience_s = 5, .spares_no_evict = false};

}  // namespace client_limits

// Measures for how long without a break a client has held others up and has moved too few bytes. It adds up the
// intervals of its checks and reads no clock, so that a pause of this process does not count against the client.
class StallWatch {
 public:
  // Call it once a second. `total` counts the client's bytes, and must have grown by `needed` unless it `is_excused`.
  void check(std::uint64_t total, std::uint64_t needed, bool is_excused) {
    count(!is_excused && moved(total) < needed, kSecond_ms);
    total_ = total;
  }
  // Adds an interval that the caller has judged itself.
  void count(bool has_stalled, std::uint64_t interval_ms) { stalled_ms_ = has_stalled ? stalled_ms_ + interval_ms : 0; }
  // Returns the bytes since the last check.
  [[nodiscard]] std::uint64_t moved(std::uint64_t total) const { return total - std::min(total, total_); }
  [[nodiscard]] bool is_stalled() const { return stalled_ms_ != 0; }
  [[nodiscard]] bool has_outlasted(const ClientLimit& limit) const {
    return stalled_ms_ >= kSecond_ms * limit.patience_s;
  }

 private:
  static constexpr std::uint64_t kSecond_ms = 1000;

  std::uint64_t total_ = 0;
  std::uint64_t stalled_ms_ = 0;
};

// Chooses the clients to close at a limit.
template <class Client>
class Victims {
 public:
  explicit Victims(const ClientLimit& limit) : limit_(limit) {}

  // The memory of an exempt client counts too. Of equal weights, the one that is added first is closed first.
  void add(Client& client, std::uint64_t bytes, std::uint64_t weight, bool no_evict) {
    held_ += bytes;
    if (!limit_.spares(no_evict)) holders_.push_back({&client, bytes, weight});
  }
  [[nodiscard]] std::uint64_t held() const { return held_; }

  // Returns the heaviest clients, up to the first for which `must_go(left, bytes)` is false. `bytes` is the memory of
  // that client, and `left` that of all clients that are not chosen yet.
  [[nodiscard]] std::vector<Client*> choose(auto must_go) {
    std::ranges::stable_sort(holders_, std::greater(), &Holder::weight);
    std::vector<Client*> chosen;
    std::uint64_t left = held_;
    for (const Holder& holder : holders_) {
      ensure(holder.bytes <= left, "the clients that are left hold at least the next one's memory");
      if (!must_go(left, holder.bytes)) break;
      left -= holder.bytes;
      chosen.push_back(holder.client);
    }
    return chosen;
  }

 private:
  struct Holder {
    Client* client = nullptr;
    std::uint64_t bytes = 0;
    std::uint64_t weight = 0;
  };

  const ClientLimit& limit_;
  std::vector<Holder> holders_;
  std::uint64_t held_ = 0;
};

}  // namespace redraft::replica
