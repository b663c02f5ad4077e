#include "server/admin/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <future>
#include <optional>

#include "server/admin/handlers.h"
#include "server/admin/machine_files.h"
#include "server/admin/proxies.h"
#include "server/admin/secrets.h"
#include "server/admin/trust.h"
#include "server/client/wait.h"
#include "server/http/units.h"
#include "server/net/archive_units.h"

namespace redraft::admin {
namespace {

using Severity = http::Problem::Severity;

constexpr double kLagMax = 10'000;  // as in the alert RedraftNodeBehind
constexpr std::array<std::string_view, 3> kStateNames{"healthy", "degraded", "unavailable"};

// Returns why a linearizable read fails, or an empty string.
std::string read_error(const Cluster& cluster) {
  // DBSIZE would wait for a lock that is stuck. Such a lock is reported by itself, and blocks only its keys.
  const auto has_old_lock = [](const http::Shard& shard) { return shard.own && shard.oldest_lock_s > 0; };
  if (std::ranges::any_of(http::shards_of(cluster.view()), has_old_lock)) return "";
  Result<Client> client = Client::open(cluster.endpoint());
  const auto replies = client ? client->call_all({{"READONLY"}, {"DBSIZE"}}) : client.error();
  if (!replies) return replies.error().message;
  const Result<resp::Reply> reply = client::checked(replies->back());
  return reply || reply.error().code == ErrorCode::kDenied ? "" : reply.error().message;
}

// Returns a member that the leader reaches and `node` does not, or an empty string. A link that is just being opened
// gets the time of a query.
std::string missing_link(const Cluster& cluster, const Node& node) {
  const auto find_in = [&](const http::Info& info) -> std::string {
    for (const http::Member& member : http::members_of(info)) {
      const Result<const Node*> other = cluster.find(member.id);
      if (!member.up && member.votes && other && (*other)->member.up && (*other)->answered()) return member.id;
    }
    return {};
  };
  std::string missing = node.member.up && node.member.votes && cluster.leader() != nullptr ? find_in(node.info) : "";
  if (missing.empty()) return missing;
  static_cast<void>(client::Wait(node.endpoint.query_timeout).until([&] {
    Result<Client> client = Client::open(node.endpoint);
    if (const Result<http::Info> info = client ? client->info("raft") : client.error()) missing = find_in(*info);
    return missing.empty() ? Status(Done{}) : client::not_yet(missing);
  }));
  return missing;
}

// Returns the addresses at which a node runs without data, and waits for a group.
std::vector<std::string> find_emptied_nodes(const std::vector<std::string>& addresses, Endpoint login) {
  login.login.cluster = nullptr;
  login.login.stays_at_node = true;
  const auto is_emptied = [&login](const std::string& text) {
    const Result<client::ServerAddress> address = client::ServerAddress::parse(text);
    Result<Client> node = address ? Client::open({*address, login.login, login.query_timeout}) : address.error();
    const Result<http::Info> info = node ? node->info("raft") : node.error();
    return info && (info->text("raft_role") == "waiting" || info->text("raft_role") == "joining");
  };
  std::vector<std::future<bool>> answers;
  answers.reserve(addresses.size());
  for (const std::string& address : addresses) answers.push_back(std::async(std::launch::async, is_emptied, address));
  std::vector<std::string> emptied;
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    if (answers[i].get()) emptied.push_back(addresses[i]);
  }
  return emptied;
}

// Describes a group without a leader, and names the command that helps.
http::Problem outage_of(const Shard& shard, const Endpoint& login) {
  http::Shard group = shard.summary;
  if (group.id == 0) {
    group.slots = http::kAllSlots;
    for (const Node& node : shard.nodes()) group.addresses.push_back(node.member.address);
  }
  const std::vector<std::string> emptied = find_emptied_nodes(group.addresses, login);
  std::string what = group.outage_text();
  if (!emptied.empty()) what += fmt::format(" These run without data: {}.", fmt::join(emptied, ", "));
  if (!shard.cluster && emptied.empty()) {
    what = fmt::format("No node answers. {}. {}", shard.cluster.error().message, what);
  }
  if (emptied.size() == group.addresses.size()) return {Severity::kSevere, what, "Run " + group.restore_command()};
  const auto survivor = std::ranges::find_if(shard.nodes(), &Node::answered);
  const std::string last_resort = survivor == shard.nodes().end()
                                      ? "start them empty with 'bootstrap no', and run " + group.restore_command()
                                      : fmt::format("run redraft-admin -h {} -p {} recover",
                                                    survivor->endpoint.address.host, survivor->endpoint.address.port);
  return {Severity::kSevere, what,
          "Start the nodes that are down, or check the network. If their data is lost, " + last_resort};
}

// Returns a sentence about the spare voters.
std::string spare_text(const Health& health) {
  if (health.spare_voters == 0) {
    const std::string subject = health.weakest_shard == 0 ? "It" : fmt::format("Shard {}", health.weakest_shard);
    return subject + " has no spare voter: it may lose quorum if a voter fails.";
  }
  return fmt::format("{} tolerates the failure of {}.", health.weakest_shard == 0 ? "It" : "Each shard",
                     http::count_text(static_cast<double>(health.spare_voters), "voter", "voters"));
}

void add_node_problems(const Cluster& cluster, const Node& node, std::vector<http::Problem>& problems) {
  const std::string subject = "Node " + node.member.id;
  if (node.member.up && !node.answered() && !node.is_behind_proxy) {
    problems.push_back({Severity::kWarning, fmt::format("{} cannot be queried from here: {}.", subject, node.error),
                        "The node may be paused, or its address may be unreachable from this machine."});
  }
  if (node.member.up && cluster.lag_of(node) > kLagMax) {
    problems.push_back({Severity::kWarning, fmt::format("{} is {} log entries behind.", subject, cluster.lag_of(node)),
                        "If the lag does not shrink, check that node's disk and network."});
  }
  if (node.is_drained() && !node.member.drained) {  // the leader has not heard of it yet
    problems.push_back({node.member.votes ? Severity::kWarning : Severity::kNote,
                        fmt::format("{} ({}) is drained.", subject, node.member.address),
                        "Restart the node when its maintenance is done, before you stop another one."});
  }
  if (!node.answered() && node.member.impaired) {
    problems.push_back({Severity::kWarning, subject + " is stopping, halted or being repaired, or its disk is full.",
                        "Check its server log."});
  }
  if (!node.answered()) return;
  for (http::Problem& problem : http::diagnose({.info = node.info})) {
    if (problem.of_cluster) continue;
    constexpr std::string_view kSelf = "This node";
    problem.what =
        problem.what.starts_with(kSelf) ? subject + problem.what.substr(kSelf.size()) : subject + ": " + problem.what;
    problems.push_back(std::move(problem));
  }
}

// A node reports its own units, but not if they have kept it from starting, or if it runs release 0.6.0.
std::optional<http::Problem> diagnose_own_units(const Health& health) {
  const auto node = net::NodeDirectories::of_configuration(std::string(kConfigDirectory) + "redraft.conf");
  const std::string units = net::units_requiring_archive(node);
  const auto names_them = [&units](const http::Problem& problem) { return problem.what.contains(units); };
  if (units.empty() || std::ranges::any_of(health.problems, names_them)) return std::nullopt;
  return http::archive_unit_problem("The node of this machine", units);
}

// Returns the time until the first of the node's certificates expires.
std::optional<double> certificate_expiry_s(const Node& node) {
  std::optional<double> first_s;
  for (const std::string kind : {"server", "client", "ca"}) {
    const std::string_view serial = node.info.text("tls_" + kind + "_cert_serial");
    if (serial.empty() || serial == "none") continue;
    const double left_s = node.info.number("tls_" + kind + "_cert_expires_in_seconds");
    first_s = std::min(first_s.value_or(left_s), left_s);
  }
  return first_s;
}

// The figures of a node that did not answer are those that it last sent to its peers.
struct Figures {
  explicit Figures(const Node& node)
      : memory_bytes(node.answered() ? node.info.number("used_memory_rss") : node.member.memory_bytes),
        disk_bytes(node.answered() ? node.info.number("raft_disk_bytes") : node.member.disk_bytes),
        disk_free_bytes(node.answered() ? node.info.number("raft_disk_free_bytes") : node.member.disk_free_bytes),
        snapshot_time_s(std::max(node.info.number("raft_snapshot_time"), node.member.snapshot_time_s)),
        archive(node.answered() && node.info.text("archive_status").empty() ? "off" : node.info.text("archive_status")),
        certificate_s(certificate_expiry_s(node)) {}

  double memory_bytes;
  double disk_bytes;
  double disk_free_bytes;
  double snapshot_time_s;
  std::string archive;
  std::optional<double> certificate_s;
};

std::vector<std::string> status_row(const Cluster& cluster, const Node& node) {
  const Figures figures(node);
  const bool is_silent = node.member.up && !node.answered() && !node.is_behind_proxy;
  const double snapshot_age_s =
      std::max(0.0, cluster.view().number("server_time_usec") / 1e6 - figures.snapshot_time_s);
  return {node.member.id,
          node.member.address,
          is_silent ? "no answer" : fmt::format("{}{}", node.member.role(), node.is_drained() ? ", drained" : ""),
          node.version(),
          std::string(node.info.text("availability_zone")),
          is_silent ? "" : fmt::format("{:.0f}", cluster.lag_of(node)),
          figures.memory_bytes == 0 ? "" : http::size_text(figures.memory_bytes),
          figures.disk_bytes == 0 ? ""
                                  : fmt::format("{}, {} free", http::size_text(figures.disk_bytes),
                                                http::size_text(figures.disk_free_bytes)),
          figures.snapshot_time_s == 0 ? "" : http::duration_text(snapshot_age_s) + " ago",
          figures.archive,
          !figures.certificate_s        ? ""
          : *figures.certificate_s == 0 ? "expired"
                                        : http::duration_text(*figures.certificate_s) + " left"};
}

void add_node_json(const Shard& shard, const Node& node, Json& json) {
  const Figures figures(node);
  const auto whole = [&](std::string_view name, double value) {
    json.name(name).number(static_cast<std::uint64_t>(value));
  };
  json.begin_object();
  if (shard.summary.id != 0) json.name("shard").number(shard.summary.id);
  whole("id", http::to_number(node.member.id));
  json.name("address").text(node.member.address);
  json.name("role").text(node.member.role());
  json.name("voter").boolean(node.member.votes);
  json.name("answered").boolean(node.answered());
  json.name("drained").boolean(node.is_drained());
  json.name("version").text(node.version());
  json.name("commit").text(node.commit());
  json.name("zone").text(node.info.text("availability_zone"));
  whole("lag", shard.cluster->lag_of(node));
  whole("memory_bytes", figures.memory_bytes);
  whole("disk_bytes", figures.disk_bytes);
  whole("disk_free_bytes", figures.disk_free_bytes);
  whole("snapshot_time_s", figures.snapshot_time_s);
  json.name("archive").text(figures.archive);
  if (figures.certificate_s) whole("certificate_expires_in_s", *figures.certificate_s);
  json.end_object();
}

}  // namespace

Health Health::of(const Cluster& cluster) {
  Health health;
  const http::Info& view = cluster.view();
  for (http::Problem& problem : http::diagnose({.info = view})) {
    // A node that is joining or was removed is not among the members.
    const bool is_member = std::ranges::any_of(cluster.nodes(), [](const Node& node) { return node.member.self; });
    if (problem.of_cluster || !is_member) health.problems.push_back(std::move(problem));
  }
  if (cluster.first_is_removed()) {
    health.problems.push_back(
        {Severity::kNote, "The node that was asked has been removed from this cluster.", "Stop it."});
  }
  std::ptrdiff_t voters = 0;
  std::ptrdiff_t dependable = 0;
  for (const Node& node : cluster.nodes()) {
    add_node_problems(cluster, node, health.problems);
    const std::string other = missing_link(cluster, node);
    if (!other.empty()) {
      health.problems.push_back(
          {Severity::kWarning, fmt::format("Node {} has no link to node {}.", node.member.id, other),
           "They cannot elect each other if the leader fails. Check the network between their peer ports."});
    }
    if (node.member.votes) ++voters;
    if (node.member.votes && node.is_healthy() && !node.member.receives_snapshot && other.empty()) ++dependable;
  }
  health.spare_voters = std::max<std::ptrdiff_t>(0, dependable - (voters / 2 + 1));
  // Before the bootstrap there are no members, and the error of the read says whom the node waits for.
  const std::string error = cluster.leader() != nullptr || cluster.nodes().empty() ? read_error(cluster) : "";
  if (!error.empty()) {
    health.problems.push_back({Severity::kSevere, fmt::format("A read fails: {}.", error), "Check the server logs."});
  }
  std::ranges::stable_sort(health.problems, std::ranges::greater(), &http::Problem::severity);

  const std::string_view refused = view.text("raft_writes_refused");
  const bool refuses_writes =
      !refused.empty() && refused != "no" && refused != "maxmemory" && refused != "data-memory-max";
  const auto is_whole = [](const Node& node) {
    return node.is_healthy() && !(node.member.votes && node.member.receives_snapshot);
  };
  if (cluster.leader() == nullptr || !error.empty() || cluster.is_outside() ||
      (refuses_writes && view.text("raft_role") == "leader")) {
    health.state = State::kUnavailable;
  } else if ((!health.problems.empty() && health.problems.front().severity != Severity::kNote) ||
             !std::ranges::all_of(cluster.nodes(), is_whole)) {
    health.state = State::kDegraded;
  }
  return health;
}

Health Health::of(const std::vector<Shard>& shards) {
  // The node that was asked first has answered.
  const Endpoint& login =
      std::ranges::find_if(shards, [](const Shard& one) { return one.cluster.ok(); })->cluster->endpoint();
  const auto health_of = [&login](const Shard& shard) {
    Health own = shard.cluster ? of(*shard.cluster) : Health{State::kUnavailable, {}};
    const bool has_members = shard.summary.id != 0 || !shard.nodes().empty();
    if (has_members && !shard.has_leader()) own.problems.push_back(outage_of(shard, login));
    std::ranges::stable_sort(own.problems, std::ranges::greater(), &http::Problem::severity);
    return own;
  };
  if (!is_sharded(shards)) return health_of(shards.front());
  Health health{State::kHealthy, http::diagnose_slots(summaries_of(shards))};
  for (const http::Problem& problem : health.problems) {
    if (problem.severity == Severity::kNote) continue;
    health.state =
        std::max(health.state, problem.severity == Severity::kSevere ? State::kUnavailable : State::kDegraded);
  }
  for (const Shard& shard : shards) {
    Health own = health_of(shard);
    if (&shard == &shards.front() || own.spare_voters < health.spare_voters) {
      health.spare_voters = own.spare_voters;
      health.weakest_shard = shards.size() > 1 ? shard.summary.id : 0;
    }
    // Clients do not need a shard without slots.
    health.state = std::max(health.state, shard.summary.slots > 0 ? own.state : std::min(own.state, State::kDegraded));
    for (http::Problem& problem : own.problems) {
      problem.what = fmt::format("Shard {}: {}", shard.summary.id, problem.what);
      health.problems.push_back(std::move(problem));
    }
    if (!shard.has_leader()) continue;
    for (const http::Shard& other : http::shards_of(shard.cluster->view())) {
      const auto found = std::ranges::find(shards, other.id, [](const Shard& one) { return one.summary.id; });
      // The node that was asked first may be in a copy of a shard that has not learned of its replacement.
      if (found != shards.end() && std::ranges::find_first_of(other.names, found->summary.names) == other.names.end()) {
        health.state = State::kUnavailable;
        health.problems.push_back({Severity::kSevere,
                                   fmt::format("Shard {} knows another copy of shard {}, at {}.", shard.summary.id,
                                               other.id, other.addresses.front()),
                                   "Only the copy that was reattached last may run. Stop the nodes of the other one."});
        continue;
      }
      if (!other.is_silent() || found == shards.end() || !found->has_leader()) continue;
      health.state = std::max(health.state, State::kDegraded);
      health.problems.push_back(
          {Severity::kWarning,
           fmt::format("Shard {} does not hear from the leader of shard {}.", shard.summary.id, other.id),
           "Commands across the two fail. Check the network between their peer ports, and their certificates."});
    }
  }
  std::ranges::stable_sort(health.problems, std::ranges::greater(), &http::Problem::severity);
  return health;
}

std::string status_text(const std::vector<Shard>& shards, const Health& health) {
  const bool sharded = is_sharded(shards);
  tools::Table table{
      {"ID", "ADDRESS", "ROLE", "VERSION", "ZONE", "LAG", "MEMORY", "DISK", "LAST SNAPSHOT", "ARCHIVE", "CERTIFICATE"}};
  if (sharded) table.front().insert(table.front().begin(), "SHARD");
  for (const Shard& shard : shards) {
    for (const Node& node : shard.nodes()) {
      std::vector<std::string>& row = table.emplace_back(status_row(*shard.cluster, node));
      if (sharded) row.insert(row.begin(), std::to_string(shard.summary.id));
    }
  }
  std::string text = fmt::format("{}{}\n\n{}The cluster is {}.", sharded ? shard_table(shards) + "\n\n" : "",
                                 tools::format_table(table), proxy_table(proxies_of(shards)),
                                 kStateNames[static_cast<std::size_t>(health.state)]);
  if (health.state != Health::State::kUnavailable) text += "\n" + spare_text(health);
  for (const http::Problem& problem : health.problems) {
    text += fmt::format("\n\n{}: {}\n  {}", problem.severity_name(), problem.what, problem.advice);
  }
  return text;
}

Status show_status(const Arguments& arguments, Console& console) {
  const Result<std::vector<Shard>> shards = open_shards(arguments);
  Health health = shards ? Health::of(*shards) : Health{Health::State::kUnavailable, {}};
  const std::vector<http::Proxy> proxies = shards ? proxies_of(*shards) : std::vector<http::Proxy>();
  // Only this command judges the proxies, so that none of them keeps an operator from working on the nodes.
  std::vector<http::Problem> further = http::diagnose_proxies(proxies);
  if (shards) std::ranges::move(diagnose_secrets(*shards, proxies), std::back_inserter(further));
  if (shards) std::ranges::move(diagnose_trust(*shards, proxies), std::back_inserter(further));
  if (const std::optional<http::Problem> unit = diagnose_own_units(health)) {
    further.push_back(*unit);
    if (!shards) console.note(fmt::format("{}: {}\n  {}", unit->severity_name(), unit->what, unit->advice));
  }
  for (http::Problem& problem : further) {
    if (problem.severity != Severity::kNote) health.state = std::max(health.state, Health::State::kDegraded);
    health.problems.push_back(std::move(problem));
  }
  std::ranges::stable_sort(health.problems, std::ranges::greater(), &http::Problem::severity);
  console.set_exit_status(static_cast<int>(health.state));
  Json& json = console.json();
  json.name("state").text(kStateNames[static_cast<std::size_t>(health.state)]);
  if (!shards) return shards.error();
  console.print(status_text(*shards, health));
  if (!is_sharded(*shards)) {
    json.name("leader").number(static_cast<std::uint64_t>(shards->front().cluster->view().number("raft_leader_id")));
  }
  json.name("spare_voters").number(static_cast<std::uint64_t>(health.spare_voters));
  add_shards_json(*shards, json);
  json.name("nodes").begin_array();
  for (const Shard& shard : *shards) {
    for (const Node& node : shard.nodes()) add_node_json(shard, node, json);
  }
  json.end_array();
  add_proxies_json(proxies, json);
  json.name("problems").begin_array();
  for (const http::Problem& problem : health.problems) {
    json.begin_object().name("severity").text(problem.severity_name());
    json.name("what").text(problem.what).name("advice").text(problem.advice).end_object();
  }
  json.end_array();
  return Done{};
}

}  // namespace redraft::admin
