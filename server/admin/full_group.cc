#include "server/admin/full_group.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "server/admin/status.h"

namespace redraft::admin {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::seconds kInviteInterval{1};
// The other shards report a shard as silent until its next heartbeats, and old locks end within a second.
constexpr std::chrono::seconds kHealthPatience{15};

Status check_is_full(const Cluster& cluster, const NodeGroup& group) {
  if (cluster.leader() == nullptr) return client::not_yet(fmt::format("The group {} has no leader", group.name()));
  if (cluster.view().number("raft_fenced") != 0)
    return client::not_yet(std::string(cluster.view().text("raft_fenced_reason")));
  if (cluster.view().text("raft_shard_state") == "detached") {
    return client::not_yet("The group stays detached, because the original of its shard is running");
  }
  const std::size_t voters = cluster.voters_up();
  if (voters >= group.voters()) return Done{};
  std::string reason = fmt::format("The group has {} of {} voters.", voters, group.voters());
  std::vector<std::string> absent;
  for (const replica::MemberAddress& member : std::span(group.members()).subspan(1)) {
    const std::string address = fmt::format("{}:{}", member.host, member.port);
    if (!cluster.find(address)) absent.push_back(address);
  }
  if (!absent.empty()) {
    reason += fmt::format(" Start the nodes at {} with empty data directories.", fmt::join(absent, ", "));
  }
  for (const http::Problem& problem : Health::of(cluster).problems) reason += " " + problem.what;
  return client::not_yet(reason);
}

// Grows while a node loads its data or a learner catches up, and with each new voter.
std::pair<std::size_t, double> work_done(const Cluster& cluster) {
  std::pair<std::size_t, double> work;
  for (const Node& node : cluster.nodes()) {
    if (node.member.votes) {
      ++work.first;
    } else {
      work.second += node.info.number("raft_disk_bytes") + node.info.number("raft_applied_index");
    }
  }
  return work;
}

}  // namespace

Status wait_until_full(NodeGroup& group, Console& console, Logins logins) {
  std::pair<std::size_t, double> work;
  steady_clock::time_point next_invitation;
  return tools::wait_with_notes(group.patience(), console, [&](client::Wait& wait) -> Status {
    const Result<Cluster> cluster = group.open();
    if (client::failed_with(cluster, ErrorCode::kDenied) && logins == Logins::kMayChange) {
      return client::not_yet(cluster.error().message);
    }
    if (!cluster) return cluster.error();
    if (work_done(*cluster) > work) {
      work = work_done(*cluster);
      wait.progressed();
    }
    Status full = check_is_full(*cluster, group);
    if (!full && cluster->leader() != nullptr && steady_clock::now() >= next_invitation) {
      group.invite(*cluster);
      next_invitation = steady_clock::now() + kInviteInterval;
    }
    return full;
  });
}

Status wait_until_healthy(NodeGroup& group, std::size_t shards, Console& console) {
  const std::chrono::seconds timeout = group.founder().endpoint().change_timeout;
  std::vector<Shard> found;
  Status healthy = tools::wait_with_notes(
      shards == 0 ? std::min(timeout, kHealthPatience) : timeout, console, [&](client::Wait&) -> Status {
        const Status asked = group.founder().refresh();
        Result<std::vector<Shard>> opened = asked ? open_shards(group.founder().endpoint()) : asked.error();
        if (!opened) return opened.error();
        found = std::move(*opened);
        if (found.size() < shards)
          return client::not_yet(fmt::format("Only {} of {} shards are connected", found.size(), shards));
        const Health health = Health::of(found);
        if (health.state == Health::State::kHealthy) return Done{};
        return client::not_yet("The data is back, but the cluster has other problems" +
                               (health.problems.empty() ? "" : ": " + health.problems.front().what));
      });
  if (found.empty()) return healthy;
  console.print(status_text(found, Health::of(found)));
  add_shards_json(found, console.json());
  return healthy;
}

}  // namespace redraft::admin
