#include "tests/sim/shards/history.h"

#include <algorithm>
#include <bitset>
#include <map>
#include <unordered_set>
#include <utility>

#include "base/check.h"

namespace redraft::sim::shards {
namespace {

using Placed = std::bitset<GroupHistory::kRequestsMax>;
using KeyMask = unsigned;  // one bit for each key of the group

// The search relaxes one rule at a time to find out which one a history breaks.
enum class Relaxed : std::uint8_t { kNothing, kTokens, kExpiry, kWatch };

struct SearchState {
  struct LastToken {
    std::uint64_t token = 0;
    std::uint64_t end_us = 0;  // of the request that got it
  };

  ModelValues values;
  std::array<LastToken, kGroupKeys> tokens;
  std::map<std::uint64_t, KeyMask> watches;  // by WATCH request, until a watched key changes

  [[nodiscard]] std::string describe() const {
    std::string text;
    for (std::size_t key = 0; key < kGroupKeys; ++key) {
      text += "[";
      for (const std::string& item : values[key].items) text += (text.ends_with('[') ? "" : " ") + item;
      text += "] #" + std::to_string(tokens[key].token);
      if (values[key].may_expire_us != 0) text += " until " + std::to_string(values[key].may_expire_us);
      text += "; ";
    }
    for (const auto& [request, keys] : watches)
      text += "request " + std::to_string(request) + " watches " + std::to_string(keys) + " ";
    return text;
  }
};

// The depth-first search of Wing and Gong, which remembers the states from which it has failed.
class OrderSearch {
 public:
  OrderSearch(const GroupHistory& history, Relaxed relaxed)
      : keys_(history.keys), requests_(history.requests), relaxed_(relaxed) {
    std::map<std::uint64_t, std::size_t> last_watch;  // by client
    for (std::size_t i = 0; i < requests_.size(); ++i) {
      const Request& request = requests_[i];
      if (request.form == Request::Form::kWatch) last_watch[request.client] = i;
      watch_of_.push_back(last_watch.try_emplace(request.client, i).first->second);
      used_keys_.push_back(keys_of(request));
      writes_[i] = request.writes() || request.form == Request::Form::kWatch;
      required_[i] = request.fate == Fate::kDone;
      left_out_[i] = request.fate == Fate::kRefused || (request.fate == Fate::kUnknown && !request.writes());
    }
  }

  [[nodiscard]] bool succeeds() { return search(left_out_, {}); }

  // Describes the point beyond which no order got.
  [[nodiscard]] std::string dead_end() const {
    std::string text = "the keys";
    for (const std::string& key : keys_) text += " " + key;
    text += " hold " + furthest_state_ + "and none of these can be next:";
    for (const std::size_t i : candidates(furthest_)) text += "\n    " + requests_[i].describe();
    return text;
  }

 private:
  [[nodiscard]] KeyMask keys_of(const Request& request) const {
    KeyMask mask = 0;
    for (const Command& command : request.commands) {
      for (std::size_t key = 0; key < kGroupKeys; ++key) {
        if (std::ranges::find(command, keys_[key]) != command.end()) mask |= 1U << key;
      }
    }
    return mask;
  }

  // Returns the requests that may be next, those with an unknown outcome last.
  [[nodiscard]] std::vector<std::size_t> candidates(const Placed& placed) const {
    std::vector<std::size_t> found;
    std::uint64_t first_end_us = kNever;
    for (std::size_t i = 0; i < requests_.size() && requests_[i].begin_us <= first_end_us; ++i) {
      if (placed[i]) continue;
      first_end_us = std::min(first_end_us, requests_[i].end_us);
      if (!requests_[i].after || placed[*requests_[i].after]) found.push_back(i);
    }
    std::ranges::stable_sort(found, {}, [this](std::size_t i) { return requests_[i].end_us; });
    return found;
  }

  [[nodiscard]] KeyMask expirable_keys(std::size_t i, const SearchState& state) const {
    KeyMask mask = 0;
    for (std::size_t key = 0; key < kGroupKeys; ++key) {
      const std::uint64_t from_us = state.values[key].may_expire_us;
      if (from_us != 0 && (from_us <= requests_[i].end_us || relaxed_ == Relaxed::kExpiry)) mask |= 1U << key;
    }
    return mask & used_keys_[i];
  }

  // Returns false if the request's token is too low for a change of the key.
  [[nodiscard]] bool note_change(const Request& request, std::size_t key, SearchState& state) const {
    std::erase_if(state.watches, [key](const auto& watch) { return (watch.second >> key & 1) != 0; });
    if (!request.token || relaxed_ == Relaxed::kTokens) return true;
    // Concurrent writes can share a log entry, and thus a token.
    const SearchState::LastToken last = std::exchange(state.tokens[key], {*request.token, request.end_us});
    return *request.token > last.token || (*request.token == last.token && request.begin_us <= last.end_us);
  }

  // Returns the state after the keys in `expiring` have expired and the request has run, unless that contradicts what
  // its client saw.
  [[nodiscard]] std::optional<SearchState> run(std::size_t i, KeyMask expiring, SearchState state) const {
    const Request& request = requests_[i];
    for (std::size_t key = 0; key < kGroupKeys; ++key) {
      if ((expiring >> key & 1) != 0) state.values[key] = {};
    }
    if (request.form == Request::Form::kWatch) {
      state.watches[i] = used_keys_[i];
      return state;
    }
    if (request.watched && state.watches.erase(watch_of_[i]) == 0 && relaxed_ != Relaxed::kWatch) return std::nullopt;
    const ModelValues before = state.values;
    for (std::size_t n = 0; n < request.commands.size(); ++n) {
      const std::string reply = run_in_model(request.commands[n], keys_, request.may_expire_us, state.values);
      if (!request.replies.empty() && reply != request.replies[n]) return std::nullopt;
    }
    for (std::size_t key = 0; key < kGroupKeys; ++key) {
      if (state.values[key] != before[key] && !note_change(request, key, state)) return std::nullopt;
    }
    return state;
  }

  [[nodiscard]] bool search(const Placed& placed, const SearchState& state) {
    if ((required_ & ~placed).none()) return true;
    const std::string description = state.describe();
    if (!visited_.insert(placed.to_string() + description).second) return false;
    if (furthest_state_.empty() || (placed & required_).count() > (furthest_ & required_).count()) {
      furthest_ = placed;
      furthest_state_ = description;
    }
    const std::vector<std::size_t> next = candidates(placed);
    // A read that fits now can be placed now without loss.
    for (const std::size_t i : next) {
      if (writes_[i] || requests_[i].watched || !run(i, 0, state)) continue;
      return search(Placed(placed).set(i), state);
    }
    for (const std::size_t i : next) {
      const KeyMask expirable = expirable_keys(i, state);
      for (KeyMask expiring = 0; expiring <= expirable; ++expiring) {
        if ((expiring & ~expirable) != 0) continue;
        const std::optional<SearchState> after = run(i, expiring, state);
        if (after && search(Placed(placed).set(i), *after)) return true;
      }
    }
    return false;
  }

  const GroupKeys& keys_;
  const std::vector<Request>& requests_;
  const Relaxed relaxed_;
  std::vector<KeyMask> used_keys_;  // by request
  // By request. A transaction that has timed out can still run after its client's next WATCH, on another connection.
  std::vector<std::size_t> watch_of_;
  Placed writes_;
  Placed required_;
  Placed left_out_;
  std::unordered_set<std::string> visited_;
  Placed furthest_;
  std::string furthest_state_;
};

}  // namespace

bool Request::writes() const {
  return form != Form::kWatch && !std::ranges::all_of(commands, only_reads);
}

std::string Request::describe() const {
  constexpr std::array<std::string_view, 4> kForms{"", " MULTI", " script", ""};
  std::string text = "client " + std::to_string(client) + ", " + std::to_string(begin_us) + " to " +
                     (fate == Fate::kDone ? std::to_string(end_us) : "?") + " us:" + (watched ? " watched" : "") +
                     std::string(kForms[static_cast<std::size_t>(form)]);
  for (std::size_t n = 0; n < commands.size(); ++n) {
    text += " " + to_text(commands[n]) + (replies.empty() ? ";" : " -> " + replies[n] + ";");
  }
  if (token) text += " #" + std::to_string(*token);
  return fate == Fate::kRefused ? text + " refused" : text;
}

Verdict GroupHistory::check() const {
  ensure(requests.size() <= kRequestsMax, "a group's history is short");
  OrderSearch search(*this, Relaxed::kNothing);
  if (search.succeeds()) return std::nullopt;
  const auto holds_without = [this](Relaxed rule) { return OrderSearch(*this, rule).succeeds(); };
  const std::string broken = holds_without(Relaxed::kTokens)   ? "a key's fencing tokens do not grow"
                             : holds_without(Relaxed::kExpiry) ? "a key has expired early"
                             : holds_without(Relaxed::kWatch)  ? "EXEC has run although a watched key had changed"
                                                               : "the replies fit no serial order";
  return broken + ": " + search.dead_end();
}

}  // namespace redraft::sim::shards
