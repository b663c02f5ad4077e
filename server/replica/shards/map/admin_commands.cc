#include "server/replica/shards/map/admin_commands.h"

#include <fmt/core.h>

#include <set>

#include "server/commands/feature_level.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/peers/membership.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kNewsWait_us = 1'000'000;
constexpr std::uint64_t kMeetAgain_us = 1'000'000;

}  // namespace

AdminCommands::AdminCommands(const Settings& settings, Host& host, Membership& membership, const ShardMap& map,
                             ShardCalls& calls, const Group& group)
    : settings_(settings), host_(host), membership_(membership), map_(map), calls_(calls), group_(group) {}

void AdminCommands::finish_later(const Finish& finish, const std::string& error) {
  calls_.after(0, [finish, error] { finish(error); });
}

ShardCalls::Answer AdminCommands::when_visible(ShardCalls::Condition visible, const Finish& finish) {
  return [this, condition = std::move(visible), finish](const CallReply& reply) {
    if (!reply.is_done()) return finish(reply.error());
    calls_.wait(condition, kNewsWait_us, [finish](bool) { finish({}); });
  };
}

// ---- Joining

void AdminCommands::meet(const MemberAddress& address, Cause cause, const Finish& finish) {
  calls_.repeat({ShardRoutes::kOwnGroup, control::Meet{to_text(address), cause}},
                [this, finish](const CallReply& reply) {
                  const auto visible = [this, group = reply.text] {
                    return group == map_.group_id() || map_.find_group(group) != nullptr;
                  };
                  when_visible(visible, finish)(reply);
                });
}

void AdminCommands::follow_meet_directive() {
  if (group_.raft() == nullptr || (!map_.leads() && !group_.leader_known())) return;
  meet_is_due_ = false;
  const std::optional<InitialMember> target = parse_join(settings_.values().meet);
  if (!target) return;
  const MemberAddress address{target->host, target->port, target->peer_port};
  if (!find_record(map_.state(), std::string(map_record::kMet) + to_text(address)).empty()) return;
  meet(address, Cause::kDirective, [this, address](const std::string& error) {
    if (error.empty()) return;
    if (std::exchange(meet_error_, error) != error) {
      host_.log(LogLevel::kWarning, fmt::format("Cannot meet the node at {}, trying again: {}{}",
                                                settings_.values().meet, error, peer_port_hint(address, error)));
    }
    calls_.after(kMeetAgain_us, [this] { meet_is_due_ = true; });
  });
}

void AdminCommands::add_slots(const store::SlotSet& slots, const Finish& finish) {
  const store::SlotTable& table = map_.state().slots;
  for (const std::uint32_t slot : slots.slots()) {
    if (table.serves(slot) || table.at(slot).owner != store::kNoShard) return finish_later(finish, slot_is_busy(slot));
  }
  calls_.repeat({ShardRoutes::kOwnGroup, control::AddSlots{slots}},
                when_visible([this, slots] { return map_.state().slots.serves_all(slots); }, finish));
}

// ---- Leaving

void AdminCommands::change_members(raft::MemberChangeKind kind, std::vector<std::string> names, bool force,
                                   const Finish& finish) {
  const bool removes = kind == raft::MemberChangeKind::kRemove;
  ChangeRequest own{kind, force, {}};
  std::set<ShardId> shards;
  std::set<std::string> known;
  for (std::string& name : names) {
    if (const raft::Member* const member = map_.own_member(name)) {
      own.nodes.push_back(member->id.value);
      shards.insert(map_.self());
    } else if (const ShardDescription* const description = map_.find_node(name)) {
      shards.insert(description->shard);
    } else if (removes && map_.removed_recently(name)) {
      continue;
    } else {
      return finish_later(finish, "ERR Unknown node " + name);
    }
    known.insert(std::move(name));
  }
  if (shards.empty()) return finish_later(finish, {});
  if (shards.size() > 1) return finish_later(finish, "ERR The nodes belong to different shards");
  const ShardId shard = *shards.begin();
  const ShardDescription* const other = map_.find(shard);
  const std::size_t members =
      other != nullptr ? other->members.size() : group_.raft()->configuration().members().size();
  if (removes && known.size() == members && !map_.others().empty()) return remove_shard(shard, force, finish);
  if (other == nullptr) return membership_.change(std::move(own), finish);
  const auto visible = [this, shard, removes, known] {
    const ShardDescription* const now = map_.find(shard);
    return !removes || now == nullptr || now->find(*known.begin()) == nullptr;
  };
  calls_.repeat({shard, control::ChangeMembers{kind, force, {known.begin(), known.end()}}},
                when_visible(visible, finish));
}

// Even with `force` the shard is asked first, so that one that is alive keeps its slots.
void AdminCommands::remove_shard(ShardId shard, bool force, const Finish& finish) {
  const ShardCalls::Condition has_left = [this, shard] { return map_.has_left(shard); };
  const ShardCalls::Answer answer = when_visible(has_left, finish);
  if (!force || shard == map_.self()) {
    const ShardDescription* const description = map_.find(shard);
    const bool has_slots = description != nullptr && !description->served.empty();
    // A shard that does not answer is judged by its last description.
    const auto judge = [answer, has_slots](const CallReply& reply) {
      answer(!reply.is_final() && has_slots ? CallReply::failed("ERR The shard has slots") : reply);
    };
    const std::uint64_t timeout_us = has_slots ? ShardCalls::kStep_us : ShardCalls::kOperation_us;
    return calls_.repeat({.to = shard, .request = control::Leave{}, .timeout_us = timeout_us, .reached = has_left},
                         judge);
  }
  const auto give_up = [this, shard, answer, has_left](const CallReply& reply) {
    if (reply.is_final()) return answer(reply);
    const ShardId home = map_.cluster().home;
    calls_.repeat(
        {.to = shard == home ? map_.self() : home, .request = control::Remove{shard, true}, .reached = has_left},
        answer);
  };
  calls_.repeat({.to = shard, .request = control::Leave{}, .timeout_us = ShardCalls::kStep_us, .reached = has_left},
                give_up);
}

void AdminCommands::reset(const Finish& finish) {
  calls_.wait([this] { return group_.removed() || map_.left(); }, kNewsWait_us,
              [finish](bool removed) { finish(removed ? std::string() : std::string(kMembersAreRafts)); });
}

}  // namespace redraft::replica
