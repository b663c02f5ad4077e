#include "server/http/health.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/plain_text.h"

namespace redraft::http {
namespace {

constexpr std::chrono::seconds kStallLimit{60};

Check unlisted(std::string name, bool fails, std::string error) {
  return {.name = std::move(name), .error = fails ? std::move(error) : std::string(), .always_listed = false};
}

// maxmemory, CLIENT PAUSE WRITE and REPLICAOF refuse writes because the operator asked for it. Clients must still reach
// such a node, for example to delete keys, so these are warnings.
Check check_writes(const Info& info) {
  Check check{.name = "writes", .always_listed = false};
  const std::string_view refused = info.text("raft_writes_refused");
  if (refused == "maxmemory" || refused == "data-memory-max") {
    check.warning = fmt::format("{} is reached", refused);
  } else if (!refused.empty() && refused != "no") {
    check.error = fmt::format("writes are refused ({})", refused);
  } else if (info.text("cluster_enabled") == "0" && info.text("role") == "slave") {
    check.error = "this node is not the leader, and with cluster-enabled no it does not redirect writes";
  } else if (info.text("paused_actions") == "write") {
    check.warning = "writes are paused";
  } else if (info.text("role") == "master" && !info.text("master_host").empty()) {
    check.warning = "the cluster is a read-only replica of a Redis server";
  }
  return check;
}

// All nodes build a new index at the same time, and an index may be suspended on all of them. Clients must still reach
// the cluster then, so only a rebuild that concerns this node alone fails the check.
Check check_search(const Info& info) {
  Check check = unlisted("search", info.number("search_rebuilding") != 0, "this node is rebuilding its search indexes");
  if (info.number("search_incomplete_indexes") != 0) check.warning = "a search index is being built or is suspended";
  return check;
}

}  // namespace

std::vector<Check> liveness(std::chrono::milliseconds time_since_reply) {
  const bool stalled = time_since_reply >= kStallLimit;
  return {{"loop",
           stalled ? fmt::format("the event loop has not responded for {} s", time_since_reply.count() / 1000) : ""}};
}

std::vector<Check> readiness(const Info& info, std::string read_error) {
  const bool removed = info.text("raft_role") == "removed";
  const bool shard_left = info.text("raft_shard_state") == "left";
  const std::string certificate(certificate_error(info, "server"));
  const std::string proxy_error(info.text("proxy_error"));
  return {
      {"loaded", info.empty() || info.text("loading") == "1" ? "this node is loading its data" : ""},
      {"leader", info.number("raft_leader_id") == 0 ? "no leader is known" : ""},
      {"read", std::move(read_error)},
      unlisted("member", removed || info.text("raft_role") == "joining",
               removed ? "this node was removed from its cluster" : "this node has not joined a cluster yet"),
      unlisted("bootstrap", info.text("raft_role") == "waiting", std::string(info.text("raft_waiting_reason"))),
      unlisted("shard", shard_left || info.text("raft_shard_state") == "joining",
               shard_left ? "this shard has left its cluster" : "this group has not joined the cluster of meet yet"),
      unlisted("identity", info.number("raft_fenced") != 0, std::string(info.text("raft_fenced_reason"))),
      unlisted("replicaof", info.number("raft_awaits_first_dump") != 0,
               "the first dump of the source of REPLICAOF has not loaded yet"),
      unlisted("running", info.number("raft_stopping") != 0, "this node is shutting down"),
      unlisted("drained", info.number("raft_drained") != 0, "this node is drained until it restarts"),
      unlisted("apply", info.number("raft_halted") != 0,
               fmt::format("halted before log index {}, which crashes this node", info.text("raft_halted_index"))),
      check_writes(info),
      check_search(info),
      unlisted("disk", info.number("raft_disk_stalled") != 0, "a sync of the Raft log is overdue"),
      unlisted("clients", reached_maxclients(info), "maxclients is reached"),
      unlisted("tls", info.number("tls_accepts_clients") != 0 && !certificate.empty(),
               "the certificate of tls-cert-file " + certificate),
      unlisted("proxy", !proxy_error.empty(), "the proxy port " + plain_text(proxy_error)),
  };
}

bool all_passed(const std::vector<Check>& checks) {
  return std::ranges::all_of(checks, [](const Check& check) { return check.error.empty(); });
}

// READONLY lets a follower serve the readiness read. READONLY is sent with every read, because a node that is loading
// or busy refuses it. DBSIZE touches no key, so the read changes no statistics.
std::vector<Words> readiness_read() {
  return {{"READONLY"}, {"DBSIZE"}};
}

std::string read_error_of(const redisReply* reply) {
  if (reply == nullptr) return "the read timed out";
  return is_error(reply) ? plain_text(text_of(reply)) : std::string();
}

bool reached_maxclients(const Info& info) {
  const auto limit = info.number("maxclients");
  const auto proxied = info.number("proxied_clients");
  return limit > 0 && (proxied >= limit || info.number("connected_clients") >= proxied + limit);
}

std::string_view certificate_error(const Info& info, const std::string& kind) {
  const std::string prefix = "tls_" + kind + "_cert_";
  const std::string_view serial = info.text(prefix + "serial");
  if (serial.empty() || serial == "none") return {};
  if (info.number(prefix + "valid_in_seconds") > 0) return "is not valid yet";
  return info.number(prefix + "expires_in_seconds") == 0 ? "has expired" : "";
}

bool is_check(std::string_view path, std::string_view probe) {
  return path.starts_with(probe) && (path.size() == probe.size() || path[probe.size()] == '/');
}

Answer report(const std::string& probe, std::vector<Check> checks, const Request& request) {
  ensure(is_check(request.path, "/" + probe), "a request is routed to the probe that its path names");
  ensure(!checks.empty(), "a probe has at least one check");
  const std::size_t slash = request.path.find('/', 1);
  if (slash != std::string::npos) {
    const std::string only = request.path.substr(slash + 1);
    std::erase_if(checks, [&](const Check& check) { return check.name != only; });
    if (checks.empty()) return {.status = 404, .body = "there is no such check\n"};
    checks.front().always_listed = true;
  }
  bool verbose = false;
  std::string lines;
  std::vector<std::string> excluded;
  for (const auto& [name, value] : request.arguments) {
    if (name == "verbose") verbose = value != "0" && value != "false";
    if (name == "exclude") excluded.push_back(value);
  }
  bool passed = true;
  for (const Check& check : checks) {
    if (!check.always_listed && check.error.empty() && check.warning.empty()) continue;
    if (std::ranges::find(excluded, check.name) != excluded.end()) {
      lines += "[+]" + check.name + " excluded: ok\n";
    } else if (check.error.empty()) {
      lines += "[+]" + check.name + (check.warning.empty() ? " ok" : " ok, but " + check.warning) + "\n";
    } else {
      lines += "[-]" + check.name + " failed: " + check.error + "\n";
      passed = false;
    }
  }
  if (passed) return {.body = verbose ? lines + probe + " check passed\n" : "ok\n"};
  return {.status = 503, .body = lines + probe + " check failed\n"};
}

}  // namespace redraft::http
