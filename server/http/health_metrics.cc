#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "server/http/diagnosis.h"
#include "server/http/health.h"
#include "server/http/metrics.h"

// Metrics about whether the node can serve clients: the checks of /readyz, and the conditions behind them.

namespace redraft::http {
namespace {

void add_certificate_metrics(const Info& info, Exposition& page) {
  page.family("redraft_tls_certificate_expires_in_seconds", "gauge",
              "Time until a certificate expires; +Inf if there is none.");
  for (const std::string kind : {"server", "client", "ca"}) {
    const std::string prefix = "tls_" + kind + "_cert_";
    const bool exists = info.text(prefix + "serial") != "none";
    page.sample({{"certificate", kind}},
                exists ? info.number(prefix + "expires_in_seconds") : std::numeric_limits<double>::infinity());
  }
  page.family("redraft_tls_reload_failed", "gauge", "Whether changed certificate files could not be loaded.");
  page.sample(info.text("tls_reload_error").empty() ? 0 : 1);
}

}  // namespace

void add_health_metrics(const Info& info, const std::string& read_error, Exposition& page) {
  const std::vector<Check> checks = readiness(info, read_error);
  page.family("redraft_ready", "gauge", "Whether /readyz answers 200.");
  page.sample(all_passed(checks) ? 1 : 0);
  if (info.empty()) return;
  page.family("redraft_ready_check", "gauge", "Whether a check of /readyz passes.");
  for (const Check& check : checks) page.sample({{"check", check.name}}, check.error.empty() ? 1 : 0);
  page.family("redraft_writes_refused", "gauge", "Whether this node refuses writes for this reason.");
  for (const std::string_view reason :
       {"disk-full", "no-commits", "diverged", "min-replicas", "maxmemory", "data-memory-max"}) {
    page.sample({{"reason", reason}}, info.text("raft_writes_refused") == reason ? 1 : 0);
  }
  page.family("redraft_degraded", "gauge", "Whether this node is clearly worse off than another one, for this cause.");
  const Info::Field* const own = info.find("node" + std::string(info.text("raft_node_id")));
  for (const std::string_view cause : {"paused", "cpu", "delay", "loss", "unreachable", "client_port"}) {
    page.sample({{"cause", cause}}, own != nullptr && own->part("degraded") == cause ? 1 : 0);
  }
  page.family("redraft_weak_setting", "gauge", "Whether the value of this setting weakens a guarantee.");
  const Info::Field* const weak = info.find("raft_weak_settings");
  for (const WeakSetting& setting : weak_settings()) {
    page.sample({{"setting", setting.name}}, weak != nullptr && !weak->part(setting.name).empty() ? 1 : 0);
  }
  page.family("redraft_clients_paused", "gauge", "Whether CLIENT PAUSE has paused writes or all commands.");
  page.sample(info.text("paused_actions") == "none" ? 0 : 1);
  page.family("redraft_repairing", "gauge", "Whether this node is non-voting until its peers have repaired its data.");
  page.sample(info.number("raft_repairing"));
  if (info.text("role") == "master" && !info.text("master_host").empty()) {
    page.family("redraft_source_link_up", "gauge", "On the leader, with REPLICAOF: whether the link to Redis is up.");
    page.sample(info.text("master_link_status") == "up" ? 1 : 0);
    page.family("redraft_source_dump_left_bytes", "gauge",
                "On the leader, with REPLICAOF: bytes of the source's dump that are still to be loaded.");
    page.sample(info.number("master_sync_left_bytes"));
    page.family("redraft_source_left_out", "gauge",
                "On the leader, with REPLICAOF: keys and commands of the source that could not be applied.");
    page.sample(info.number("master_left_out"));
  }
  add_certificate_metrics(info, page);
}

}  // namespace redraft::http
