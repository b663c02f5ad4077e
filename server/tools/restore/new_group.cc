#include "server/tools/restore/new_group.h"

#include <fmt/format.h>

#include <array>
#include <string_view>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/format_utc.h"
#include "base/plain_text.h"
#include "server/commands/feature_level.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/replica/state/shards/replaced_groups.h"
#include "server/tools/restore/lineage.h"
#include "server/tools/restore/snapshot_head.h"

namespace redraft::tools {
namespace {

// Appends commands to a restored log, each in entries of its own.
class EpilogueWriter {
 public:
  EpilogueWriter(replica::NewCluster& group, const replica::PayloadHeader& header) : group_(group), header_(header) {}

  Status add(commands::CommandId id, std::span<const std::string_view> arguments) {
    constexpr std::size_t kSizeMax = replica::kPayloadMax / 2;
    if (replica::encoded_size({.id = id}, arguments) <= kSizeMax) return add_entry({.id = id}, arguments);
    // A fragment of the old log may be unfinished, so these get a connection that no client has had.
    replica::CommandHeader fragment{.id = commands::CommandId::kFragment, .connection = ~std::uint64_t{0}};
    std::string whole;
    replica::append_command(whole, {.id = id}, arguments);
    for (std::size_t offset = 0; offset < whole.size(); offset += kSizeMax) {
      fragment.details = {whole.size(), offset};
      const std::array<std::string_view, 3> words{"fragment", offset + kSizeMax < whole.size() ? "0" : "1",
                                                  std::string_view(whole).substr(offset, kSizeMax)};
      if (Status added = add_entry(fragment, words); !added) return added;
    }
    return Done{};
  }

  template <class Change>
  Status change_map(const Change& change) {
    const std::string encoded = replica::encode_map_change(change);
    return add(commands::CommandId::kShardMap, std::array{std::string_view(encoded)});
  }

 private:
  Status add_entry(const replica::CommandHeader& command, std::span<const std::string_view> arguments) {
    replica::PayloadWriter payload;
    payload.add(command, arguments);
    raft::Entry entry;
    entry.index = group_.last_index() + 1;
    entry.term = group_.last_term();
    entry.payload = payload.finish(header_);
    entry.payload_crc = crc32c(entry.payload.view());
    ++header_.seed;
    return group_.add(entry);
  }

  replica::NewCluster& group_;
  replica::PayloadHeader header_;
};

Status add_epilogue(replica::NewCluster& group, const ShardEpilogue& epilogue, std::uint64_t clock_ms) {
  store::SlotSet owned;
  for (const auto& [shard, slots] : epilogue.slots) {
    ensure(!owned.intersects(slots), "each restored slot has one owner, as the manifest or the settlement has checked");
    owned.add(slots);
  }
  ensure(epilogue.cluster != 0 && !epilogue.slots.empty(), "restored shards have a cluster id by which they meet");
  EpilogueWriter writer(group, {epilogue.level, clock_ms, epilogue.cluster});
  for (const replica::ShardStep& unlock : epilogue.unlocks) {
    const std::string encoded = store::encode(unlock);
    const std::array<std::string_view, 2> arguments{unlock.name(), encoded};
    if (Status added = writer.add(commands::CommandId::kShardStep, arguments); !added) return added;
  }
  if (epilogue.old_cluster) {
    if (Status added = writer.change_map(replica::map_change::Learn{{*epilogue.old_cluster}}); !added) return added;
  }
  const std::string id(group.id().begin(), group.id().end());
  return writer.change_map(replica::map_change::Restore{epilogue.cluster, id, epilogue.slots});
}

Status add_marks(replica::NewCluster& group, const replica::CopyMarks& marks, std::uint64_t clock_ms) {
  EpilogueWriter writer(group, {.feature_level = group.feature_level(), .clock_ms = clock_ms});
  for (const std::string& note : marks.notes(std::string(group.id().begin(), group.id().end()))) {
    if (Status added = writer.change_map(replica::map_change::NoteMet{note}); !added) return added;
  }
  return Done{};
}

// Removes most of the old cluster's node settings, and names the group that the new one replaces. What release 0.4.0
// has stored comes back whole, with its node settings.
Status add_own_settings(replica::NewCluster& group, const RestoreDestination& to, std::uint64_t clock_ms) {
  std::vector<std::string> words{"0"};
  if (!group.former_group().empty()) {
    words.insert(words.end(), {std::string(replica::kGroupsToReplace), group.former_group() + " "});
  }
  const std::uint8_t level = group.feature_level();
  for (const replica::Directive& directive : replica::all_directives()) {
    if (!has(Feature::kRestoreDropsSettings, level) || !replica::can_be_shared(directive)) continue;
    if (!replica::outlasts_restore(directive)) words.insert(words.end(), {replica::shared_setting_name(directive), ""});
  }
  if (has(Feature::kRestoreDropsSettings, level))
    words.insert(words.end(), {std::string(replica::kRestoredSettings), "yes"});
  // A shard that returns to its running cluster gets the users and the ticket key of that cluster.
  if (!to.marks && !to.keeps_users) words.insert(words.end(), {std::string(replica::kRestoredUsers), "yes"});
  // The restored data lack the later CLIENT KILLs, so no ticket of the old cluster may count.
  if (!to.marks && has(Feature::kTicketKey, level)) words.insert(words.end(), {std::string(replica::kTicketKey), ""});
  if (words.size() == 1 || level == 0) return Done{};
  return EpilogueWriter(group, {.feature_level = level, .clock_ms = clock_ms})
      .add(commands::CommandId::kSetSetting, std::vector<std::string_view>(words.begin(), words.end()));
}

Status open_default_user(replica::NewCluster& group, std::uint64_t clock_ms) {
  if (group.feature_level() == 0) return Done{};  // an empty log has no users
  return EpilogueWriter(group, {.feature_level = group.feature_level(), .clock_ms = clock_ms})
      .add(commands::CommandId::kChangeUsers,
           std::vector<std::string_view>{"0", "setuser", "default", "reset", "on", "nopass", "~*", "+@all"});
}

Result<std::vector<std::string>> enabled_users(FileSystem& files, const replica::NewCluster& group) {
  Result<std::unique_ptr<store::Store>> head = std::make_unique<store::Store>(store::Options{.databases = 1});
  if (!group.snapshot_path().empty()) {
    const auto reader = snapshot::SnapshotReader::open(files, group.snapshot_path());
    head = reader ? read_snapshot_head(**reader) : reader.error();
  }
  if (!head) return head.error();
  const commands::AclUsers users = replica::users_after(**head, group.user_changes());
  std::vector<std::string> names;
  for (const auto& [name, user] : users.all()) {
    if (user.enabled && !(name == "default" && user.no_password)) names.push_back(name);
  }
  return names;
}

}  // namespace

Result<RestoreSummary> create_group(FileSystem& files, const RestoreDestination& to, const GroupSource& source,
                                    const ShardEpilogue* epilogue) {
  const replica::NewNames names = names_of_successor(source.group, source.time_ms);
  const auto group = replica::NewCluster::begin(files, to.directory, names, to.node);
  if (!group) return group.error();
  const Result<replica::RestoredPoint> point = source.fill(**group);
  if (!point) return point.error();
  // Decisions to skip a crashing command may follow that entry.
  ensure(point->index <= (*group)->last_index(), "the new log has the entry that the restore reports");
  ensure(epilogue == nullptr || !to.marks, "a group joins a new cluster or is reattached to its old one, never both");
  const Result<std::vector<std::string>> users = enabled_users(files, **group);
  if (!users) return users.error();
  Status added = epilogue != nullptr ? add_epilogue(**group, *epilogue, point->clock_ms) : Done{};
  if (added && to.marks) added = add_marks(**group, *to.marks, point->clock_ms);
  if (added) added = add_own_settings(**group, to, point->clock_ms);
  if (added && to.needs_no_login) added = open_default_user(**group, point->clock_ms);
  const Result<std::string> id = added ? (*group)->finish() : added.error();
  if (!id) return id.error();
  ensure(*id != source.group, "a restored group has a new id, so the nodes of its source refuse it");
  return RestoreSummary{
      *id, *point,
      fmt::format("Restored {} as the only node of the new cluster {}, at Raft index {}, {}{}", to.directory, *id,
                  point->index.value, format_utc(point->clock_ms),
                  point->certain ? "" : "\nWarning: the last restored entries may never have been committed"),
      *users};
}

std::string restored_users_text(std::span<const std::string> users) {
  return fmt::format(
      "These users come back with the passwords and rights that they had then: {}. Delete or change those whose access "
      "was taken away since.",
      plain_text(fmt::format("{}", fmt::join(users, ", "))));
}

Error lone_shard_error(const std::string& source, store::ShardId shard) {
  return {ErrorCode::kInvalid,
          fmt::format("{} has only shard {} of a cluster with several shards. To restore the cluster, give the backup "
                      "or the archives of all shards",
                      source, shard)};
}

Error unknown_shard_error(const RestorePlan& plan, store::ShardId shard) {
  if (plan.shards.front().number == 0) {
    return {ErrorCode::kInvalid,
            "--shard needs the directory or file of a backup of several shards, or their archives"};
  }
  return {ErrorCode::kInvalid,
          fmt::format("there is no shard {}, but the shards {}: choose one of them", shard, shard_numbers(plan))};
}

std::string shard_numbers(const RestorePlan& plan) {
  std::string list;
  for (const RestorePlan::Shard& shard : plan.shards)
    list += fmt::format("{}{}", list.empty() ? "" : ", ", shard.number);
  return list;
}

}  // namespace redraft::tools
