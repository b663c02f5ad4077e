#include <algorithm>
#include <array>

#include "server/commands/feature_level.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/info_page.h"
#include "server/replica/local/shard_commands.h"
#include "server/replica/metrics/latency_monitor.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/shared_setting.h"

// The sections of INFO that Redis does not have, and the section about certificates.

namespace redraft::replica::local {
namespace {

std::string_view shard_state(Actions& actions, const NodeView& view) {
  if (!view.fence_state.empty()) return view.fence_state;
  if (const ShardCommands* const shards = actions.shard_commands()) {
    return shards->has_left_cluster() ? "left" : shards->is_detached() ? "detached" : "member";
  }
  const std::optional<InitialMember> target = parse_join(actions.settings().values().meet);
  if (!target) return "none";
  // All groups may have the same `meet` line. The group that it names has no cluster to wait for.
  const bool names_own_group = std::ranges::any_of(view.members, [&](const MemberView& member) {
    return member.host == target->host && member.peer_port == target->peer_port;
  });
  return names_own_group ? "none" : "joining";
}

bool is_less_durable_than_configured(LocalContext& context, std::string_view name) {
  return weakens_durability(*find_directive(name), setting_text(context, name),
                            context.actions.settings().configured_or_default(name));
}

// Returns true if the value in effect weakens a guarantee (docs/start/guarantees.md).
bool weakens_guarantee(LocalContext& context, std::string_view name) {
  if (name.starts_with("min-replicas")) {
    const bool needs_replicas = context.actions.settings().configured_or_default("min-replicas-to-write") != "0";
    return needs_replicas && is_less_durable_than_configured(context, name);
  }
  if (name == "audit-interval") return setting_text(context, name) == "0";
  if (name == "maxmemory-policy" && setting_text(context, "maxmemory") == "0") return false;
  return setting_text(context, name) != find_directive(name)->text;
}

// Returns those settings as name=value,...
std::string weak_settings(LocalContext& context, bool only_unconfigured) {
  std::string list;
  for (const std::string_view name :
       {"appendfsync", "min-replicas-to-write", "min-replicas-max-lag", "read-mode", "maxmemory-policy", "import-mode",
        "proxy-pipeline-order", "proxy-retry-writes", "proxy-publish", "audit-interval"}) {
    if (!weakens_guarantee(context, name)) continue;
    if (only_unconfigured && !is_less_durable_than_configured(context, name)) continue;
    list.append(list.empty() ? "" : ",").append(name).append("=").append(setting_text(context, name));
  }
  return list;
}

}  // namespace

void Info::raft() {
  constexpr std::array<std::string_view, 4> kRoles{"follower", "pre-candidate", "candidate", "leader"};
  const MemberView* leader = member_of(view_, view_.leader);
  section("Raft");
  field("raft_role", view_.joining                   ? "joining"
                     : !view_.waiting_reason.empty() ? "waiting"
                     : view_.removed                 ? "removed"
                                                     : kRoles[static_cast<std::size_t>(view_.role)]);
  if (!view_.waiting_reason.empty()) field("raft_waiting_reason", view_.waiting_reason);
  number("raft_node_id", view_.node);
  number("raft_term", view_.term);
  number("raft_leader_id", view_.leader);
  field("raft_leader_addr", leader != nullptr ? leader->host + ":" + std::to_string(leader->port) : "");
  number("raft_commit_index", view_.commit_index);
  number("raft_applied_index", view_.applied_index);
  number("raft_last_index", view_.last_index);
  number("raft_snapshot_index", view_.snapshot_index);
  number("raft_log_bytes", view_.log_bytes);
  number("raft_nodes", view_.members.size());
  number("raft_level", commands::kNewestLevel);
  number("raft_cluster_level", view_.applied_level);
  number("raft_required_level", view_.required_level);
  std::size_t count = 0;
  for (const MemberView& member : view_.members) {
    field("raft_node" + std::to_string(count++),
          "id=" + std::to_string(member.node) + ",addr=" + member.host + ":" + std::to_string(member.port) + "@" +
              std::to_string(member.peer_port) + ",role=" + (member.voter ? "voter" : "learner") +
              ",link=" + (member.self || member.link_up ? "up" : "down") +
              ",match_index=" + std::to_string(member.self ? view_.last_index : member.match_index) +
              (member.receiving_snapshot ? ",receiving_snapshot=1" : "") +
              (member.catch_up_round == 0 ? ""
                                          : ",catch_up_round=" + std::to_string(member.catch_up_round) +
                                                ",missing=" + std::to_string(member.missing)));
  }
  field("raft_audit_state", view_.audit.disputed ? "disputed" : view_.audit.running ? "running" : "idle");
  number("raft_audit_passes", view_.audit.passes);
  number("raft_audit_ranges", view_.audit.ranges);
  number("raft_audit_undecided", view_.audit.undecided);
  number("raft_audit_differences", view_.audit.differences);
  number("raft_audit_last_differed_node", view_.audit.last_differed);
  constexpr std::array<std::string_view, 7> kRefusals{"no",           "disk-full", "no-commits",     "diverged",
                                                      "min-replicas", "maxmemory", "data-memory-max"};
  field("raft_writes_refused", kRefusals[static_cast<std::size_t>(view_.write_refusal)]);
  field("raft_weak_settings", weak_settings(context_, /*only_unconfigured=*/false));
  field("raft_weak_settings_unconfigured", weak_settings(context_, /*only_unconfigured=*/true));
  number("raft_disk_stalled", view_.disk_stalled ? 1 : 0);
  number("raft_repairing", view_.repairing ? 1 : 0);
  number("raft_stopping", view_.stopping ? 1 : 0);
  const MemberView* const self = member_of(view_, view_.node);
  number("raft_drained", self != nullptr && self->drained ? 1 : 0);
  field("raft_shard_state", shard_state(context_.actions, view_));
  number("raft_shard_epoch", view_.shard_epoch);
  number("raft_fenced", view_.fence_state.empty() ? 0 : 1);
  if (!view_.fence_state.empty()) field("raft_fenced_reason", view_.fence_explanation);
  number("raft_identity_mismatches", view_.mismatches.size());
  if (!view_.mismatches.empty()) field("raft_identity_mismatch", view_.mismatches.front());
  const PoisonView& poison = view_.poison;
  number("raft_awaits_first_dump", view_.source.awaits_first_dump ? 1 : 0);
  number("raft_halted", poison.waits_for != HaltWait::kNothing ? 1 : 0);
  if (poison.waits_for != HaltWait::kNothing) {
    number("raft_halted_index", poison.halted_at.index);
    number("raft_halted_position", poison.halted_at.position);
    field("raft_halted_command", poison.halted_command);
    field("raft_halted_waits_for", name_of(poison.waits_for));
  }
  number("raft_skipped_commands", poison.skipped);
  number("raft_last_skipped_index", poison.last_skipped_index);
  number("raft_refused_commands", poison.refused);
  number("raft_needed_memory_bytes", poison.needed_memory);
  number("raft_refused_reads", poison.refused_reads);
  number("raft_proxy_sessions", view_.proxy_sessions);
  number("raft_proxy_session_bytes", view_.proxy_session_bytes);
  number("raft_proxy_deferrals_total", statistics_.proxy_deferrals);
  const std::uint64_t batches = statistics_.batches.now();
  number("raft_batches_per_sec", batches);
  field(
      "raft_commands_per_batch",
      fixed(batches == 0 ? 0.0 : static_cast<double>(statistics_.batched_commands.now()) / static_cast<double>(batches),
            2));
  number("raft_read_rounds_per_sec", statistics_.read_rounds.now());
  number("raft_syncs_per_sec", statistics_.syncs.now());
  number("raft_batches_total", statistics_.batches.total);
  number("raft_batched_commands_total", statistics_.batched_commands.total);
  number("raft_read_rounds_total", statistics_.read_rounds.total);
  number("raft_marked_reads_total", statistics_.marked_reads);
  number("raft_syncs_total", statistics_.syncs.total);
  number("raft_leader_changes", statistics_.leader_changes);
  number("raft_lost_writes", statistics_.lost_writes);
  number("raft_snapshot_bytes", view_.process.snapshot_bytes);
  number("raft_snapshot_time", view_.process.snapshot_s);
  number("raft_disk_bytes", view_.process.disk_bytes);
  number("raft_disk_free_bytes", view_.process.disk_free_bytes);
  number("raft_usable_memory_bytes", view_.process.usable_memory_bytes);
  number("raft_data_memory_max", view_.data_bytes_max);
  number("raft_client_budget_bytes", view_.client_budget_bytes);
  number("raft_clients_waiting_for_memory", view_.clients_waiting_for_memory);
}

// Shows the status that each node reports once a second, so that one node can be queried for all. A node that is down
// shows its last report.
void Info::nodes() {
  section("Nodes");
  for (const MemberView& member : view_.members) {
    std::string line;
    const auto add = [&line](std::string_view name, std::uint64_t value) {
      if (!line.empty()) line += ',';
      line += name;
      line += '=' + std::to_string(value);
    };
    add("time_usec", member.said_us);
    add("applied_index", member.applied_index);
    add("memory_bytes", member.memory_bytes);
    add("disk_bytes", member.disk_bytes);
    add("disk_free_bytes", member.disk_free_bytes);
    add("commands", member.commands);
    add("commits", member.commits);
    add("commits_usec", member.commits_us);
    add("round_trip_usec", member.round_trip_us);
    add("commit_p50_usec", member.commit_p50_us);
    add("commit_p99_usec", member.commit_p99_us);
    add("snapshot_time", member.snapshot_s);
    add("leader_priority", member.leader_priority);
    add("http_port", member.http_port);
    add("level", member.level);
    add("drained", member.drained ? 1 : 0);
    add("impaired", member.impaired ? 1 : 0);
    line += ",version=" + member.version + ",commit=" + member.commit;
    if (!member.degraded.empty()) {
      line.append(",degraded=").append(member.degraded).append(",degraded_reason=").append(member.degraded_reason);
    }
    if (!member.degraded_path.empty()) line += ",degraded_path=" + member.degraded_path;
    field("node" + std::to_string(member.node), line);
  }
}

// Writes the count and total time of each latency stage. LATENCY HISTOGRAM shows the distributions under the same stage
// names.
void Info::stages() {
  section("Stages");
  for (const std::string_view name : LatencyMonitor::kStages) {
    const Histogram& histogram = *context_.actions.latency().stage(name);
    field(name, "calls=" + std::to_string(histogram.count()) + ",usec=" + std::to_string(histogram.sum()));
  }
}

// No name begins with "cluster_", because the Redis exporter expects a number in such a field.
void Info::secrets() {
  section("Secrets");
  const auto& set_ms = context_.actions.statistics().secret_set_ms;
  for (const auto& [name, directive] :
       {std::pair("secret_cluster", "cluster-secret"), {"secret_proxy", "proxy-secret"}}) {
    const Secrets secrets = Secrets::of(context_.actions.settings(), directive);
    const std::uint64_t since_ms = set_ms.contains(directive) ? set_ms.at(directive) : view_.started_monotonic_ms;
    field(name, "id=" + secret_id(secrets.main) + ",also=" + secret_id(secrets.also) +
                    ",age_ms=" + std::to_string(view_.monotonic_ms - std::min(since_ms, view_.monotonic_ms)));
  }
}

void Info::proxies() {
  section("Proxies");
  std::size_t position = 0;
  for (const std::string& line : context_.actions.standalone_proxies())
    field("proxy" + std::to_string(position++), line);
}

void Info::tls() {
  section("TLS");
  const auto show = [this](const std::string& name, const CertificateView& certificate) {
    const std::uint64_t now_s = view_.wall_us / 1'000'000;
    field(name + "_serial", certificate.serial);
    number(name + "_expires_in_seconds", certificate.ends_s > now_s ? certificate.ends_s - now_s : 0);
    number(name + "_valid_in_seconds", certificate.begins_s > now_s ? certificate.begins_s - now_s : 0);
  };
  show("tls_server_cert", view_.process.server_certificate);
  show("tls_client_cert", view_.process.client_certificate);
  show("tls_ca_cert", view_.process.ca_certificate);
  number("tls_accepts_clients", view_.process.has_tls_client_port ? 1 : 0);
  if (!view_.process.tls_trust.empty()) field("tls_trust", view_.process.tls_trust);
  if (!view_.process.tls_reload_error.empty()) field("tls_reload_error", view_.process.tls_reload_error);
  if (!view_.process.tls_role_error.empty()) field("tls_role_error", view_.process.tls_role_error);
}

}  // namespace redraft::replica::local
