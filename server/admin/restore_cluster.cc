#include "server/admin/restore_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <sstream>

#include "base/check.h"
#include "base/format_utc.h"
#include "server/admin/full_group.h"
#include "server/admin/named_nodes.h"
#include "server/http/units.h"
#include "server/net/clock.h"
#include "server/net/disk_threads.h"
#include "server/tools/restore/lazy_source.h"
#include "server/tools/restore/new_group.h"

// All groups receive and verify their data before the first one installs it. An interrupted run has therefore either
// changed nothing, or can be completed without reading the source again, which could give another instant.

namespace redraft::admin {
namespace {

using RestoreStage = RestoreRecord::Stage;

constexpr std::uint64_t kRestoreResumable_ms = 86'400'000;
constexpr std::string_view kHowToStartOver =
    "To restore again, stop all nodes, move their data directories aside, and start them with 'bootstrap no'";

// One group's part of the source, as a data directory.
struct PreparedShard {
  std::string directory;
  RestoreRecord record;
  std::vector<std::string> users;
};

Result<NamedNodes::Sizes> sizes_in_source(tools::LazySource& source, Console& console) {
  const Result<tools::RestoreSource*> data = source.read();
  const Result<tools::RestorePlan> plan = data ? (*data)->plan() : data.error();
  if (!plan) return source_error(plan.error(), console);
  NamedNodes::Sizes sizes;
  for (const tools::RestorePlan::Shard& shard : plan->shards) sizes.push_back((*data)->voters(shard.number));
  return sizes;
}

Result<std::vector<PreparedShard>> prepare_shards(tools::LazySource& source, const std::vector<NodeGroup>& groups,
                                                  const std::string& scratch, Console& console) {
  const Result<tools::RestoreSource*> data = source.read();
  const Result<tools::RestorePlan> plan = data ? (*data)->plan() : data.error();
  if (!plan) return source_error(plan.error(), console);
  ensure(plan->shards.size() == groups.size(), "the waiting nodes were divided into one group for each shard");
  for (const std::string& line : plan->lines) console.print(line);
  RestoreRecord record = RestoreRecord::begin(source.fingerprint());
  record.groups = groups.size();
  std::vector<PreparedShard> prepared;
  for (const tools::RestorePlan::Shard& shard : plan->shards) {
    const tools::WaitingNode& founder = groups[prepared.size()].founder();
    // A node of release 0.6.0 would apply its configuration only when it is upgraded.
    const tools::RestoreDestination to{.directory = fmt::format("{}/shard-{}", scratch, shard.number),
                                       .node = raft::NodeId{founder.id()},
                                       .keeps_users = founder.status().find("configured_users") == nullptr};
    const Result<tools::RestoreSummary> summary = (*data)->restore(shard.number, to);
    if (!summary) return source_error(summary.error(), console);
    for (const std::string& warning : summary->point.warnings) {
      console.note("Warning: the restore skipped a corrupt file: " + warning);
    }
    if (!summary->point.certain) console.note("Warning: the last restored entries may never have been committed");
    record.shard = shard.number;
    record.index = summary->point.index.value;
    record.time_ms = summary->point.clock_ms;
    prepared.push_back({to.directory, record, summary->users});
  }
  return prepared;
}

// Prints which group gets what, and returns the restored time.
std::uint64_t print_restore_plan(const std::vector<NodeGroup>& groups, const std::vector<RestoreRecord>& records,
                                 Console& console) {
  tools::Table table{{"SHARD", "NODES", "INDEX", "LAST ENTRY"}};
  std::uint64_t time_ms = 0;
  Json& json = console.json();
  json.name("groups").begin_array();
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const RestoreRecord& record = records[i];
    table.push_back({record.shard == 0 ? "" : std::to_string(record.shard), groups[i].name(),
                     std::to_string(record.index), format_utc(record.time_ms)});
    json.begin_object().name("shard").number(record.shard).name("nodes").text(groups[i].name());
    json.name("index").number(record.index).name("time_ms").number(record.time_ms).end_object();
    time_ms = std::max(time_ms, record.time_ms);
  }
  json.end_array().name("time_ms").number(time_ms);
  console.print(tools::format_table(table));
  console.print(
      fmt::format("\nThe cluster gets the state of {}. All later writes of the old cluster are lost, and so are its "
                  "later changes of cluster settings and of the users that the nodes' configuration does not define.\n",
                  format_utc(time_ms)));
  return time_ms;
}

// Prints which users the nodes define, and which others come back.
void print_restored_users(const NodeGroup& home, std::vector<std::string> others, Console& console) {
  std::istringstream words(std::string(home.founder().status().text("configured_users")));
  const std::set<std::string> configured(std::istream_iterator<std::string>(words), {});
  std::erase_if(others, [&configured](const std::string& name) { return configured.contains(name); });
  if (!configured.empty()) {
    console.print(fmt::format("The nodes' configuration decides about these users: {}.", fmt::join(configured, ", ")));
  }
  if (!others.empty()) console.print(tools::restored_users_text(others));
  Json& json = console.json().name("restored_users").begin_array();
  for (const std::string& name : others) json.text(name);
  json.end_array();
}

// Reads the source, asks the operator, and sends each group its data.
Status begin_restore(tools::LazySource& source, std::vector<NodeGroup>& groups, const tools::ScratchDirectory& scratch,
                     Console& console) {
  const Result<std::vector<PreparedShard>> prepared = prepare_shards(source, groups, scratch.path(), console);
  if (!prepared) return prepared.error();
  std::vector<RestoreRecord> records;
  for (const PreparedShard& shard : *prepared) records.push_back(shard.record);
  console.print("\nPlan: restore a new cluster on these empty nodes.\n");
  const std::uint64_t time_ms = print_restore_plan(groups, records, console);
  print_restored_users(groups.front(), prepared->front().users, console);
  Status done = console.confirm(fmt::format("This restores the state of {} on {}.", format_utc(time_ms),
                                            http::count_text(static_cast<double>(groups.size()), "group", "groups")));
  for (std::size_t i = 0; done && i < groups.size(); ++i) {
    done = groups[i].send((*prepared)[i].directory, records[i], console);
    if (!done) done = refusal(done.error().message + ". All nodes still wait. Run the command again");
  }
  return done;
}

// Returns the records of the interrupted run that this command repeats. `begun` is one of the groups, and runs on
// restored data.
Result<std::vector<RestoreRecord>> records_to_resume(const std::vector<NodeGroup>& groups, const NodeGroup& begun,
                                                     const std::string& fingerprint) {
  const RestoreRecord first = *begun.restore();
  const auto refuse = [&](std::string_view why) {
    return refusal(fmt::format("Nothing was changed. The group {} has a cluster, from a restore that began at {}{}. {}",
                               begun.name(), format_utc(first.began_ms), why, kHowToStartOver));
  };
  std::vector<RestoreRecord> records;
  for (const NodeGroup& group : groups) {
    const std::optional<RestoreRecord> record = group.restore();
    if (!record || record->id != first.id) {
      return refuse(
          fmt::format(", and the group {} has no data from that restore. One lost shard needs redraft-admin "
                      "shard restore",
                      group.name()));
    }
    records.push_back(*record);
  }
  const auto count = [&](RestoreStage stage) { return std::ranges::count(records, stage, &RestoreRecord::stage); };
  if (records.size() != first.groups)
    return refuse(fmt::format(" with {} groups. To continue it, name all", first.groups));
  const bool is_old = net::read_clocks().wall_ms > first.began_ms + kRestoreResumable_ms;
  if (count(RestoreStage::kVerified) == 0 && count(RestoreStage::kInstalled) == 0) return refuse(" and is complete");
  if (count(RestoreStage::kVerified) == 0 && is_old) {
    return refuse(
        " and was never finished. After a day it is not continued: check redraft-admin status, and connect any "
        "missing shard with CLUSTER MEET");
  }
  if (first.source != fingerprint) return refuse(" from another source or time. To continue it, repeat that command");
  if (!std::ranges::is_sorted(records, {}, &RestoreRecord::shard)) {
    return refuse(" with another order of --nodes. To continue it, repeat that command");
  }
  return records;
}

Status resume_restore(const std::vector<NodeGroup>& groups, const NodeGroup& begun, const std::string& fingerprint,
                      Console& console) {
  const Result<std::vector<RestoreRecord>> records = records_to_resume(groups, begun, fingerprint);
  if (!records) return records.error();
  console.print(fmt::format("Plan: continue the restore that began at {}. Writes to the new cluster are kept.\n",
                            format_utc(records->front().began_ms)));
  print_restore_plan(groups, *records, console);
  return console.confirm("This continues the interrupted restore.");
}

Status meet_first_shard(NodeGroup& group, const NodeGroup& first, Console& console) {
  const replica::MemberAddress& address = first.members().front();
  const Request meet{"CLUSTER", "MEET", address.host, std::to_string(address.port), std::to_string(address.peer_port)};
  Result<Cluster> cluster = group.open();
  console.note(fmt::format("Connecting the group {} to the other shards", group.name()));
  const Result<resp::Reply> reply = cluster ? cluster->call(meet) : cluster.error();
  return reply ? Status(Done{}) : refusal(fmt::format("CLUSTER MEET at {}: {}", group.name(), reply.error().message));
}

// Takes the groups from verified data to a healthy cluster. Each step may be repeated.
Status complete_restore(std::vector<NodeGroup>& groups, Console& console) {
  Status done = Done{};
  for (NodeGroup& group : groups) {
    if (done && !group.founder().is_member()) done = group.install(console);
  }
  for (NodeGroup& group : groups) {
    if (!done) break;
    console.note(fmt::format("Loading and replicating the data in the group {}", group.name()));
    done = wait_until_full(group, console);
  }
  for (std::size_t i = 1; done && i < groups.size(); ++i) done = meet_first_shard(groups[i], groups.front(), console);
  if (done) done = wait_until_healthy(groups.front(), groups.size(), console);
  for (NodeGroup& group : groups) {
    if (done) done = group.finish();
  }
  return done;
}

}  // namespace

Error source_error(const Error& error, Console& console, std::string_view outcome) {
  console.set_exit_status(static_cast<int>(net::status_of_start(error)));
  return {error.code, fmt::format("{}: {}", outcome, error.message)};
}

Status restore_cluster(const Arguments& arguments, const tools::SourceOptions& options, Console& console) {
  for (const std::string_view offline : {"--dir", "--shard", "--node-id"}) {
    if (arguments.has(offline)) return console.usage_error(fmt::format("--nodes and {} exclude each other", offline));
  }
  const Result<std::unique_ptr<tools::ScratchDirectory>> scratch = tools::ScratchDirectory::create();
  if (!scratch) return scratch.error();
  const Result<NamedNodes> named = NamedNodes::ask(arguments, console);
  if (!named) return named.error();
  Result<NamedNodes::Sizes> sizes = named->sizes_of_begun_restore();
  if (!sizes) return sizes.error();
  if (Status possible = console.check_can_confirm(); !possible && arguments.text("SOURCE") == "-") return possible;
  Result<tools::LazySource> source = tools::LazySource::open(options, **scratch, console);
  if (!source) return source_error(source.error(), console);
  if (!named->any_has_data()) sizes = sizes_in_source(*source, console);
  Result<std::vector<NodeGroup>> groups = sizes ? named->groups(*sizes, console) : sizes.error();
  if (!groups) return groups.error();
  const auto begun = std::ranges::find_if(
      *groups, [](const NodeGroup& group) { return group.founder().is_member() && group.restore(); });
  // A group that has data is refused before the wait for the missing members of another.
  for (const bool is_waiting : {false, true}) {
    for (NodeGroup& group : *groups) {
      const bool is_due = begun == groups->end() && group.is_waiting() == is_waiting;
      const Status waits = is_due ? group.check_is_waiting(console) : Done{};
      if (!waits) return refusal("Nothing was changed. " + waits.error().message);
    }
  }
  Status done = begun == groups->end() ? begin_restore(*source, *groups, **scratch, console)
                                       : resume_restore(*groups, *begun, source->fingerprint(), console);
  if (!done) return done;
  done = complete_restore(*groups, console);
  if (!done)
    return refusal(done.error().message + "\nThe restore is not finished. Run the command again to continue it");
  console.print("\nThe restore is complete.");
  return Done{};
}

}  // namespace redraft::admin
