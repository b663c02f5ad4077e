#include "server/http/events.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/http/shards.h"
#include "server/http/units.h"

namespace redraft::http {

void EventLog::observe(const Info& info) {
  const std::vector<Member> members = members_of(info);
  if (members.empty()) return;
  const bool is_first = now_s_ == 0;
  now_s_ = static_cast<std::uint64_t>(info.number("server_time_usec") / 1e6);
  if (is_first) {
    const auto uptime_s = static_cast<std::uint64_t>(info.number("uptime_in_seconds"));
    events_.push_back({now_s_ - std::min(now_s_, uptime_s), false, "This node started."});
  }
  observe_members(members);
  observe_quorum(members);
  observe_leader(info);
  observe_shards(info);
  observe_data(info);
}

std::uint64_t EventLog::down_since_s(const std::string& id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? 0 : found->second.down_since_s;
}

void EventLog::add(bool is_bad, std::string text) {
  events_.push_back({now_s_, is_bad, std::move(text)});
  if (events_.size() > kEventsMax) events_.pop_front();
}

void EventLog::observe_members(const std::vector<Member>& members) {
  const bool had_members = !members_.empty();
  std::erase_if(members_, [&](const auto& known) {
    if (std::ranges::count(members, known.first, &Member::id) != 0) return false;
    ++member_changes_;
    add(false, fmt::format("Node {} was removed.", known.first));
    return true;
  });
  for (const Member& member : members) {
    const auto [place, is_new] = members_.try_emplace(member.id);
    Known& known = place->second;
    if (had_members && (is_new || known.votes != member.votes)) {
      ++member_changes_;
      add(false, fmt::format("Node {} {} a {}.", member.id, is_new ? "joined as" : "became",
                             member.votes ? "voter" : "learner"));
    }
    known.votes = member.votes;
    observe_member(member, known);
  }
}

void EventLog::observe_member(const Member& member, Known& known) {
  if (member.up) {
    if (std::exchange(known.reported_down, false)) {
      add(false, fmt::format("Node {} is reachable again, after {}.", member.id,
                             duration_text(static_cast<double>(now_s_) - static_cast<double>(known.down_since_s))));
    }
    known.down_since_s = 0;
  } else if (known.down_since_s == 0) {
    known.down_since_s = now_s_;
    // A member that was never reachable may still be starting, like this node.
    known.reported_down = !known.version.empty();
    if (known.reported_down) add(true, fmt::format("Node {} became unreachable.", member.id));
  }
  if (!std::exchange(known.drained, member.drained) && member.drained) {
    add(false, fmt::format("Node {} was drained.", member.id));
  }
  if (member.version.empty()) return;
  const std::string version = member.commit.empty() ? member.version : member.version + " (" + member.commit + ")";
  if (!known.version.empty() && known.version != version) {
    add(false, fmt::format("Node {} now runs {}.", member.id, version));
  }
  known.version = version;
}

void EventLog::observe_quorum(const std::vector<Member>& members) {
  const auto voters = std::ranges::count_if(members, &Member::votes);
  const auto up = std::ranges::count_if(members, [](const Member& member) { return member.votes && member.up; });
  if (term_ == 0 || (2 * up > voters) == (quorum_lost_s_ == 0)) return;
  if (quorum_lost_s_ == 0) {
    quorum_lost_s_ = now_s_;
    ++quorum_losses_;
    return add(true, fmt::format("Quorum was lost: {} of {} voters are reachable.", up, voters));
  }
  const double outage_s = static_cast<double>(now_s_) - static_cast<double>(std::exchange(quorum_lost_s_, 0));
  add(false, fmt::format("Quorum is back, after {}.", duration_text(outage_s)));
}

void EventLog::observe_leader(const Info& info) {
  if (info.number("raft_leader_id") == 0 || info.number("raft_term") == term_) return;
  const bool is_first = std::exchange(term_, info.number("raft_term")) == 0;
  add(false, fmt::format("Node {} {} leader in term {}.", info.text("raft_leader_id"), is_first ? "is" : "was elected",
                         info.text("raft_term")));
}

void EventLog::observe_shards(const Info& info) {
  const std::vector<Shard> shards = shards_of(info);
  for (const Shard& shard : shards) observe_outage(shard);
  // A starting node replays old changes of the map, which are no news.
  const bool is_current = info.number("raft_leader_id") != 0 && info.number("raft_commit_index") != 0 &&
                          info.number("raft_applied_index") >= info.number("raft_commit_index");
  if (!shards_ && !is_current) return;
  const bool is_first = !shards_;
  if (is_first) shards_.emplace();
  const auto own = std::ranges::find_if(shards, &Shard::own);
  const bool has_joined = own != shards.end() && !own->home && !shards_->contains(own->id);
  if (has_joined) shards_->clear();
  if (has_joined && !is_first) add(false, fmt::format("This node's group joined the cluster as shard {}.", own->id));
  std::erase_if(*shards_, [&](const auto& known) {
    if (std::ranges::count(shards, known.first, &Shard::id) != 0) return false;
    shards_down_s_.erase(known.first);
    add(false, fmt::format("Shard {} was removed.", known.first));
    return true;
  });
  for (const Shard& shard : shards) {
    const auto [known, is_new] =
        shards_->try_emplace(shard.id, KnownShard{.slots = shard.slots, .last_move_failed = shard.last_move_failed});
    if (is_new && !is_first && !has_joined) {
      if (!shard.own) add(false, fmt::format("Shard {} joined the cluster.", shard.id));
      // Slots may have moved before this reply. A group that was not sharded had all of them.
      if (shard.own && shards.size() > 1) known->second.slots = kAllSlots;
    }
    observe_moves(shard, known->second);
  }
  observe_slots(shards);
}

void EventLog::observe_outage(const Shard& shard) {
  if (shard.down == shards_down_s_.contains(shard.id)) return;
  if (shard.down) {
    shards_down_s_[shard.id] = now_s_ - std::min(now_s_, static_cast<std::uint64_t>(shard.report_age_s));
    return add(true, fmt::format("Shard {} is down: it has no reachable leader.", shard.id));
  }
  const auto since_s = static_cast<double>(shards_down_s_.extract(shard.id).mapped());
  add(false, fmt::format("Shard {} is reachable again, after {}.", shard.id,
                         duration_text(static_cast<double>(now_s_) - since_s)));
}

void EventLog::observe_moves(const Shard& shard, KnownShard& known) {
  const std::set<std::uint64_t> earlier = std::exchange(known.targets, {});
  for (const Shard::Move& move : shard.moves) {
    known.targets.insert(move.target);
    if (earlier.contains(move.target)) continue;
    add(false, fmt::format("Shard {} began moving {} to shard {}.", shard.id, count_text(move.slots, "slot", "slots"),
                           move.target));
  }
  if (!std::exchange(known.last_move_failed, shard.last_move_failed) && shard.last_move_failed) {
    add(true, fmt::format("A move of slots from shard {} failed.", shard.id));
  }
}

// Comparing the numbers of slots also finds a move that began and ended between two replies.
void EventLog::observe_slots(const std::vector<Shard>& shards) {
  if (std::ranges::any_of(shards, [](const Shard& shard) { return !shard.moves.empty() && !shard.down; })) return;
  bool has_changed = false;
  std::string counts;
  for (const Shard& shard : shards) {
    if (std::exchange((*shards_)[shard.id].slots, shard.slots) != shard.slots) has_changed = true;
    counts += fmt::format("{}shard {} has {:.0f}", counts.empty() ? "" : ", ", shard.id, shard.slots);
  }
  if (has_changed) add(false, fmt::format("Slots have moved: {}.", counts));
}

void EventLog::observe_data(const Info& info) {
  const bool halted = info.number("raft_halted") != 0;
  if (!std::exchange(halted_, halted) && halted) {
    add(true, fmt::format("This node halted before a command that crashes it, at log index {}.",
                          info.text("raft_halted_index")));
  }
  if (const double skipped = info.number("raft_skipped_commands"); std::exchange(skipped_, skipped) < skipped) {
    add(true, fmt::format("The cluster has skipped a command that crashes nodes, at log index {}.",
                          info.text("raft_last_skipped_index")));
  }
  if (const double found = info.number("raft_audit_differences"); std::exchange(differences_, found) < found) {
    add(true, fmt::format("The consistency check found that node {} had diverged.",
                          info.text("raft_audit_last_differed_node")));
  }
}

}  // namespace redraft::http
