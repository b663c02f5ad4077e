// `shard restore`. The tool restores a copy of the shard and marks it. The copy then reattaches itself, and the other
// shards decide which slots it serves (docs/internals/shard-map.md, "Reattachment").

#include <fmt/core.h>

#include <algorithm>

#include "base/format_utc.h"
#include "base/hex.h"
#include "resp/number.h"
#include "server/admin/backups.h"
#include "server/admin/full_group.h"
#include "server/admin/handlers.h"
#include "server/admin/named_nodes.h"
#include "server/admin/restore_cluster.h"
#include "server/admin/shards.h"
#include "server/commands/feature_level.h"
#include "server/replica/state/shards/map_records.h"
#include "server/tools/directory_owner.h"
#include "server/tools/restore/lazy_source.h"

namespace redraft::admin {
namespace {

// The running cluster, as far as the restore of one shard depends on it.
struct RemainingShards {
  std::uint32_t lost = 0;
  std::vector<Shard> shards;

  // Returns null if the lost shard was removed.
  [[nodiscard]] const Shard* listed() const {
    const auto found = std::ranges::find(shards, lost, [](const Shard& shard) { return shard.summary.id; });
    return found == shards.end() ? nullptr : &*found;
  }
  [[nodiscard]] Result<Cluster*> contact() {
    const auto found =
        std::ranges::find_if(shards, [&](const Shard& one) { return &one != listed() && one.has_leader(); });
    if (found != shards.end()) return &*found->cluster;
    return refusal("Nothing was changed. No other shard has a leader. If all are lost, use redraft-admin restore");
  }
  // Returns the addresses of the other shards' members, with their peer ports.
  [[nodiscard]] std::vector<std::string> witnesses() const {
    std::vector<std::string> addresses;
    for (const Shard& shard : shards) {
      if (&shard == listed() || !shard.cluster) continue;
      for (const http::Info::Field& field : shard.cluster->view().fields()) {
        const std::string_view address = field.name.starts_with("raft_node") ? field.part("addr") : "";
        if (!address.empty()) addresses.emplace_back(address);
      }
    }
    return addresses;
  }
};

struct SlotFates {
  store::SlotSet restored;
  store::SlotSet empty;    // they have moved to the shard since
  store::SlotSet dropped;  // they have moved away
};

store::SlotSet without_slots(store::SlotSet slots, const store::SlotSet& removed) {
  slots.remove(removed);
  return slots;
}

// Predicts the decision of replica::SlotClaims.
Result<SlotFates> predict_fates(RemainingShards& cluster, Cluster& contact, const store::ShardState& copy) {
  const Result<std::map<std::uint64_t, store::SlotSet>> owners = slots_by_shard(contact, cluster.shards);
  if (!owners) return owners.error();
  const auto is_listed = [&](store::ShardId shard) { return shard != 0 && owners->contains(shard); };
  store::SlotSet owned = owners->at(cluster.listed() != nullptr ? cluster.lost : 0);
  store::SlotSet foreign;
  for (const std::uint32_t slot : cluster.listed() == nullptr ? owned.slots() : std::vector<std::uint32_t>()) {
    if (!copy.slots.serves(slot) && !is_listed(copy.slots.at(slot).owner)) foreign.add(slot);
  }
  owned.remove(foreign);
  store::SlotSet empty = without_slots(owned, copy.slots.served());
  for (const auto& [id, lock] : copy.locks.all()) {
    if (lock.kind == store::Lock::Kind::kImported && cluster.listed() != nullptr) empty.remove(lock.slots);
  }
  return SlotFates{without_slots(owned, empty), empty, without_slots(copy.slots.served(), owned)};
}

Status check_copy_fits(const RemainingShards& cluster, const Cluster& contact, const store::ShardState& copy,
                       const SlotFates& fates) {
  const std::string id = hex_number(replica::cluster_record(copy).id);
  if (const std::string_view running = contact.view().text("shard_cluster_id"); !running.empty() && running != id) {
    return refusal(
        fmt::format("The source is of the cluster {}, but this cluster is {}. A cluster gets a new id when "
                    "all of its shards are restored",
                    id, running));
  }
  if (cluster.listed() == nullptr && fates.restored.empty()) {
    return refusal(
        fmt::format("Shard {} was removed, and other shards own all of its slots. To get its keys, restore "
                    "the source as a cluster of its own, and copy them from there",
                    cluster.lost));
  }
  return Done{};
}

void print_shard_plan(const RemainingShards& cluster, const std::string& target, const replica::RestoredPoint& point,
                      const SlotFates& fates, Console& console) {
  const std::string time = format_utc(point.clock_ms);
  console.print(fmt::format("Plan: restore shard {} to its state of {} (index {}) on {}.\n", cluster.lost, time,
                            point.index.value, target));
  const auto describe = [&](std::string_view name, const store::SlotSet& slots, std::string_view fate) {
    console.json().name(name).text(slots.text());
    if (!slots.empty())
      console.print(fmt::format("{} {}: {}", slots.count() == 1 ? "1 slot" : fmt::format("{} slots", slots.count()),
                                fate, slots.text()));
  };
  describe("restored_slots", fates.restored, "with the keys of that time");
  describe("empty_slots", fates.empty, "that moved to the shard since, and will be empty");
  describe("dropped_slots", fates.dropped, "that other shards own now, dropped from the copy");
  console.json().name("index").number(point.index.value).name("time_ms").number(point.clock_ms);
  console.print(
      fmt::format("\nThe shard's writes after {} are lost, including its parts of commands across shards. "
                  "The keys of the other shards stay as they are.",
                  time));
  if (cluster.listed() == nullptr) {
    console.print(fmt::format("Shard {} was removed, so it comes back under a new number.", cluster.lost));
  } else if (std::ranges::any_of(cluster.listed()->nodes(), &Node::answered)) {
    console.print("A node of this shard still runs. If it has its data, redraft-admin recover loses fewer writes.");
  }
  if (!point.certain) console.note("Warning: the last restored entries may never have been committed");
  for (const std::string& warning : point.warnings) console.note("Warning: skipped a corrupt file: " + warning);
}

// Prints the plan and asks. Then creates the data directory of a copy that reattaches itself.
Result<replica::RestoredPoint> make_copy(RemainingShards& cluster, tools::LazySource& input,
                                         tools::RestoreDestination to, const std::string& target, Console& console) {
  if (cluster.listed() != nullptr && cluster.listed()->has_leader()) {
    return refusal(fmt::format("Nothing was changed. Shard {} has a leader, so it is not lost", cluster.lost));
  }
  const Result<Cluster*> contact = cluster.contact();
  if (!contact) return contact.error();
  const Result<tools::RestoreSource*> source = input.read();
  const Result<tools::LoneShard> copy = source ? (*source)->describe_alone(cluster.lost) : source.error();
  if (!copy) return source_error(copy.error(), console);
  const Result<SlotFates> fates = copy->state.active() ? predict_fates(cluster, **contact, copy->state)
                                                       : refusal("At that time, the group was not a shard yet");
  const Status fits = fates ? check_copy_fits(cluster, **contact, copy->state, *fates) : fates.error();
  if (!fits) return refusal("Nothing was changed. " + fits.error().message);
  print_shard_plan(cluster, target, copy->point, *fates, console);
  const Status confirmed = console.confirm(fmt::format(
      "This replaces shard {}. If its nodes come back with their data, they are not used any more.", cluster.lost));
  if (!confirmed) return confirmed.error();
  to.marks = {.returns = true, .witnesses = cluster.witnesses()};
  const Result<tools::RestoreSummary> summary = (*source)->restore_alone(cluster.lost, to);
  if (!summary) return source_error(summary.error(), console);
  return summary->point;
}

Status restore_into_directory(RemainingShards& cluster, tools::LazySource& source, const Arguments& arguments,
                              Console& console) {
  const tools::RestoreDestination to{arguments.text("--dir"), raft::NodeId{arguments.number("--node-id", 1)}};
  if (to.directory.empty() || to.node.value == 0)
    return console.usage_error("--dir and --node-id must not be empty or 0");
  const tools::DirectoryOwner owner(to.directory);
  const Result<replica::RestoredPoint> point = make_copy(cluster, source, to, to.directory, console);
  const Status owned = owner.chown_new_files();
  if (!point || !owned) return point ? owned : point.error();
  console.print(
      fmt::format("\nStart the node with --dir {}. It reattaches itself. Then start the other members with "
                  "empty data directories.",
                  to.directory));
  return Done{};
}

Status send_copy(RemainingShards& cluster, tools::LazySource& source, NodeGroup& group,
                 const tools::ScratchDirectory& scratch, const std::string& fingerprint, Console& console) {
  if (const Status waits = group.check_is_waiting(console); !waits) {
    return refusal("Nothing was changed. " + waits.error().message);
  }
  const tools::RestoreDestination to{scratch.path() + "/shard", raft::NodeId{group.founder().id()}};
  const Result<replica::RestoredPoint> point = make_copy(cluster, source, to, group.name(), console);
  if (!point) return point.error();
  RestoreRecord record = RestoreRecord::begin(fingerprint);
  record.shard = cluster.lost;
  record.index = point->index.value;
  record.time_ms = point->clock_ms;
  const Status sent = group.send(to.directory, record, console);
  return sent ? group.install(console)
              : refusal(sent.error().message + ". The nodes still wait. Run the command again");
}

Status restore_onto_nodes(RemainingShards& cluster, tools::LazySource& source, const Arguments& arguments,
                          const tools::ScratchDirectory& scratch, Console& console) {
  const Result<NamedNodes> named = NamedNodes::ask(arguments, console);
  Result<NamedNodes::Sizes> sizes = named ? named->sizes_of_begun_restore() : named.error();
  if (!sizes) return sizes.error();
  if (!named->any_has_data()) {
    const Result<tools::RestoreSource*> data = source.read();
    if (!data) return source_error(data.error(), console);
    sizes = NamedNodes::Sizes{(*data)->voters(cluster.lost)};
  }
  Result<std::vector<NodeGroup>> groups = named->groups(*sizes, console);
  if (!groups) return groups.error();
  if (groups->size() != 1) return refusal("Nothing was changed. --nodes must name the nodes of one group");
  NodeGroup& group = groups->front();
  const std::string fingerprint = fmt::format("shard{}-{}", cluster.lost, source.fingerprint());
  const std::optional<RestoreRecord> earlier = group.restore();
  if (earlier && earlier->stage == RestoreRecord::Stage::kInstalled && earlier->source == fingerprint) {
    console.print(fmt::format("Continuing the restore of shard {} to its state of {} (index {}).", cluster.lost,
                              format_utc(earlier->time_ms), earlier->index));
  } else if (Status sent = send_copy(cluster, source, group, scratch, fingerprint, console); !sent) {
    return sent;
  }
  Status done = wait_until_full(group, console, Logins::kMayChange);
  if (!done) return refusal(done.error().message + "\nRun the command again to keep waiting");
  done = wait_until_healthy(group, 0, console);
  return done ? group.finish() : done;  // until then, the command can be repeated
}

}  // namespace

Status restore_shard(const Arguments& arguments, Console& console) {
  const std::uint64_t number = resp::parse_uint64(arguments.text("SHARD")).value_or(0);
  if (number == 0 || number > replica::kShardIdMax) return console.usage_error("SHARD must be a shard's number");
  if (arguments.has("--nodes") == arguments.has("--dir")) return console.usage_error("Give either --nodes or --dir");
  if (arguments.has("--nodes") && arguments.has("--node-id")) return console.usage_error("--node-id needs --dir");
  const Result<tools::SourceOptions> options = source_options(arguments, "SOURCE", console);
  if (!options) return options.error();
  if (Status possible = console.check_can_confirm(); !possible && options->paths.front() == "-") return possible;
  const Result<std::unique_ptr<tools::ScratchDirectory>> scratch = tools::ScratchDirectory::create();
  if (!scratch) return scratch.error();
  Result<tools::LazySource> source = tools::LazySource::open(*options, **scratch, console);
  if (!source) return source_error(source.error(), console);
  Result<std::vector<Shard>> shards = open_shards(arguments);
  if (!shards) return shards.error();
  if (!is_sharded(*shards)) {
    return refusal(
        "Nothing was changed. The node of -h and -p must belong to one of the shards that are still running");
  }
  RemainingShards cluster{static_cast<std::uint32_t>(number), std::move(*shards)};
  return arguments.has("--dir") ? restore_into_directory(cluster, *source, arguments, console)
                                : restore_onto_nodes(cluster, *source, arguments, **scratch, console);
}

}  // namespace redraft::admin
