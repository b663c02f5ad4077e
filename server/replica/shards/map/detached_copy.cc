#include "server/replica/shards/map/detached_copy.h"

#include <fmt/core.h>

#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kFindWitnessAgain_us = 200'000;

// The answers of the nodes that may be witnesses.
struct WitnessSearch {
  std::size_t unanswered = 0;
  bool ended = false;
  std::optional<MemberAddress> copy = {};  // a node of another copy, in case all shards were lost
};

}  // namespace

void DetachedCopy::turn() {
  if (!map_.copied()) return fence_.end_reattaching();
  if (std::exchange(seen_changes_, map_.changes()) != map_.changes()) {
    marks_ = CopyMarks::read(map_.state(), map_.group_id());
  }
  const bool returns = marks_.returns && !marks_.gave_up && map_.state().several;
  returns ? fence_.set_reattaching(map_.self(), obstacle_) : fence_.end_reattaching();
  // A shard of a restored cluster counts as a copy only until it has applied its log.
  if (!map_.leads()) return;
  reattachment_.found_cluster_if_alone();
  if (!marks_.recovered && released_in_term_ != calls_.term()) release_backup_locks();
  if (returns) {
    if (!std::exchange(trying_, true)) find_witness();
  } else if (map_.state().several && !std::exchange(warned_, true)) {
    host_.log(LogLevel::kWarning,
              "This group is a restored copy of a shard. It serves that shard's slots, but does not connect to the "
              "other shards. If the original is lost, send this group CLUSTER MEET with a node of another shard");
  }
}

// A backup of all shards contains its own lock, which only its coordinator would end.
void DetachedCopy::release_backup_locks() {
  if (!calls_.group().takes_writes()) return;
  released_in_term_ = calls_.term();
  for (const auto& [id, lock] : map_.state().locks.all()) {
    if (lock.slots.empty() || lock.keys.size() != 1 || lock.keys.front() != kWiderScopeKey) continue;
    const ShardStep abort{.type = ShardStep::Type::kAbort, .id = id, .index = lock.index};
    calls_.group().log(commands::CommandId::kShardStep, {std::string(abort.name()), store::encode(abort)});
  }
}

// Asks all known addresses at once, and takes the first shard that is attached.
void DetachedCopy::find_witness() {
  std::set<std::string> addresses(marks_.witnesses.begin(), marks_.witnesses.end());
  for (const auto& [shard, description] : map_.others()) {
    for (const ShardDescription::Member& member : description.members) addresses.insert(member.address);
  }
  const auto search = std::make_shared<WitnessSearch>();
  const auto end_search = [this, search](const std::optional<MemberAddress>& witness) {
    if (std::exchange(search->ended, true)) return;
    if (!witness) return attempt_ended(CallReply::retry("no other shard answers"));
    reattachment_.begin(*witness, [this](const CallReply& reply) { attempt_ended(reply); });
  };
  for (const std::string& text : addresses) {
    const std::optional<MemberAddress> address = parse_member_address(text);
    if (!address) continue;
    ++search->unanswered;
    calls_.send(router_.routes().group_at(*address), control::Inquire{},
                [this, search, end_search, address](const CallReply& reply) {
                  const std::optional<control::Standing> other = reply.result<control::Standing>();
                  const bool is_shard = other && other->cluster == map_.cluster().id && other->group != map_.group_id();
                  if (is_shard && other->copied) search->copy = address;
                  if (is_shard && other->obstacle.empty()) end_search(address);
                  if (--search->unanswered == 0) end_search(search->copy);
                });
  }
  if (search->unanswered == 0) end_search(std::nullopt);
}

void DetachedCopy::attempt_ended(const CallReply& reply) {
  const auto pause = [this](bool) { calls_.after(kFindWitnessAgain_us, [this] { trying_ = false; }); };
  if (!map_.copied()) return pause(true);
  if (reply.is_failed() && reply.text == Reattachment::kOriginalRunsError) {
    host_.log(LogLevel::kWarning,
              fmt::format("The original of shard {} is running, so this copy stays detached", map_.self()));
    const std::string note = CopyMarks{.gave_up = true}.notes(map_.group_id()).front();
    return calls_.commit(map_change::NoteMet{note}, pause);
  }
  const std::string obstacle = reply.is_failed() ? reply.text.substr(reply.text.find(' ') + 1) : reply.text;
  if (std::exchange(obstacle_, obstacle) != obstacle) {
    host_.log(reply.is_failed() ? LogLevel::kWarning : LogLevel::kNotice,
              fmt::format("This copy of shard {} is not reattached yet: {}", map_.self(), obstacle));
  }
  pause(true);
}

}  // namespace redraft::replica
