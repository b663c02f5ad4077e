#include "server/replica/settings/settings_table.h"

#include <algorithm>
#include <array>
#include <limits>
#include <string>
#include <unordered_map>
#include <utility>

namespace redraft::replica {

namespace {

using Type = Directive::Type;

constexpr std::int64_t kIntMax = std::numeric_limits<std::int32_t>::max();
constexpr std::int64_t kIntMin = std::numeric_limits<std::int32_t>::min();
constexpr std::int64_t kUintMax = std::numeric_limits<std::uint32_t>::max();
constexpr std::int64_t kLongMax = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kDatabasesMax = 65536;  // the most that a snapshot may have (docs/internals/store-format.md)

constexpr std::uint16_t kAtStart = Directive::kImmutable;
constexpr std::uint16_t kMulti = Directive::kMultiArgument;
constexpr std::uint16_t kEffect = Directive::kEffect;
constexpr std::uint16_t kCluster = Directive::kCluster | Directive::kEffect;
constexpr std::uint16_t kSecret = Directive::kSensitive;
constexpr std::uint16_t kOurs = Directive::kOurs | Directive::kEffect;
constexpr std::uint16_t kNone = 0;

// The texts are canonical by now, so reading them cannot fail.
std::uint64_t number(std::string_view text, unsigned base = 10) {
  std::uint64_t value = 0;
  for (const char c : text) {
    if (c < '0' || c > '9') continue;
    value = value * base + static_cast<std::uint64_t>(c - '0');
  }
  return value;
}
template <auto Member>
void take_number(Values& values, std::string_view text) {
  using Field = std::remove_reference_t<decltype(values.*Member)>;
  values.*Member = static_cast<Field>(number(text));
}
template <auto Member, auto IsSet>
void take_limit(Values& values, std::string_view text) {
  take_number<Member>(values, text);
  values.*IsSet = true;
}
template <auto Member>
void take_octal(Values& values, std::string_view text) {
  values.*Member = static_cast<std::uint32_t>(number(text, 8));
}
template <auto Member>
void take_bool(Values& values, std::string_view text) {
  values.*Member = text == "yes";
}
template <auto Member>
void take_text(Values& values, std::string_view text) {
  values.*Member = std::string(text);
}
void take_proxy_publish(Values& values, std::string_view text) {
  values.logs_publish = text == "log";
}
void take_bind(Values& values, std::string_view text) {
  values.bind.clear();
  while (!text.empty()) {
    const std::size_t space = text.find(' ');
    values.bind.emplace_back(text.substr(0, space));
    text = space == std::string_view::npos ? std::string_view() : text.substr(space + 1);
  }
}
// -1: what nothing reaches.
template <auto Member>
void take_threshold(Values& values, std::string_view text) {
  values.*Member = text == "-1" ? std::numeric_limits<std::uint64_t>::max() : number(text);
}
void take_maxmemory_clients(Values& values, std::string_view text) {
  const bool percent = text.ends_with('%');
  if (percent) text.remove_suffix(1);
  const auto amount = static_cast<std::int64_t>(number(text));
  values.maxmemory_clients = percent ? -amount : amount;
}
void take_append_fsync(Values& values, std::string_view text) {
  values.append_fsync = text == "always"     ? AppendFsync::kAlways
                        : text == "everysec" ? AppendFsync::kEverysec
                                             : AppendFsync::kNo;
}
void take_read_mode(Values& values, std::string_view text) {
  values.read_mode = text == "lease" ? ReadMode::kLease : text == "stale" ? ReadMode::kStale : ReadMode::kReadIndex;
}
void take_output_limits(Values& values, std::string_view text) {
  std::array<std::string_view, 12> words;
  for (std::string_view& word : words) {
    const std::size_t space = text.find(' ');
    word = text.substr(0, space);
    text = space == std::string_view::npos ? std::string_view() : text.substr(space + 1);
  }
  const auto limit = [&](std::size_t at) {
    const std::uint64_t seconds = std::min<std::uint64_t>(number(words[at + 3]), kUintMax);  // used in microseconds
    return OutputLimit{number(words[at + 1]), number(words[at + 2]), seconds};
  };
  values.output_normal = limit(0);
  values.output_replica = limit(4);
  values.output_pubsub = limit(8);
}
void take_save_points(Values& values, std::string_view text) {
  values.save_points.clear();
  while (!text.empty()) {
    std::array<std::uint64_t, 2> numbers{};
    for (std::uint64_t& one : numbers) {
      const std::size_t end = std::min(text.find(' '), text.size());
      one = number(text.substr(0, end));
      text.remove_prefix(std::min(end + 1, text.size()));
    }
    values.save_points.push_back({numbers[0], numbers[1]});
  }
}
void take_members(Values& values, std::string_view text);

constexpr std::string_view kProtectedAction = "no yes local";
constexpr std::string_view kShutdown = "default save nosave now force failover";

constexpr Directive flag(std::string_view name, std::uint16_t flags, bool on, std::string_view alias = {},
                         void (*take)(Values&, std::string_view) = nullptr) {
  return {name, alias, Type::kBool, flags, on ? "yes" : "no", 0, 0, {}, take};
}
constexpr Directive text(std::string_view name, std::uint16_t flags, std::string_view value = {},
                         std::string_view alias = {}, void (*take)(Values&, std::string_view) = nullptr) {
  return {name, alias, Type::kString, flags, value, 0, 0, {}, take};
}
constexpr Directive choice(std::string_view name, std::uint16_t flags, std::string_view value, std::string_view words,
                           void (*take)(Values&, std::string_view) = nullptr) {
  return {name, {}, Type::kEnum, flags, value, 0, 0, words, take};
}
constexpr Directive integer(std::string_view name, std::uint16_t flags, std::string_view value, std::int64_t minimum,
                            std::int64_t maximum, std::string_view alias = {},
                            void (*take)(Values&, std::string_view) = nullptr) {
  return {name, alias, Type::kInteger, flags, value, minimum, maximum, {}, take};
}
constexpr Directive memory(std::string_view name, std::uint16_t flags, std::string_view value, std::int64_t minimum,
                           std::int64_t maximum, std::string_view alias = {},
                           void (*take)(Values&, std::string_view) = nullptr) {
  return {name, alias, Type::kMemory, flags, value, minimum, maximum, {}, take};
}
constexpr Directive special(std::string_view name, Type type, std::uint16_t flags, std::string_view value,
                            void (*take)(Values&, std::string_view) = nullptr) {
  return {name, {}, type, flags, value, 0, 0, {}, take};
}
// The defaults and bounds are those of server/search/options.h.
constexpr Directive search_option(std::string_view record, Directive directive) {
  directive.search_record = record;
  return directive;
}

// clang-format off
constexpr auto kDirectives = std::to_array<Directive>({
    // yes or no
    flag("rdbchecksum", kAtStart, true),
    flag("daemonize", kAtStart | kEffect, false, {}, take_bool<&Values::daemonize>),
    flag("io-threads-do-reads", kAtStart, false),
    flag("always-show-logo", kAtStart, false),
    flag("protected-mode", kEffect, true, {}, take_bool<&Values::protected_mode>),
    flag("rdbcompression", kNone, true),
    flag("rdb-del-sync-files", kNone, false),
    flag("activerehashing", kNone, true),
    flag("stop-writes-on-bgsave-error", kNone, true),
    flag("set-proc-title", kAtStart, true),
    flag("dynamic-hz", kNone, true),
    flag("lazyfree-lazy-eviction", kNone, false),
    flag("lazyfree-lazy-expire", kEffect, false, {}, take_bool<&Values::lazyfree_lazy_expire>),
    flag("lazyexpire-nested-arbitrary-keys", kEffect, true, {}, take_bool<&Values::lazy_expire_nested_arbitrary_keys>),
    flag("lazyfree-lazy-server-del", kNone, false),
    flag("lazyfree-lazy-user-del", kNone, false),
    flag("lazyfree-lazy-user-flush", kNone, false),
    flag("repl-disable-tcp-nodelay", kNone, false),
    flag("repl-diskless-sync", kNone, true),
    flag("aof-rewrite-incremental-fsync", kNone, true),
    flag("no-appendfsync-on-rewrite", kNone, false),
    flag("cluster-require-full-coverage", kEffect, true),
    flag("rdb-save-incremental-fsync", kNone, true),
    flag("aof-load-truncated", kNone, true),
    flag("aof-use-rdb-preamble", kNone, true),
    flag("aof-timestamp-enabled", kNone, false),
    flag("cluster-replica-no-failover", kNone, false, "cluster-slave-no-failover"),
    flag("replica-lazy-flush", kNone, false, "slave-lazy-flush"),
    flag("replica-serve-stale-data", kNone, true, "slave-serve-stale-data"),
    flag("replica-read-only", kNone, true, "slave-read-only"),
    flag("replica-ignore-maxmemory", kNone, true, "slave-ignore-maxmemory"),
    flag("jemalloc-bg-thread", kNone, true),
    flag("activedefrag", kNone, false),
    flag("syslog-enabled", kAtStart, false),
    // Redis knows yes and no here; ours is `auto` until a file says otherwise: yes with several nodes, no for one.
    choice("cluster-enabled", kAtStart | kEffect, "auto", "yes no auto", take_text<&Values::cluster_enabled>),
    // The log is always on, so the honest default is yes where Redis has no (INFO's aof_enabled:1).
    flag("appendonly", kNone, true),
    flag("cluster-allow-reads-when-down", kNone, false),
    flag("cluster-allow-pubsubshard-when-down", kNone, true),
    flag("crash-log-enabled", kNone, true),
    flag("crash-memcheck-enabled", kNone, true),
    flag("use-exit-on-panic", Directive::kHidden, false),
    flag("disable-thp", kAtStart, true),
    flag("cluster-allow-replica-migration", kNone, true),
    flag("replica-announced", kNone, true),
    flag("latency-tracking", kEffect, true, {}, take_bool<&Values::latency_tracking>),
    flag("aof-disable-auto-gc", kNone, false),
    flag("replica-ignore-disk-write-errors", kNone, false),

    // Texts
    text("aclfile", kAtStart | kEffect, {}, {}, take_text<&Values::acl_file>),
    text("unixsocket", kAtStart | kEffect, {}, {}, take_text<&Values::unix_socket>),
    text("pidfile", kAtStart | kEffect, {}, {}, take_text<&Values::pid_file>),
    text("replica-announce-ip", kNone, {}, "slave-announce-ip"),
    text("masteruser", kEffect | kSecret, {}, "primaryuser"),
    text("cluster-announce-ip", kEffect, {}, {}, take_text<&Values::announce_ip>),
    text("cluster-config-file", kAtStart, "nodes.conf"),
    text("cluster-announce-hostname", kEffect, {}, {}, take_text<&Values::announce_hostname>),
    text("cluster-announce-human-nodename", kNone),
    text("syslog-ident", kAtStart, "redis"),
    text("dbfilename", kEffect | Directive::kProtected, "dump.rdb"),
    text("appendfilename", kAtStart, "appendonly.aof"),
    text("appenddirname", kAtStart, "appendonlydir"),
    text("server_cpulist", kAtStart, {}, "server-cpulist"),
    text("bio_cpulist", kAtStart, {}, "bio-cpulist"),
    text("aof_rewrite_cpulist", kAtStart, {}, "aof-rewrite-cpulist"),
    text("bgsave_cpulist", kAtStart, {}, "bgsave-cpulist"),
    text("ignore-warnings", kNone),
    text("proc-title-template", kNone, "{title} {listen-addr} {server-mode}"),
    text("bind-source-addr", kNone),
    text("logfile", kAtStart | kEffect, {}, {}, take_text<&Values::log_file>),
    text("locale-collate", kNone),
    text("masterauth", kEffect | kSecret, {}, "primaryauth"),
    text("requirepass", kCluster | kSecret, {}, {}, take_text<&Values::require_pass>),
    text("dir", kEffect | Directive::kProtected, ".", {}, take_text<&Values::dir>),

    // One of several words
    choice("supervised", kAtStart | kEffect, "no", "upstart systemd auto no"),
    choice("syslog-facility", kAtStart, "local0", "user local0 local1 local2 local3 local4 local5 local6 local7"),
    choice("repl-diskless-load", kNone, "disabled", "disabled on-empty-db swapdb"),
    choice("loglevel", kEffect, "notice", "debug verbose notice warning nothing", take_text<&Values::log_level>),
    choice("maxmemory-policy", kCluster, "noeviction",
           "volatile-lru volatile-lfu volatile-random volatile-ttl volatile-lrm "
 "allkeys-lru allkeys-lfu allkeys-random allkeys-lrm noeviction"),
    // Redis's default is everysec; here an acknowledged write is durable unless one asks for less.
    choice("appendfsync", kEffect, "always", "everysec always no", take_append_fsync),
    choice("oom-score-adj", kNone, "no", "no yes relative absolute"),
    choice("acl-pubsub-default", kCluster, "resetchannels", "allchannels resetchannels"),
    choice("sanitize-dump-payload", kNone, "no", "no yes clients"),
    choice("enable-protected-configs", kAtStart | kEffect, "no", kProtectedAction),
    choice("enable-debug-command", kAtStart | kEffect, "no", kProtectedAction,
           take_text<&Values::enable_debug_command>),
    choice("enable-module-command", kAtStart, "no", kProtectedAction),
    choice("cluster-preferred-endpoint-type", kEffect, "ip", "ip hostname unknown-endpoint"),
    choice("propagation-error-behavior", kNone, "ignore", "ignore panic panic-on-replicas"),
    {"shutdown-on-sigint", {}, Type::kFlags, kMulti | kEffect, "default", 0, 0, kShutdown, nullptr},
    {"shutdown-on-sigterm", {}, Type::kFlags, kMulti | kEffect, "default", 0, 0, kShutdown, nullptr},

    // Numbers
    integer("databases", kAtStart | kCluster, "16", 1, kDatabasesMax, {}, take_number<&Values::databases>),
    integer("port", kEffect, "6379", 0, 65535, {}, take_number<&Values::port>),
    integer("io-threads", kAtStart | kEffect, "1", 1, 128),
    integer("auto-aof-rewrite-percentage", kNone, "100", 0, kIntMax),
    integer("cluster-replica-validity-factor", kNone, "10", 0, kIntMax, "cluster-slave-validity-factor"),
    integer("list-max-listpack-size", kCluster, "-2", kIntMin, kIntMax, "list-max-ziplist-size"),
    integer("tcp-keepalive", kEffect, "300", 0, kIntMax, {}, take_number<&Values::tcp_keepalive_s>),
    integer("cluster-migration-barrier", kNone, "1", 0, kIntMax),
    integer("active-defrag-cycle-min", kNone, "1", 1, 99),
    integer("active-defrag-cycle-max", kNone, "25", 1, 99),
    integer("active-defrag-threshold-lower", kNone, "10", 0, 1000),
    integer("active-defrag-threshold-upper", kNone, "100", 0, 1000),
    integer("lfu-log-factor", kEffect, "10", 0, kIntMax, {}, take_number<&Values::lfu_log_factor>),
    integer("lfu-decay-time", kEffect, "1", 0, kIntMax, {}, take_number<&Values::lfu_decay_minutes>),
    integer("replica-priority", kNone, "100", 0, kIntMax, "slave-priority"),
    integer("repl-diskless-sync-delay", kNone, "5", 0, kIntMax),
    integer("maxmemory-samples", kEffect, "5", 1, kIntMax, {}, take_number<&Values::maxmemory_samples>),
    integer("maxmemory-eviction-tenacity", kNone, "10", 0, 100),
    integer("timeout", kEffect, "0", 0, kIntMax, {}, take_number<&Values::timeout_s>),
    integer("replica-announce-port", kNone, "0", 0, 65535, "slave-announce-port"),
    integer("tcp-backlog", kAtStart | kEffect, "511", 0, kIntMax, {}, take_number<&Values::tcp_backlog>),
    integer("cluster-port", kAtStart | kEffect, "0", 0, 65535),
    integer("cluster-announce-bus-port", kEffect, "0", 0, 65535, {}, take_number<&Values::announce_bus_port>),
    integer("cluster-announce-port", kEffect, "0", 0, 65535, {}, take_number<&Values::announce_port>),
    integer("cluster-announce-tls-port", kEffect, "0", 0, 65535, {}, take_number<&Values::announce_tls_port>),
    integer("repl-timeout", kEffect, "60", 1, kIntMax),
    integer("repl-ping-replica-period", kEffect, "10", 1, kIntMax, "repl-ping-slave-period"),
    integer("list-compress-depth", Directive::kCluster, "0", 0, kIntMax),
    integer("rdb-key-save-delay", Directive::kHidden, "0", kIntMin, kIntMax),
    integer("key-load-delay", Directive::kHidden, "0", kIntMin, kIntMax),
    integer("active-expire-effort", kNone, "1", 1, 10),
    integer("hz", kNone, "10", 0, kIntMax),
    integer("min-replicas-to-write", kEffect, "0", 0, kIntMax, "min-slaves-to-write",
            take_number<&Values::min_replicas_to_write>),
    integer("min-replicas-max-lag", kEffect, "10", 0, kIntMax, "min-slaves-max-lag",
            take_number<&Values::min_replicas_max_lag_s>),
    integer("watchdog-period", Directive::kHidden, "0", 0, kIntMax),
    integer("shutdown-timeout", kEffect, "10", 0, kIntMax, {}, take_number<&Values::shutdown_timeout_s>),
    integer("repl-diskless-sync-max-replicas", kNone, "0", 0, kIntMax),
    integer("maxclients", kEffect, "10000", 1, kUintMax, {}, take_number<&Values::maxclients>),
    {"unixsocketperm", {}, Type::kOctal, kAtStart | kEffect, "0", 0, 0777, {}, take_octal<&Values::unix_socket_perm>},
    integer("socket-mark-id", kAtStart, "0", 0, kUintMax),
    integer("active-defrag-max-scan-fields", kNone, "1000", 1, kLongMax),
    integer("slowlog-max-len", kEffect, "128", 0, kLongMax, "commandlog-slow-execution-max-len",
            take_number<&Values::slowlog_max_len>),
    integer("acllog-max-len", kEffect, "128", 0, kLongMax, {}, take_number<&Values::acllog_max_len>),
    integer("busy-reply-threshold", kCluster, "5000", 0, kLongMax, "lua-time-limit"),
    integer("cluster-node-timeout", kNone, "15000", 0, kLongMax),
    integer("slowlog-log-slower-than", kEffect, "10000", -1, kLongMax, "commandlog-execution-slower-than",
            take_threshold<&Values::slowlog_log_slower_than_us>),
    integer("latency-monitor-threshold", kEffect, "0", 0, kLongMax, {},
            take_number<&Values::latency_monitor_threshold_ms>),
    memory("proto-max-bulk-len", kCluster, "536870912", 1024 * 1024, kLongMax, {},
           take_number<&Values::proto_max_bulk_len>),
    integer("stream-idmp-duration", kCluster, "100", 1, 86400),
    integer("stream-idmp-maxsize", kCluster, "100", 1, 10000),
    integer("stream-node-max-entries", kCluster, "100", 0, kLongMax),
    memory("repl-backlog-size", kEffect, "1048576", 1, kLongMax),
    memory("maxmemory", kCluster, "0", 0, kLongMax),
    memory("cluster-link-sendbuf-limit", kNone, "0", 0, kLongMax),
    integer("hash-max-listpack-entries", kCluster, "512", 0, kLongMax, "hash-max-ziplist-entries"),
    integer("set-max-intset-entries", kCluster, "512", 0, kLongMax),
    integer("set-max-listpack-entries", kCluster, "128", 0, kLongMax),
    integer("set-max-listpack-value", kCluster, "64", 0, kLongMax),
    integer("zset-max-listpack-entries", kCluster, "128", 0, kLongMax, "zset-max-ziplist-entries"),
    memory("active-defrag-ignore-bytes", kNone, "104857600", 1, kLongMax),
    memory("hash-max-listpack-value", kCluster, "64", 0, kLongMax, "hash-max-ziplist-value"),
    memory("stream-node-max-bytes", kCluster, "4096", 0, kLongMax),
    memory("zset-max-listpack-value", kCluster, "64", 0, kLongMax, "zset-max-ziplist-value"),
    integer("array-slice-size", kCluster, "4096", 256, 65536),
    integer("array-sparse-kmax", kCluster, "10", 0, 256),
    integer("array-sparse-kmin", kNone, "5", 0, 256),
    memory("hll-sparse-max-bytes", kCluster, "3000", 0, kLongMax),
    integer("tracking-table-max-keys", kEffect, "1000000", 0, kLongMax, {},
            take_number<&Values::tracking_table_max_keys>),
    memory("client-query-buffer-limit", kEffect, "1073741824", 1024 * 1024, kLongMax, {},
           take_number<&Values::client_query_buffer_limit>),
    {"maxmemory-clients", {}, Type::kPercent, kEffect, "0", -100, kLongMax, {}, take_maxmemory_clients},
    integer("repl-backlog-ttl", kEffect, "3600", 0, kLongMax),
    memory("auto-aof-rewrite-min-size", kNone, "67108864", 0, kLongMax),
    integer("loading-process-events-interval-bytes", Directive::kHidden, "2097152", 1024, kIntMax),

    // TLS
    integer("tls-port", kEffect, "0", 0, 65535, {}, take_number<&Values::tls_port>),
    integer("tls-session-cache-size", kEffect, "20480", 0, kIntMax),
    integer("tls-session-cache-timeout", kEffect, "300", 0, kIntMax),
    flag("tls-cluster", kEffect, false),
    flag("tls-replication", kEffect, false),
    integer("tls-auto-reload-interval", kEffect, "1", 0, kIntMax),
    choice("tls-auth-clients", kEffect, "yes", "no yes optional"),
    choice("tls-auth-clients-user", kEffect, "off", "off CN URI"),
    flag("tls-prefer-server-ciphers", kEffect, false),
    flag("tls-session-caching", kEffect, true),
    text("tls-cert-file", kEffect), text("tls-key-file", kEffect), text("tls-key-file-pass", kEffect | kSecret),
    text("tls-client-cert-file", kEffect), text("tls-client-key-file", kEffect),
    text("tls-client-key-file-pass", kEffect | kSecret),
    text("tls-dh-params-file", kEffect), text("tls-ca-cert-file", kEffect), text("tls-ca-cert-dir", kEffect),
    text("tls-protocols", kEffect), text("tls-ciphers", kEffect), text("tls-ciphersuites", kEffect),

    // Added by Redis after 7.2
    integer("slowlog-entry-max-argc", kEffect, "32", 2, kIntMax, {}, take_number<&Values::slowlog_arguments_max>),
    integer("slowlog-entry-max-string-len", kEffect, "128", 1, kLongMax, {},
            take_number<&Values::slowlog_argument_bytes_max>),
    integer("aof-load-corrupt-tail-max-size", kNone, "0", 0, kLongMax),
    integer("cluster-compatibility-sample-ratio", kNone, "0", 0, 100),
    memory("cluster-slot-migration-handoff-max-lag-bytes", kNone, "1048576", 0, kLongMax),
    integer("cluster-slot-migration-write-pause-timeout", kNone, "10000", 0, kLongMax),
    {"cluster-slot-stats-enabled", {}, Type::kFlags, kMulti, "no", 0, 0, "no yes cpu net mem", nullptr},
    flag("hide-user-data-from-log", kNone, false),
    flag("key-memory-histograms", kNone, false),
    integer("lookahead", kNone, "16", 1, kIntMax),
    flag("lua-enable-deprecated-api", Directive::kHidden, false, "lua-enable-insecure-api"),
    integer("max-new-connections-per-cycle", kNone, "10", 1, 1000),
    integer("max-new-tls-connections-per-cycle", kNone, "1", 1, 1000),
    integer("prefetch-batch-max-size", kNone, "16", 0, 128),
    flag("repl-rdb-channel", Directive::kHidden, true),
    memory("replica-full-sync-buffer-limit", kNone, "0", 0, kLongMax),
    flag("vset-force-single-threaded-execution", kNone, false),

    // Valkey's. Its new names of the slow log are aliases above, since the release before knows the old ones only.
    memory("commandlog-request-larger-than", kEffect, "1048576", -1, kLongMax, {},
           take_threshold<&Values::large_request_bytes>),
    memory("commandlog-reply-larger-than", kEffect, "1048576", -1, kLongMax, {},
           take_threshold<&Values::large_reply_bytes>),
    integer("commandlog-large-request-max-len", kEffect, "128", 0, kLongMax, {},
            take_number<&Values::large_request_max_len>),
    integer("commandlog-large-reply-max-len", kEffect, "128", 0, kLongMax, {},
            take_number<&Values::large_reply_max_len>),
    flag("import-mode", kCluster, false),
    search_option("search:option:CURSOR_MAX_IDLE",
                  integer("search-cursor-max-idle", kCluster, "300000", 1, 86'400'000)),
    search_option("search:option:DEFAULT_DIALECT",
                  integer("search-default-dialect", kCluster, "1", 1, 4)),
    search_option("search:option:TIMEOUT",
                  integer("search-timeout", kCluster, "0", 0, 86'400'000)),
    search_option("search:option:ON_TIMEOUT",
                  choice("search-on-timeout", Directive::kCluster, "fail", "fail")),
    search_option("search:option:MAXAGGREGATERESULTS",
                  integer("search-max-aggregate-results", Directive::kCluster, "2147483648", -1, kLongMax)),
    search_option("search:option:MAXPREFIXEXPANSIONS",
                  integer("search-max-prefix-expansions", Directive::kCluster, "200", 1, kLongMax)),
    search_option("search:option:MAXSEARCHRESULTS",
                  integer("search-max-search-results", Directive::kCluster, "1000000", -1, kLongMax)),
    search_option("search:option:MINPREFIX",
                  integer("search-min-prefix", Directive::kCluster, "2", 1, kLongMax)),
    integer("active-defrag-cycle-us", kNone, "500", 0, 100000),
    text("cluster-announce-client-ipv4", kNone), text("cluster-announce-client-ipv6", kNone),
    integer("cluster-announce-client-port", kNone, "0", 0, 65535),
    integer("cluster-announce-client-tls-port", kNone, "0", 0, 65535),
    integer("cluster-blacklist-ttl", kNone, "60", 0, kLongMax),
    choice("cluster-config-save-behavior", kNone, "sync", "sync best-effort"),
    integer("cluster-databases", kAtStart, "16", 1, kIntMax),
    integer("cluster-manual-failover-timeout", kNone, "5000", 1, kIntMax),
    integer("cluster-slot-migration-log-max-len", kNone, "1000", 0, kLongMax),
    flag("dual-channel-replication-enabled", kNone, false),
    flag("enable-debug-assert", kAtStart | Directive::kHidden, false),
    flag("extended-redis-compatibility", kNone, false),
    text("hash-seed", kAtStart),
    flag("mptcp", kAtStart, false), flag("repl-mptcp", kAtStart, false),
    choice("rdb-version-check", kNone, "strict", "strict relaxed"),
    special("rdma-bind", Type::kWords, kMulti, ""),
    integer("rdma-completion-vector", kAtStart, "-1", -1, 1024),
    integer("rdma-port", kNone, "0", 0, 65535),
    integer("rdma-rx-size", kAtStart, "1048576", 64 << 10, 16 << 20),
    memory("slot-migration-max-failover-repl-bytes", kNone, "0", -1, kLongMax),
    text("unixsocketgroup", kAtStart),

    // Of several words
    special("save", Type::kSave, kMulti | kEffect, "3600 1 300 100 60 10000", take_save_points),
    special("client-output-buffer-limit", Type::kOutputLimits, kMulti | kEffect,
            "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60", take_output_limits),
    special("oom-score-adj-values", Type::kScores, kMulti, "0 200 800"),
    special("notify-keyspace-events", Type::kEvents, kEffect, "", take_text<&Values::keyspace_events>),
    special("bind", Type::kWords, kMulti | kEffect, "* -::*", take_bind),
    {"replicaof", "slaveof", Type::kWords, kAtStart | kMulti | kCluster, "", 0, 0, {}, nullptr},
    special("latency-tracking-info-percentiles", Type::kPercentiles, kMulti | kEffect, "50 99 99.9"),

    // Ours
    integer("node-id", kOurs | kAtStart, "0", 0, kLongMax, {}, take_number<&Values::node_id>),
    integer("peer-port", kOurs | kAtStart, "0", 0, 65535, {}, take_number<&Values::peer_port>),
    special("initial-cluster", Type::kMembers, kOurs | kAtStart | kMulti, "", take_members),
    flag("bootstrap", kOurs | kAtStart, true),
    text("join", kOurs | kAtStart, {}, {}, take_text<&Values::join>),
    text("cluster-secret", kOurs | kSecret, {}, {}, take_text<&Values::cluster_secret>),
    text("cluster-secret-also", kOurs | kSecret),
    choice("initial-slots", kOurs | kAtStart, "all", "all none"),
    text("meet", kOurs | kAtStart, {}, {}, take_text<&Values::meet>),
    memory("slot-migration-rate", kOurs, "67108864", 0, kLongMax, {}, take_number<&Values::slot_migration_rate>),
    memory("cross-shard-max-bytes", kOurs | kCluster, "8388608", 0, kLongMax),
    choice("read-mode", kOurs, "read-index", "read-index lease stale", take_read_mode),
    integer("election-timeout", kOurs | kAtStart, "1000", 10, 600000, {}, take_number<&Values::election_timeout_ms>),
    integer("heartbeat-interval", kOurs | kAtStart, "100", 1, 60000, {}, take_number<&Values::heartbeat_interval_ms>),
    integer("busy-keepalive-limit", kOurs | kAtStart, "30000", 0, 3600000),
    integer("max-clock-drift", kOurs | kAtStart, "500", 0, 100000, {}, take_number<&Values::max_clock_drift_ppm>),
    integer("leaderless-wait", kOurs, "1000", 0, 60000, {}, take_number<&Values::leaderless_wait_ms>),
    integer("leader-priority", kOurs, "0", 0, kIntMax, {}, take_number<&Values::leader_priority>),
    flag("leader-spread", kOurs, true),
    flag("leader-health-checks", kOurs, true),
    text("machine-name", kOurs),
    text("availability-zone", kOurs),
    text("redis-version", kOurs, "8.2.0"),
    flag("replicaof-connect", kOurs | kAtStart, true),
    integer("feature-level-max", kOurs, "0", 0, 255, {}, take_number<&Values::feature_level_max>),
    memory("log-segment-size", kOurs | kAtStart, "67108864", 2 << 20, std::int64_t{4} << 30, {},
           take_number<&Values::log_segment_size>),
    text("archive-dir", kOurs | kAtStart), memory("archive-backlog", kOurs | kAtStart, "1073741824", 0, kLongMax),
    integer("archive-interval", kOurs | kAtStart, "60", 1, kUintMax),
    integer("archive-days", kOurs | kAtStart, "0", 0, 36500),
    memory("disk-reserve", kOurs | kAtStart, "16777216", 0, kLongMax, {}, take_number<&Values::disk_reserve>),
    memory("search-memory-max", kOurs | kCluster, "0", 0, kLongMax),
    memory("script-memory-max", kOurs | kCluster, "-1", 1 << 20, std::int64_t{1} << 40),
    integer("script-steps-max", kOurs | kCluster, "-1", 1000, kLongMax),
    memory("snapshot-log-bytes", kOurs, "268435456", 1 << 20, kLongMax, {},
           take_limit<&Values::snapshot_log_bytes, &Values::snapshot_log_bytes_is_set>),
    integer("snapshot-log-entries", kOurs, "1000000", 1, kLongMax, {},
            take_limit<&Values::snapshot_log_entries, &Values::snapshot_log_entries_is_set>),
    memory("snapshot-rate", kOurs, "33554432", 0, kLongMax, {}, take_number<&Values::snapshot_rate>),
    memory("snapshot-tail-bytes", kOurs, "67108864", 0, kLongMax, {}, take_number<&Values::snapshot_tail_bytes>),
    integer("audit-interval", kOurs, "600", 0, kUintMax, {}, take_number<&Values::audit_interval_s>),
    integer("snapshot-tail-entries", kOurs, "10000", 0, kLongMax, {}, take_number<&Values::snapshot_tail_entries>),
    memory("data-memory-max", kOurs, "-1", -1, kLongMax, {}, take_threshold<&Values::data_memory_max>),
    memory("client-memory-max", kOurs, "67108864", 1 << 20, kLongMax, {}, take_number<&Values::client_memory_max>),
    integer("search-graph-min-vectors", kOurs, "4096", 1, kLongMax, {}, take_number<&Values::search_graph_min_vectors>),
    integer("busy-poll", kOurs, "0", 0, 1000000, {}, take_number<&Values::busy_poll_us>),
    integer("events-per-io-thread", kOurs | kAtStart, "2", 0, kIntMax),
    integer("http-port", kOurs | kAtStart, "0", 0, 65535),
    integer("proxy-port", kOurs | kAtStart, "0", 0, 65535),
    integer("tls-proxy-port", kOurs | kAtStart, "0", 0, 65535), text("proxy-unixsocket", kOurs | kAtStart),
    choice("proxy-pipeline-order", kOurs, "all", "all shard"),
    flag("proxy-retry-writes", kOurs, true),
    integer("proxy-indoubt-timeout", kOurs, "9000", 1, 60000),
    choice("proxy-publish", kOurs, "log", "log relay", take_proxy_publish),
    memory("pubsub-backlog-size", kOurs, "33554432", 0, kLongMax, {}, take_number<&Values::pubsub_backlog_bytes>),
    text("proxy-secret", kOurs | kSecret),
    text("proxy-secret-also", kOurs | kSecret),
    special("nodes", Type::kWords, kOurs | kAtStart | kMulti | Directive::kHidden, ""),
    flag("http-show-arguments", kOurs | kAtStart, false),
    special("http-bind", Type::kWords, kOurs | kAtStart | kMulti, "127.0.0.1 -::1"),
    choice("log-format", kOurs, "legacy", "legacy logfmt json"),
    choice("log-timestamp-format", kOurs, "legacy", "legacy iso8601 milliseconds"),
    flag("cluster-follower-slots", kOurs, false),
    choice("redirect-mode", kOurs | kAtStart, "redirect", "redirect proxy"),
});
// clang-format on

constexpr std::string_view kUseDemote = "use leader-priority, or CLUSTER DEMOTE to keep a node from leading";
constexpr std::string_view kUseReadMode = "read-mode decides whether a node answers reads without a leader";
constexpr auto kAlternatives = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"appendonly", "the log is always on"},
    {"cluster-allow-reads-when-down", kUseReadMode},
    {"cluster-announce-client-ipv4", "use cluster-announce-hostname"},
    {"cluster-announce-client-ipv6", "use cluster-announce-hostname"},
    {"cluster-announce-client-port", "use cluster-announce-port"},
    {"cluster-announce-client-tls-port", "use cluster-announce-tls-port"},
    {"cluster-databases", "use databases"},
    {"cluster-node-timeout", "use election-timeout"},
    {"cluster-replica-no-failover", kUseDemote},
    {"oom-score-adj", "use the service manager's OOMScoreAdjust"},
    {"replica-announce-ip", "use cluster-announce-ip"},
    {"replica-announce-port", "use cluster-announce-port"},
    {"replica-priority", kUseDemote},
    {"replica-read-only", "only the leader accepts writes"},
    {"replica-serve-stale-data", kUseReadMode},
    {"server_cpulist", "use taskset or the service manager's CPUAffinity"},
    {"syslog-enabled", "use logfile, or let the service manager collect standard output"},
    {"unixsocketgroup", "use the service manager's Group, or a directory with the setgid bit"},
});

void take_members(Values& values, std::string_view text) {
  values.initial_cluster.clear();
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    const std::string_view member = text.substr(0, comma);
    text = comma == std::string_view::npos ? std::string_view() : text.substr(comma + 1);
    const std::size_t equals = member.find('=');
    const std::size_t at = member.rfind('@');
    const std::size_t colon = member.rfind(':', at);
    std::string_view host = member.substr(equals + 1, colon - equals - 1);
    if (host.size() > 2 && host.front() == '[') host = host.substr(1, host.size() - 2);
    values.initial_cluster.push_back({number(member.substr(0, equals)), std::string(host),
                                      static_cast<std::uint16_t>(number(member.substr(colon + 1, at - colon - 1))),
                                      static_cast<std::uint16_t>(number(member.substr(at + 1)))});
  }
}

}  // namespace

std::span<const Directive> all_directives() {
  return kDirectives;
}

std::string no_effect_note(std::string_view name) {
  std::string note = "has no effect in redraft";
  for (const auto& [directive, alternative] : kAlternatives) {
    if (directive == name) note += ": " + std::string(alternative);
  }
  return note;
}

const Directive* find_directive(std::string_view name) {
  if (name.size() > 100) return nullptr;  // longer than any directive
  // INFO looks up several directives for each request.
  static const auto& by_name = *[] {
    // Threads may use the map during exit, so it is never freed. It is also never iterated.
    auto* all = new std::unordered_map<std::string_view, const Directive*>();
    for (const Directive& directive : kDirectives) {
      all->emplace(directive.name, &directive);
      if (!directive.alias.empty()) all->emplace(directive.alias, &directive);
    }
    return all;
  }();
  std::string lower(name);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  const auto found = by_name.find(lower);
  return found == by_name.end() ? nullptr : found->second;
}

}  // namespace redraft::replica
