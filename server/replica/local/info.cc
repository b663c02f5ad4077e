#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

#include "base/plain_text.h"
#include "server/commands/table/monitoring.h"
#include "server/replica/local/acl_log.h"
#include "server/replica/local/info_page.h"
#include "server/replica/local/node_names.h"
#include "server/replica/local/shard_commands.h"
#include "server/replica/metrics/latency_monitor.h"
#include "server/replica/subscribers/pubsub.h"
#include "server/replica/subscribers/tracking.h"
#include "server/replica/version.h"

namespace redraft::replica::local {

std::string fixed(double value, int decimals) {
  std::array<char, 64> buffer{};
  return {buffer.data(), std::to_chars(buffer.begin(), buffer.end(), value, std::chars_format::fixed, decimals).ptr};
}

std::string human(std::uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + "B";
  double value = static_cast<double>(bytes);
  for (const char unit : {'K', 'M', 'G', 'T'}) {
    value /= 1024;
    if (value < 1024 || unit == 'T') return fixed(value, 2) + unit;
  }
  return {};
}

namespace {

// redis.io/commands/info has the sections and fields; ours are `redraft_version` and the last three sections.

std::string as_milliseconds(std::uint64_t microseconds) {
  return fixed(static_cast<double>(microseconds) / 1000, 2);
}

// Returns the end of a line of commandstats, which only commands that have entered the slow log have.
std::string slowlog_suffix(const CommandLog& log, commands::CommandId command) {
  const auto found = log.totals().find(command);
  if (found == log.totals().end()) return {};
  const CommandLog::Totals& totals = found->second;
  return ",slowlog_count=" + std::to_string(totals.count) + ",slowlog_time_ms_sum=" + as_milliseconds(totals.cost) +
         ",slowlog_time_ms_max=" + as_milliseconds(totals.cost_max);
}

}  // namespace

void Info::size(std::string_view name, std::uint64_t bytes) {
  number(name, bytes);
  field(std::string(name) + "_human", human(bytes));
}

void Info::server() {
  const Settings& settings = context_.actions.settings();
  section("Server");
  field("redis_version", *settings.find("redis-version"));
  field("redraft_version", kRedraftVersion);
  field("redraft_commit", kRedraftCommit);
  field("redis_git_sha1", "00000000");
  field("redis_git_dirty", "0");
  field("redis_build_id", view_.process.build_id.empty() ? "0" : view_.process.build_id);
  field("redis_mode", view_.cluster_enabled ? "cluster" : "standalone");
  field("server_mode", view_.cluster_enabled ? "cluster" : "standalone");
  field("os", view_.process.system_name);
  field("arch_bits", sizeof(void*) == 8 ? "64" : "32");
  field("monotonic_clock", "POSIX clock_gettime");
  field("multiplexing_api", "epoll");
  field("atomicvar_api", "c11-builtin");
  field("gcc_version", view_.process.compiler_version);
  number("process_id", view_.process.process_id);
  field("process_supervised", *settings.find("supervised"));
  field("run_id", run_name(view_));
  number("tcp_port", settings.values().main_port());
  number("server_time_usec", view_.wall_us);
  const std::uint64_t up_s = (view_.monotonic_ms - std::min(view_.started_monotonic_ms, view_.monotonic_ms)) / 1000;
  number("uptime_in_seconds", up_s);
  number("uptime_in_days", up_s / 86400);
  field("hz", *settings.find("hz"));
  field("configured_hz", *settings.find("hz"));
  number("lru_clock", view_.wall_us / 1000000 & 0xffffff);
  field("executable", view_.process.executable);
  field("config_file", settings.config_file());
  field("io_threads_active", *settings.find("io-threads") == "1" ? "0" : "1");
  field("availability_zone", plain_text(*settings.find("availability-zone")));
  std::string listener = "name=tcp";
  for (const std::string& address : settings.values().bind) listener += ",bind=" + address;
  field("listener0", listener + ",port=" + std::to_string(settings.values().port));
  if (const std::uint16_t port = settings.values().tls_port; port != 0) {
    field("listener1", "name=tls" + listener.substr(listener.find(',')) + ",port=" + std::to_string(port));
  }
}

void Info::clients() {
  const ClientCounts& counts = view_.clients;
  section("Clients");
  number("connected_clients", counts.connected);
  const auto peers = std::ranges::count_if(view_.members, [](const MemberView& m) { return !m.self && m.link_up; });
  number("cluster_connections", static_cast<std::uint64_t>(peers) * 2);
  number("maxclients", context_.actions.settings().values().maxclients);
  number("proxied_clients", counts.proxied);
  number("client_recent_max_input_buffer", counts.largest_input);
  number("client_recent_max_output_buffer", counts.largest_output);
  number("blocked_clients", counts.blocked);
  number("tracking_clients", context_.actions.tracking().client_count() - counts.elsewhere.tracking);
  number("pubsub_clients", counts.subscribed);
  number("watching_clients", counts.watching);
  number("clients_in_timeout_table", counts.timed);
  number("active_clients", counts.active);
  number("total_watched_keys", counts.watched_keys);
  number("total_blocking_keys", view_.waiting_keys);
  number("total_blocking_keys_on_nokey", view_.keys_awaited_by_groups);
  field("paused_reason", view_.paused_actions == "none" ? "none" : "client_pause");
  field("paused_actions", view_.paused_actions);
  number("paused_timeout_milliseconds", view_.paused_until_ms - std::min(view_.monotonic_ms, view_.paused_until_ms));
  if (!view_.process.proxy_error.empty()) field("proxy_error", view_.process.proxy_error);
}

void Info::memory() {
  const std::uint64_t used = view_.used_memory;
  const std::uint64_t peak = std::max(statistics_.peak_memory, used);
  const std::uint64_t resident = view_.process.resident_bytes;
  const std::uint64_t maxmemory = setting_number("maxmemory");
  const auto percent = [](std::uint64_t part, std::uint64_t whole) {
    return fixed(whole == 0 ? 0.0 : static_cast<double>(part) * 100.0 / static_cast<double>(whole), 2) + "%";
  };
  const auto ratio = [](std::uint64_t part, std::uint64_t whole) {
    return fixed(whole == 0 ? 0.0 : static_cast<double>(part) / static_cast<double>(whole), 2);
  };
  const std::uint64_t allocated =
      view_.process.allocator_allocated_bytes != 0 ? view_.process.allocator_allocated_bytes : used;
  const std::uint64_t beyond = resident - std::min(resident, used);
  section("Memory");
  size("used_memory", used);
  size("used_memory_rss", resident);
  size("used_memory_peak", peak);
  number("used_memory_peak_time", statistics_.peak_memory_s);
  field("used_memory_peak_perc", percent(used, peak));
  number("used_memory_overhead", used - std::min(used, view_.dataset_memory));
  field("used_memory_startup", "0");
  number("used_memory_dataset", view_.dataset_memory);
  field("used_memory_dataset_perc", percent(view_.dataset_memory, used));
  number("allocator_allocated", allocated);
  number("allocator_active", allocated);
  number("allocator_resident", resident);
  size("total_system_memory", view_.process.system_memory_bytes);
  size("used_memory_lua", view_.script_vm_bytes);
  number("used_memory_vm_eval", view_.script_vm_bytes);
  number("used_memory_scripts_eval", view_.script_bytes);
  number("number_of_cached_scripts", view_.scripts);
  number("number_of_functions", view_.functions);
  number("number_of_libraries", view_.libraries);
  number("used_memory_vm_functions", view_.library_vm_bytes);
  size("used_memory_vm_total", view_.script_vm_bytes + view_.library_vm_bytes);
  number("used_memory_functions", view_.library_bytes);
  size("used_memory_scripts", view_.script_bytes + view_.library_bytes);
  size("maxmemory", maxmemory);
  field("maxmemory_policy", setting_text(context_, "maxmemory-policy"));
  field("allocator_frag_ratio", "1.00");
  field("allocator_frag_bytes", "0");
  field("allocator_rss_ratio", ratio(resident, allocated));
  number("allocator_rss_bytes", resident - std::min(resident, allocated));
  field("rss_overhead_ratio", "1.00");
  field("rss_overhead_bytes", "0");
  field("mem_fragmentation_ratio", ratio(resident, used));
  number("mem_fragmentation_bytes", beyond);
  number("mem_not_counted_for_evict", used - std::min(used, view_.dataset_memory));
  number("mem_replication_backlog", view_.log_memory);
  number("mem_total_replication_buffers", view_.log_memory);
  number("mem_pubsub_backlog", view_.message_memory);
  zeros({"mem_clients_slaves"});
  number("mem_clients_normal", view_.clients.memory);
  zeros({"mem_cluster_links", "mem_aof_buffer"});
  field("mem_allocator", view_.process.allocator);
  zeros({"active_defrag_running"});
  number("lazyfree_pending_objects", view_.pending_free_objects);
  number("lazyfreed_objects", statistics_.lazyfreed_objects);
}

void Info::stats() {
  const auto kilobytes = [](const Statistics::Rate& rate) { return fixed(static_cast<double>(rate.now()) / 1024, 2); };
  section("Stats");
  number("total_connections_received", statistics_.connections_received);
  number("total_commands_processed", statistics_.commands.total);
  number("instantaneous_ops_per_sec", statistics_.commands.now());
  number("total_net_input_bytes", statistics_.bytes_in.total);
  number("total_net_output_bytes", statistics_.bytes_out.total);
  zeros({"total_net_repl_input_bytes", "total_net_repl_output_bytes"});
  field("instantaneous_input_kbps", kilobytes(statistics_.bytes_in));
  field("instantaneous_output_kbps", kilobytes(statistics_.bytes_out));
  field("instantaneous_input_repl_kbps", "0.00");
  field("instantaneous_output_repl_kbps", "0.00");
  number("rejected_connections", statistics_.connections_rejected);
  zeros({"sync_full", "sync_partial_ok", "sync_partial_err"});
  number("expired_keys", statistics_.expired_keys);
  number("expired_subkeys", statistics_.expired_fields);
  std::uint64_t volatile_hashes = 0;
  for (const DatabaseView& db : view_.databases) volatile_hashes += db.keys_with_expiring_fields;
  number("keys_with_volatile_items", volatile_hashes);
  number("expired_fields", statistics_.expired_fields);
  number("expired_keys_active", statistics_.expired_keys_active);
  number("expired_subkeys_active", statistics_.expired_fields_active);
  field("expired_stale_perc", "0.00");
  zeros({"expired_time_cap_reached_count"});
  number("expire_cycle_cpu_milliseconds", statistics_.expire_cycle_ns / 1'000'000);
  number("evicted_keys", statistics_.evicted_keys);
  number("evicted_clients", statistics_.evicted_clients);
  number("evicted_scripts", statistics_.evicted_scripts);
  zeros({"total_eviction_exceeded_time", "current_eviction_exceeded_time"});
  number("keyspace_hits", statistics_.keyspace_hits);
  number("keyspace_misses", statistics_.keyspace_misses);
  const PubSub& pubsub = context_.actions.pubsub();
  number("pubsub_channels", pubsub.names(PubSub::Kind::kChannel).size());
  number("pubsub_patterns", pubsub.pattern_count());
  number("pubsubshard_channels", pubsub.names(PubSub::Kind::kShardChannel).size());
  zeros({"latest_fork_usec", "total_forks"});
  number("migrate_cached_sockets", view_.process.kept_sockets);
  zeros({"slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits",
         "active_defrag_key_misses", "total_active_defrag_time", "current_active_defrag_time",
         "unexpected_error_replies"});
  const Tracking& tracking = context_.actions.tracking();
  number("tracking_total_keys", tracking.key_count());
  number("tracking_total_items", tracking.item_count());
  number("tracking_total_prefixes", tracking.prefix_count());
  number("total_error_replies", statistics_.error_replies);
  zeros({"dump_payload_sanitizations"});
  number("total_reads_processed", statistics_.commands.total);
  number("total_writes_processed", statistics_.commands.total);
  zeros(
      {"io_threaded_reads_processed", "io_threaded_writes_processed", "reply_buffer_shrinks", "reply_buffer_expands"});
  number("client_query_buffer_limit_disconnections", statistics_.input_limit_disconnections);
  number("client_output_buffer_limit_disconnections", statistics_.output_limit_disconnections);
  std::uint64_t commands_ns = 0;
  for (const Statistics::PerCommand& one : statistics_.per_command) commands_ns += one.nanoseconds;
  const std::uint64_t turns = statistics_.turns.now();
  number("eventloop_cycles", statistics_.turns.total);
  number("eventloop_duration_sum", statistics_.turns_us.total);
  number("eventloop_duration_cmd_sum", commands_ns / 1000);
  number("instantaneous_eventloop_cycles_per_sec", turns);
  number("instantaneous_eventloop_duration_usec", turns == 0 ? 0 : statistics_.turns_us.now() / turns);
  pipeline_stats();
  slowlog_stats();
  const AclLog& log = context_.actions.acl_log();
  number("acl_access_denied_auth", log.denied("auth"));
  number("acl_access_denied_cmd", log.denied("command"));
  number("acl_access_denied_key", log.denied("key"));
  number("acl_access_denied_channel", log.denied("channel"));
  number("acl_access_denied_db", log.denied("database"));
}

void Info::pipeline_stats() {
  const auto pipelines = static_cast<double>(statistics_.pipelines);
  number("eventloop_cycles_with_clients_processing", statistics_.turns_with_pipelines);
  number("total_client_processing_events", statistics_.pipelines);
  number("avg_pipeline_length_sum", statistics_.commands.total);
  number("avg_pipeline_length_cnt", statistics_.pipelines);
  field("avg_pipeline_length",
        fixed(pipelines == 0 ? 0 : static_cast<double>(statistics_.commands.total) / pipelines, 2));
}

void Info::slowlog_stats() {
  CommandLog::Totals all;
  for (const auto& [command, totals] : context_.actions.command_log(CommandLog::Kind::kSlow).totals()) {
    all.count += totals.count;
    all.cost += totals.cost;
    all.cost_max = std::max(all.cost_max, totals.cost_max);
  }
  number("slowlog_commands_count", all.count);
  field("slowlog_commands_time_ms_max", as_milliseconds(all.cost_max));
  field("slowlog_commands_time_ms_sum", as_milliseconds(all.cost));
}

void Info::replicas() {
  std::size_t count = 0;
  std::string lines;
  for (const MemberView& member : view_.members) {
    if (member.self || !member.link_up) continue;
    lines += "slave" + std::to_string(count++) + ":ip=" + member.host + ",port=" + std::to_string(member.port) +
             ",state=" + (member.receiving_snapshot ? "send_bulk" : "online") +
             ",offset=" + std::to_string(member.match_index) + ",lag=" + std::to_string(member.last_contact_ms / 1000) +
             "\r\n";
  }
  number("connected_slaves", count);
  if (context_.actions.settings().values().needs_replicas()) number("min_slaves_good_slaves", view_.good_replicas);
  if (names_followers(context_)) text_ += lines;
}

// As a replica of Redis shows its master; here it is the leader that has one (REPLICAOF), and stays a master to
// clients.
void Info::source() {
  const SourceView& source = view_.source;
  const std::uint64_t now_s = view_.monotonic_ms / 1000;
  const auto since = [&](std::uint64_t then_s) { return now_s - std::min(then_s, now_s); };
  field("master_host", source.host);
  number("master_port", source.port);
  field("master_link_status", source.up ? "up" : "down");
  field("master_last_io_seconds_ago", source.up ? std::to_string(since(source.last_io_monotonic_s)) : "-1");
  number("master_sync_in_progress", source.syncing ? 1 : 0);
  number("slave_read_repl_offset", source.read_offset);
  field("slave_repl_offset", source.offset ? std::to_string(*source.offset) : "-1");
  if (source.syncing) {
    number("master_sync_total_bytes", source.sync_bytes);
    number("master_sync_read_bytes", source.sync_bytes_read);
    number("master_sync_left_bytes", source.sync_bytes - std::min(source.sync_bytes_read, source.sync_bytes));
  }
  if (!source.up) number("master_link_down_since_seconds", since(source.down_monotonic_s));
  if (!source.error.empty()) field("master_link_trouble", source.error);
  number("master_left_out", source.left_out);
  field("slave_read_only", "1");
}

// Servers of Redis that copy this node. Under names of their own: clients send reads to what is called a slave.
void Info::redis_replicas() {
  std::size_t count = 0;
  number("redis_replicas", view_.redis_replicas.size());
  for (const RedisReplicaView& replica : view_.redis_replicas) {
    field("redis_replica" + std::to_string(count++),
          "ip=" + replica.host + ",port=" + replica.port + ",state=" + std::string(replica.state) +
              ",offset=" + std::to_string(replica.offset) + ",lag=" + std::to_string(replica.lag_s));
  }
}

// The leader is the master; offsets are log indexes.
void Info::replication() {
  section("Replication");
  if (view_.role == NodeRole::kLeader) {
    field("role", "master");
    if (!view_.source.host.empty()) source();
    replicas();
  } else {
    const MemberView* leader = member_of(view_, slot_owner(view_));
    field("role", "slave");
    field("master_host", leader != nullptr ? leader->host : "");
    number("master_port", leader != nullptr ? leader->port : 0);
    field("master_link_status", view_.leader != 0 ? "up" : "down");
    field("master_last_io_seconds_ago", view_.leader != 0 ? std::to_string(view_.leader_contact_ms / 1000) : "-1");
    field("master_sync_in_progress", "0");
    number("slave_read_repl_offset", view_.last_index);
    number("slave_repl_offset", view_.last_index);
    if (view_.leader == 0) number("master_link_down_since_seconds", view_.leader_contact_ms / 1000);
    field("slave_priority", *context_.actions.settings().find("replica-priority"));
    field("slave_read_only", "1");
    field("replica_announced", "1");
    field("connected_slaves", "0");
  }
  redis_replicas();
  field("master_failover_state", "no-failover");
  field("master_replid", replication_name(view_));
  field("master_replid2", "0000000000000000000000000000000000000000");
  number("master_repl_offset", view_.last_index);
  field("second_repl_offset", "-1");
  field("repl_backlog_active", "1");
  number("repl_backlog_size", view_.log_bytes);
  number("repl_backlog_first_byte_offset", view_.snapshot_index + 1);
  number("repl_backlog_histlen", view_.last_index - std::min(view_.snapshot_index, view_.last_index));
}

void Info::cpu() {
  const std::string system = fixed(static_cast<double>(view_.process.system_cpu_us) / 1e6, 6);
  const std::string user = fixed(static_cast<double>(view_.process.user_cpu_us) / 1e6, 6);
  section("CPU");
  field("used_cpu_sys", system);
  field("used_cpu_user", user);
  field("used_cpu_sys_children", "0.000000");
  field("used_cpu_user_children", "0.000000");
  field("used_cpu_sys_main_thread", system);
  field("used_cpu_user_main_thread", user);
  field("used_active_time_main_thread", fixed(static_cast<double>(statistics_.turns_us.total) / 1e6, 6));
}

void Info::commandstats() {
  section("Commandstats");
  for (std::size_t id = 0; id < statistics_.per_command.size(); ++id) {
    const Statistics::PerCommand& one = statistics_.per_command[id];
    if (one.calls + one.rejected + one.failed == 0) continue;
    const commands::Command* command = commands::find_command(static_cast<commands::CommandId>(id));
    if (command == nullptr) continue;
    const double average = one.calls == 0 ? 0 : static_cast<double>(one.microseconds) / static_cast<double>(one.calls);
    field("cmdstat_" + std::string(command->name),
          "calls=" + std::to_string(one.calls) + ",usec=" + std::to_string(one.microseconds) +
              ",usec_per_call=" + fixed(average, 2) + ",rejected_calls=" + std::to_string(one.rejected) +
              ",failed_calls=" + std::to_string(one.failed) +
              slowlog_suffix(context_.actions.command_log(CommandLog::Kind::kSlow), command->id));
  }
}

void Info::errorstats() {
  section("Errorstats");
  for (const auto& [word, count] : statistics_.errors) field("errorstat_" + word, "count=" + std::to_string(count));
}

void Info::latencystats() {
  section("Latencystats");
  if (!context_.actions.settings().values().latency_tracking) return;
  std::vector<std::pair<std::string, double>> percentiles;
  const std::string& list = *context_.actions.settings().find("latency-tracking-info-percentiles");
  for (std::size_t begin = 0; begin < list.size();) {
    const std::size_t end = std::min(list.find(' ', begin), list.size());
    const std::string one = list.substr(begin, end - begin);
    percentiles.emplace_back(one, std::stod(one));
    begin = end + 1;
  }
  for (const commands::Command& command : commands::all_commands()) {
    const Histogram* histogram = context_.actions.latency().command(static_cast<std::uint16_t>(command.id));
    if (histogram == nullptr || histogram->count() == 0) continue;
    std::string line;
    for (const auto& [name, percent] : percentiles) {
      if (!line.empty()) line += ',';
      line += "p" + name + "=" + fixed(static_cast<double>(histogram->percentile(percent)), 3);
    }
    field("latency_percentiles_usec_" + std::string(command.name), line);
  }
}

void Info::cluster() {
  section("Cluster");
  field("cluster_enabled", view_.cluster_enabled ? "1" : "0");
  if (has_several_shards(context_.actions)) number("cluster_shards", context_.actions.shard_commands()->shard_count());
}

void Info::keyspace() {
  section("Keyspace");
  // Some exporters drop a line that has more fields than Redis 7.2's, so subexpiry appears only where it matters.
  // redis_exporter drops a line with a fifth field, so Valkey's keys_with_volatile_items is in the section Stats.
  const bool has_newer_fields = strverscmp(context_.actions.settings().find("redis-version")->c_str(), "7.4") >= 0;
  for (const DatabaseView& db : view_.databases) {
    std::string line = "keys=" + std::to_string(db.keys) + ",expires=" + std::to_string(db.expires) +
                       ",avg_ttl=" + std::to_string(db.average_ttl_ms);
    if (db.keys_with_expiring_fields != 0) context_.actions.statistics().info_has_shown_field_ttls = true;
    if (has_newer_fields && statistics_.info_has_shown_field_ttls) {
      line += ",subexpiry=" + std::to_string(db.keys_with_expiring_fields);
    }
    field("db" + std::to_string(db.db), line);
  }
}

void Info::keysizes() {
  section("Keysizes");
  for (const DatabaseView& db : view_.databases) {
    for (const auto& [name, histogram] : context_.actions.key_sizes(db.db).lines()) {
      field("db" + std::to_string(db.db) + "_distrib_" + std::string(name), histogram);
    }
  }
}

void Info::hotkeys() {
  section("Hotkeys");
  const HotKeys& hot_keys = context_.actions.hot_keys();
  if (hot_keys.profile()) number("hotkeys-tracking-active", hot_keys.active(view_.wall_us / 1000) ? 1 : 0);
}

namespace {

struct Section {
  std::string_view name;
  bool by_default;
  void (Info::*write)();
  bool only_by_name = false;  // not even in INFO ALL, because it visits every key
};
// In the order of the reply.
constexpr auto kSections = std::to_array<Section>({
    {"server", true, &Info::server},
    {"clients", true, &Info::clients},
    {"memory", true, &Info::memory},
    {"persistence", true, &Info::persistence},
    {"stats", true, &Info::stats},
    {"replication", true, &Info::replication},
    {"cpu", true, &Info::cpu},
    {"hotkeys", true, &Info::hotkeys},
    {"modules", true, &Info::modules},
    {"commandstats", false, &Info::commandstats},
    {"errorstats", true, &Info::errorstats},
    {"latencystats", false, &Info::latencystats},
    {"cluster", true, &Info::cluster},
    {"keyspace", true, &Info::keyspace},
    {"keysizes", false, &Info::keysizes, true},
    {"raft", true, &Info::raft},
    {"nodes", false, &Info::nodes},
    {"proxies", false, &Info::proxies},
    {"secrets", false, &Info::secrets},
    {"search", false, &Info::search},
    {"shards", false, &Info::shards},
    {"stages", false, &Info::stages},
    {"tls", false, &Info::tls},
});

}  // namespace

void info(LocalContext& context) {
  std::array<bool, kSections.size()> wanted{};
  const auto add = [&wanted](bool all) {
    for (std::size_t i = 0; i < kSections.size(); ++i)
      wanted[i] = wanted[i] || (all && !kSections[i].only_by_name) || kSections[i].by_default;
  };
  if (context.arguments.size() == 1) add(false);
  for (std::size_t a = 1; a < context.arguments.size(); ++a) {
    if (argument_is(context, a, "default")) add(false);
    if (argument_is(context, a, "all") || argument_is(context, a, "everything")) add(true);
    for (std::size_t i = 0; i < kSections.size(); ++i) wanted[i] |= argument_is(context, a, kSections[i].name);
  }
  Info info(context);
  for (std::size_t i = 0; i < kSections.size(); ++i) {
    if (wanted[i]) (info.*kSections[i].write)();
  }
  context.reply.verbatim("txt", info.text());
}

}  // namespace redraft::replica::local
