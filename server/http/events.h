#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/http/info.h"
#include "server/http/members.h"

namespace redraft::http {

struct Shard;

// The recent changes in the cluster, as one node has seen them since it started. They are found by comparing
// consecutive INFO replies, so a link that breaks and returns between two of those leaves no event.
class EventLog {
 public:
  struct Event {
    std::uint64_t time_s = 0;  // Unix time
    bool is_bad = false;
    std::string text;
  };
  static constexpr std::size_t kEventsMax = 100;

  void observe(const Info& info);

  // The oldest event is first.
  [[nodiscard]] const std::deque<Event>& events() const { return events_; }
  // Returns the Unix time since which the member is unreachable, or 0 if it is up.
  [[nodiscard]] std::uint64_t down_since_s(const std::string& id) const;
  [[nodiscard]] std::uint64_t quorum_losses() const { return quorum_losses_; }
  [[nodiscard]] std::uint64_t member_changes() const { return member_changes_; }

 private:
  struct Known {
    bool votes = false;
    std::uint64_t down_since_s = 0;
    bool reported_down = false;
    bool drained = false;
    std::string version;
  };
  struct KnownShard {
    double slots = 0;                      // when no slots were moving
    std::set<std::uint64_t> targets = {};  // of its running moves
    bool last_move_failed = false;
  };

  void add(bool is_bad, std::string text);
  void observe_members(const std::vector<Member>& members);
  void observe_member(const Member& member, Known& known);
  void observe_quorum(const std::vector<Member>& members);
  void observe_leader(const Info& info);
  void observe_shards(const Info& info);
  void observe_outage(const Shard& shard);
  void observe_moves(const Shard& shard, KnownShard& known);
  void observe_slots(const std::vector<Shard>& shards);
  void observe_data(const Info& info);

  std::deque<Event> events_;
  std::uint64_t now_s_ = 0;
  std::map<std::string, Known> members_;                       // by id
  std::map<std::uint64_t, std::uint64_t> shards_down_s_;       // the Unix time at which each shard was last heard from
  std::optional<std::map<std::uint64_t, KnownShard>> shards_;  // none until this node has applied its log
  double term_ = 0;                  // of the last known leader; 0 while this node is still connecting
  std::uint64_t quorum_lost_s_ = 0;  // 0 while there is a quorum
  double skipped_ = 0;
  double differences_ = 0;
  bool halted_ = false;
  std::uint64_t quorum_losses_ = 0;
  std::uint64_t member_changes_ = 0;
};

}  // namespace redraft::http
