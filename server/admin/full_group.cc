#include "server/admin/full_group.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>

#include "server/admin/status.h"
#include "server/client/wait.h"

namespace redraft::admin {
namespace {

constexpr std::chrono::seconds kInviteInterval{2};
// The other shards report a shard as silent until its next heartbeats, and old locks end within a second.
constexpr std::chrono::seconds kHealthPatience{15};

std::string client_part(const std::string& member) {
  return member.substr(0, member.find('@'));
}

// Returns what the group still lacks, or an empty string.
std::string lack_of(const Cluster& group, std::size_t voters, const std::vector<std::string>& members) {
  if (group.leader() == nullptr) return "The group has no leader";
  if (group.view().number("raft_fenced") != 0) {
    const std::string_view reason = group.view().text("raft_fenced_reason");
    return std::string(reason.substr(0, reason.find(". It serves")));
  }
  if (group.view().text("raft_shard_state") == "detached") {
    return "The group stays detached, because the original of its shard is running";
  }
  const auto counts = [](const Node& node) { return node.member.votes && node.is_healthy(); };
  const auto present = static_cast<std::size_t>(std::ranges::count_if(group.nodes(), counts));
  if (present >= voters) return {};
  std::vector<std::string> absent;
  for (const std::string& member : members) {
    if (!group.find(client_part(member))) absent.push_back(client_part(member));
  }
  return fmt::format("The group has {} of {} voters{}", present, voters,
                     absent.empty()
                         ? ""
                         : fmt::format(". Start the nodes at {} with empty data directories", fmt::join(absent, ", ")));
}

// A node that was started with `join` may name a member that no longer exists. Failures show as a missing member.
void invite_waiting_nodes(const Cluster& group, const std::vector<std::string>& members) {
  for (const std::string& member : members) {
    if (group.leader() == nullptr || group.find(client_part(member))) continue;
    const Endpoint absent = endpoint_of_member(group.endpoint(), member);
    Result<Client> client = Client::open(absent);
    const Result<http::Info> info = client ? client->info("raft") : client.error();
    if (!info || info->text("raft_role") != "joining") continue;
    Request meet{"CLUSTER", "MEET", absent.address.host, absent.address.port};
    if (const std::size_t at = member.find('@'); at != std::string::npos) meet.push_back(member.substr(at + 1));
    if (Result<Client> leader = Client::open(group.endpoint())) static_cast<void>(leader->call(meet));
  }
}

// Grows while a node loads its data or a learner catches up.
double work_done(const Result<Cluster>& group) {
  double work = 0;
  for (const Node& node : group ? group->nodes() : std::vector<Node>()) {
    if (!node.member.votes) work += node.info.number("raft_disk_bytes") + node.info.number("raft_applied_index");
  }
  return work;
}

}  // namespace

Endpoint endpoint_of_member(const Endpoint& login, const std::string& member) {
  Endpoint endpoint = login;
  endpoint.login.cluster = nullptr;
  if (const auto address = client::ServerAddress::parse(client_part(member))) endpoint.address = *address;
  return endpoint;
}

Status wait_for_full_group(const Endpoint& node, std::size_t voters, const std::vector<std::string>& members,
                           Console& console) {
  using std::chrono::steady_clock;
  auto progressed_at = steady_clock::now();
  auto invited_at = progressed_at;
  std::vector<std::string> noted;
  for (double work = 0;;) {
    const Result<Cluster> group = Cluster::open(node);
    const std::string lack = group ? lack_of(*group, voters, members) : group.error().message;
    if (lack.empty()) return Done{};
    const auto now = steady_clock::now();
    if (group && std::ranges::count(noted, lack) == 0) {
      console.note(noted.emplace_back(lack));
      progressed_at = now;
    }
    if (work_done(group) > work || client::failed_with(group, ErrorCode::kLoading)) progressed_at = now;
    work = std::max(work, work_done(group));
    if (now >= progressed_at + node.change_timeout) {
      return refusal(fmt::format("Timed out after {} s. {}. Run this command again to keep waiting",
                                 node.change_timeout.count(), lack));
    }
    if (group && now >= invited_at + kInviteInterval) {
      invite_waiting_nodes(*group, members);
      invited_at = steady_clock::now();
    }
    if (Status paused = client::pause_briefly(); !paused) return paused;
  }
}

Status finish_healthy(const Endpoint& node, Console& console) {
  for (const auto deadline = std::chrono::steady_clock::now() + std::min(node.change_timeout, kHealthPatience);;) {
    const Result<std::vector<Shard>> shards = open_shards(node);
    if (!shards) return shards.error();
    const Health health = Health::of(*shards);
    const bool is_healthy = health.state == Health::State::kHealthy;
    if (is_healthy || std::chrono::steady_clock::now() >= deadline) {
      console.print(status_text(*shards, health));
      add_shards_json(*shards, console.json());
      return is_healthy ? Status(Done{}) : refusal("The group is back and full, but the cluster has other problems");
    }
    if (Status paused = client::pause_briefly(); !paused) return paused;
  }
}

}  // namespace redraft::admin
