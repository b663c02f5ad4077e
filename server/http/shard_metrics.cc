#include <functional>

#include "server/http/metrics.h"
#include "server/http/shards.h"

// The metrics of a sharded cluster. Every node exports the figures of all shards, so they outlast a shard's nodes.

namespace redraft::http {

void add_shard_metrics(const Info& info, Exposition& page) {
  const std::vector<Shard> shards = shards_of(info);
  if (shards.empty()) return;
  page.family("redraft_shard_id", "gauge", "Number of the shard that this node belongs to.");
  page.sample(info.number("shard_id"));
  page.family("redraft_slots_unassigned", "gauge", "Slots that no shard serves.");
  page.sample(unassigned_slots(shards));
  const auto add = [&](std::string_view metric, std::string_view help,
                       const std::function<double(const Shard&)>& value) {
    page.family(metric, "gauge", help);
    for (const Shard& shard : shards) page.sample({{"shard", std::to_string(shard.id)}}, value(shard));
  };
  add("redraft_shard_report_age_seconds", "Time since a shard's leader was last heard from.", &Shard::report_age_s);
  add("redraft_shard_nodes", "Members of a shard.",
      [](const Shard& shard) { return static_cast<double>(shard.addresses.size()); });
  add("redraft_shard_nodes_up", "Members of a shard that are reachable.", &Shard::nodes_up);
  add("redraft_shard_slots", "Slots that a shard serves.", &Shard::slots);
  add("redraft_shard_slots_moving", "Slots that a shard's running jobs still have to move away.", &Shard::slots_moving);
  add("redraft_shard_last_move_failed", "Whether a shard's newest job to move slots has failed.",
      [](const Shard& shard) { return shard.last_move_failed ? 1 : 0; });
  add("redraft_shard_keys", "Keys in all databases of a shard.", &Shard::keys);
  add("redraft_shard_data_bytes", "Memory of a shard's data.", &Shard::data_bytes);
  add("redraft_shard_locks", "Locks that cross-shard commands and slot moves hold on a shard.", &Shard::locks);
  add("redraft_shard_oldest_lock_seconds", "Age of the oldest lock on a shard; 0 if there is none.",
      &Shard::oldest_lock_s);
}

}  // namespace redraft::http
