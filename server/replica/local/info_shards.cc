#include <algorithm>

#include "base/hex.h"
#include "server/replica/local/info_page.h"
#include "server/replica/local/shard_commands.h"

// The section of INFO that describes all shards of the cluster.

namespace redraft::replica::local {
namespace {

void append_to_list(std::string& list, std::string_view element) {
  if (!list.empty()) list += ';';
  list += element;
}

std::string shard_line(const Shard& shard, const AgedShardReport& aged, bool uses_tls) {
  const ShardReport& report = aged.report;
  std::string addresses;
  std::string names;
  std::string moves;
  for (const ShardNode& node : shard.members) {
    const std::uint16_t port = uses_tls && node.tls_port != 0 ? node.tls_port : node.port;
    append_to_list(addresses, node.host + ":" + std::to_string(port));
    append_to_list(names, node.name);
  }
  for (const auto& [target, slots] : report.moves) {
    append_to_list(moves, std::to_string(target) + ":" + std::to_string(slots));
  }
  std::string line;
  const auto add = [&line](std::string_view name, std::uint64_t value) {
    line.append(name).append("=").append(std::to_string(value)).append(",");
  };
  add("slots", shard.slots.count());
  add("keys", report.keys);
  add("data_bytes", report.data_bytes);
  add("nodes_up", static_cast<std::uint64_t>(std::ranges::count_if(shard.members, &ShardNode::link_up)));
  add("locks", report.locks);
  add("oldest_lock_ms", report.oldest_lock_ms);
  add("oldest_lock_shard", report.oldest_lock_coordinator);
  add("last_move_failed", report.last_job_failed ? 1 : 0);
  add("report_age_ms", aged.age_ms);
  add("down", shard.health == ShardHealth::kDown ? 1 : 0);
  add("http_port", report.http_port);
  return line + "moves=" + moves + ",addrs=" + addresses + ",names=" + names;
}

}  // namespace

void Info::shards() {
  const ShardCommands* const commands = context_.actions.shard_commands();
  const ShardOverview overview = commands == nullptr ? ShardOverview() : commands->overview();
  if (overview.reports.empty()) return;
  const ClusterLayout layout = context_.actions.layout(view_);
  section("Shards");
  number("shard_id", overview.self);
  number("shard_home", overview.home);
  field("shard_cluster_id", hex_number(overview.cluster));
  number("shard_slots_moving", layout.slots_moving);
  // The layout and the reports both have the shards of the map in ascending order.
  auto report = overview.reports.begin();
  for (const Shard& shard : layout.shards) {
    field("shard" + std::to_string(report->first),
          shard_line(shard, report->second, context_.session.client_uses_tls()));
    ++report;
  }
}

}  // namespace redraft::replica::local
