#include "server/replica/peers/fence.h"

#include <fmt/core.h>

#include <sstream>
#include <utility>

namespace redraft::replica {

// The file's first line has the group's id, the state, the cluster and the shard. The rest is for the operator.
void Fence::load(std::string group) {
  if (group == group_) return;
  group_ = std::move(group);
  record_ = {};
  if (group_.empty()) return;
  std::istringstream words(host_.read_config_file(path()).value_or(""));
  std::string named;
  std::string cause;
  if (!(words >> named) || named != group_) return;
  words >> cause >> record_.cluster >> record_.shard;
  record_.cause = cause == "superseded"  ? Cause::kSuperseded
                  : cause == "overruled" ? Cause::kOverruled
                                         : Cause::kDisplaced;
  host_.log(LogLevel::kWarning, explanation());
}

void Fence::raise(const Record& record) {
  if (raised() || record.cause == Cause::kNone) return;
  record_ = record;
  host_.log(LogLevel::kWarning, explanation());
  save(fmt::format("{} {} {} {}\n{}.\n", group_, state(), record_.cluster, record_.shard, explanation()));
}

void Fence::lift() {
  record_ = {};
  host_.log(LogLevel::kNotice, "This group has joined the cluster that had claimed its address, and serves again");
  save({});
}

void Fence::save(const std::string& text) {
  if (const Status written = host_.write_config_file(path(), text); !written) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot write {}: {}. After a restart, this node depends on other nodes to tell it whether "
                          "it may serve",
                          path(), written.error().message));
  }
}

std::string_view Fence::state() const {
  if (!raised()) return refuses_data() ? "reattaching" : "";
  if (record_.cause == Cause::kOverruled) return "overruled";
  return record_.cause == Cause::kDisplaced ? "displaced" : "superseded";
}

std::string Fence::explanation() const {
  if (!refuses_data()) return {};
  if (!raised()) {
    return fmt::format(
        "The group of this node is a copy of shard {} that is being reattached{}{}. It serves no data until then. The "
        "other shards must be running, and must reach its peer port",
        reattaching_, obstacle_.empty() ? "" : ": ", obstacle_);
  }
  if (record_.cause == Cause::kOverruled) {
    return "The group of this node was recovered or restored, but does not serve, because the former group still has a "
           "leader. Stop this node, empty its data directory, and let it join that group again. To keep this node "
           "instead, stop that group and this node, and delete the file 'fenced' in its data directory";
  }
  if (record_.cause == Cause::kSuperseded && record_.shard == 0) {
    return "The group of this node has stopped serving, because a recovered or restored group has replaced it. Writes "
           "that only this group has are not in the cluster. Stop its nodes, and empty their data directories before "
           "they join the new group. After a recovery, redraft-admin recover does that when it is run again";
  }
  if (record_.cause == Cause::kSuperseded) {
    return fmt::format(
        "The shard of this node has stopped serving, because a later copy of shard {} was reattached. Writes that only "
        "this copy has are not in the cluster. Stop its nodes, and empty their data directories before they join again",
        record_.shard);
  }
  const std::string repair =
      record_.shard == 0
          ? "Stop this node, empty its data directory and start it with --join, or restore the cluster from a backup"
          : fmt::format(
                "Stop these nodes, empty their data directories, start them with --bootstrap no, and restore shard {} "
                "with redraft-admin shard restore. If that shard still has a quorum, use --join instead",
                record_.shard);
  return fmt::format(
      "The shard of this node has stopped serving, because it was just bootstrapped from empty data directories where "
      "a running cluster expects {}. {}. To keep this group instead, stop that cluster and all of these nodes, and "
      "delete the file 'fenced' in each data directory",
      record_.shard == 0 ? "one of its members" : fmt::format("its shard {}", record_.shard), repair);
}

}  // namespace redraft::replica
