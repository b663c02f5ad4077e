#include <algorithm>
#include <charconv>

#include "server/http/field_metrics.h"
#include "server/http/metrics.h"

// The metrics that oliver006/redis_exporter shows for a Redis, with its names and labels.

namespace redraft::http {
namespace {

void add_fields(const NodeReplies& replies, Exposition& page) {
  add_redis_fields(replies.info, page);
  page.family("redis_start_time_seconds", "gauge", "Unix time at which the node started.");
  page.sample(replies.info.number("server_time_usec") / 1e6 - replies.info.number("uptime_in_seconds"));
  page.family("redis_latest_fork_seconds", "gauge", "Always 0: the server does not fork.");
  page.sample(0);
}

void add_instance(const Info& info, Exposition& page) {
  page.family("redis_instance_info", "gauge", "Always 1; the labels describe this node.");
  page.sample({{"role", info.text("role")},
               {"redis_version", info.text("redis_version")},
               {"redis_build_id", info.text("redis_build_id")},
               {"redis_mode", info.text("redis_mode")},
               {"os", info.text("os")},
               {"maxmemory_policy", info.text("maxmemory_policy")},
               {"tcp_port", info.text("tcp_port")},
               {"run_id", info.text("run_id")},
               {"process_id", info.text("process_id")},
               {"master_replid", info.text("master_replid")}},
              1);
}

void add_replication(const Info& info, Exposition& page) {
  const std::string_view host = info.text("master_host");
  const std::string_view port = info.text("master_port");
  if (info.text("role") == "slave") {
    page.family("redis_slave_info", "gauge", "Always 1 on a follower; the labels name its leader.");
    page.sample({{"master_host", host}, {"master_port", port}, {"read_only", info.text("slave_read_only")}}, 1);
    page.family("redis_master_link_up", "gauge", "Whether a leader is known.");
    page.sample({{"master_host", host}, {"master_port", port}}, info.text("master_link_status") == "up" ? 1 : 0);
    for (const std::string_view name : {"master_last_io_seconds_ago", "master_sync_in_progress", "slave_repl_offset"}) {
      if (info.find(name) == nullptr) continue;
      page.family("redis_" + std::string(name), "gauge", "INFO's " + std::string(name) + ".");
      page.sample({{"master_host", host}, {"master_port", port}}, info.number(name));
    }
    return;
  }
  const auto followers = [&](std::string_view metric, std::string_view part, std::string_view help) {
    page.family(metric, "gauge", help);
    for (const Info::Field& field : info.fields()) {
      if (!field.name.starts_with("slave") || field.part("ip").empty()) continue;
      page.sample(
          {{"slave_ip", field.part("ip")}, {"slave_port", field.part("port")}, {"slave_state", field.part("state")}},
          field.part_number(part));
    }
  };
  followers("redis_connected_slave_offset_bytes", "offset", "Newest log index that a follower has.");
  followers("redis_connected_slave_lag_seconds", "lag", "Seconds since the last message from a follower.");
}

// Adds one sample for each field whose name begins with `prefix`. The rest of the name is the label's value.
void add_labelled(const Info& info, std::string_view prefix, std::string_view label, std::string_view part,
                  double factor, Exposition& page) {
  for (const Info::Field& field : info.fields()) {
    if (!field.name.starts_with(prefix)) continue;
    page.sample({{label, std::string_view(field.name).substr(prefix.size())}}, field.part_number(part) * factor);
  }
}

void add_commands(const Info& info, Exposition& page) {
  page.family("redis_commands_total", "counter", "Calls of each command.");
  add_labelled(info, "cmdstat_", "cmd", "calls", 1, page);
  page.family("redis_commands_duration_seconds_total", "counter", "Seconds that each command has run.");
  add_labelled(info, "cmdstat_", "cmd", "usec", 1e-6, page);
  page.family("redis_commands_rejected_calls_total", "counter", "Calls of each command that were refused.");
  add_labelled(info, "cmdstat_", "cmd", "rejected_calls", 1, page);
  page.family("redis_commands_failed_calls_total", "counter", "Calls of each command that ended with an error.");
  add_labelled(info, "cmdstat_", "cmd", "failed_calls", 1, page);
}

// Adds the counts of error replies by error code. A script can return any text as an error, including a key or a value,
// so words that do not look like an error code are counted together as "other".
void add_errors(const NodeReplies& replies, Exposition& page) {
  constexpr std::string_view kErrorPrefix = "errorstat_";
  constexpr std::size_t kCodeMax = 32;
  page.family("redis_errors_total", "counter", "Error replies, by error code.");
  double others = 0;
  for (const Info::Field& field : replies.info.fields()) {
    if (!field.name.starts_with(kErrorPrefix)) continue;
    const std::string_view word = std::string_view(field.name).substr(kErrorPrefix.size());
    const bool is_code =
        word.size() <= kCodeMax && std::ranges::all_of(word, [](char c) { return (c >= 'A' && c <= 'Z') || c == '_'; });
    if (is_code || replies.show_arguments) {
      page.sample({{"err", word}}, field.part_number("count"));
    } else {
      others += field.part_number("count");
    }
  }
  if (others > 0) page.sample({{"err", "other"}}, others);
}

void add_keyspace(const Info& info, Exposition& page) {
  const auto databases = [&](std::string_view metric, std::string_view part, double factor, std::string_view help) {
    page.family(metric, "gauge", help);
    for (const Info::Field& field : info.fields()) {
      if (field.section == "Keyspace") page.sample({{"db", field.name}}, field.part_number(part) * factor);
    }
    page.sample({{"db", "db0"}}, 0);  // ignored as a duplicate if db0 was listed above
  };
  databases("redis_db_keys", "keys", 1, "Keys in a database.");
  databases("redis_db_keys_expiring", "expires", 1, "Keys with a TTL in a database.");
  databases("redis_db_avg_ttl_seconds", "avg_ttl", 1e-3, "Always 0.");
}

// Adds the fields of CLUSTER INFO, whose names are used as the metric names.
void add_cluster(const Info& cluster, Exposition& page) {
  for (const Info::Field& field : cluster.fields()) {
    if (!field.name.starts_with("cluster_")) continue;
    std::string metric = "redis_" + field.name;
    if (field.name == "cluster_stats_messages_sent") metric = "redis_cluster_messages_sent_total";
    if (field.name == "cluster_stats_messages_received") metric = "redis_cluster_messages_received_total";
    page.family(metric, metric.ends_with("_total") ? "counter" : "gauge", "CLUSTER INFO's " + field.name + ".");
    page.sample(sample_value(field.value));
  }
}

void add_config(const redisReply* config, Exposition& page) {
  std::string_view limits;
  for (std::size_t i = 0; i + 1 < size_of(config); i += 2) {
    std::string name(text_of(element(config, i)));
    const std::string_view value = text_of(element(config, i + 1));
    if (name == "client-output-buffer-limit") {
      limits = value;
      continue;
    }
    std::ranges::replace(name, '-', '_');
    page.family("redis_config_" + name, "gauge", "Value of the directive with this name.");
    page.sample(to_number(value));
  }
  // The setting has four words per client class: the class, a hard limit, a soft limit, and how long the soft limit may
  // be exceeded.
  std::vector<std::string_view> words;
  while (!limits.empty()) {
    const std::size_t end = std::min(limits.find(' '), limits.size());
    words.push_back(limits.substr(0, end));
    limits.remove_prefix(std::min(end + 1, limits.size()));
  }
  page.family("redis_config_client_output_buffer_limit_bytes", "gauge",
              "Hard and soft limits of client-output-buffer-limit.");
  for (std::size_t i = 0; i + 3 < words.size(); i += 4) {
    page.sample({{"class", words[i]}, {"limit", "hard"}}, to_number(words[i + 1]));
    page.sample({{"class", words[i]}, {"limit", "soft"}}, to_number(words[i + 2]));
  }
  page.family("redis_config_client_output_buffer_limit_overcome_seconds", "gauge",
              "How long the soft limit of client-output-buffer-limit may be exceeded.");
  for (std::size_t i = 0; i + 3 < words.size(); i += 4) {
    page.sample({{"class", words[i]}, {"limit", "soft"}}, to_number(words[i + 3]));
  }
}

void add_latency(const NodeReplies& replies, Exposition& page) {
  const auto spikes = [&](std::string_view metric, std::size_t place, double factor, std::string_view help) {
    page.family(metric, "gauge", help);
    for (std::size_t i = 0; i < size_of(replies.spikes); ++i) {
      const redisReply* spike = element(replies.spikes, i);
      page.sample({{"event_name", text_of(element(spike, 0))}}, number_of(element(spike, place)) * factor);
    }
  };
  spikes("redis_latency_spike_last", 1, 1, "Unix time of an event's last spike above latency-monitor-threshold.");
  spikes("redis_latency_spike_duration_seconds", 2, 1e-3, "Duration of an event's last latency spike.");

  const auto spent = [&](std::string_view command) {
    const Info::Field* field = replies.info.find("cmdstat_" + std::string(command));
    return field == nullptr ? 0 : field->part_number("usec");
  };
  page.family("redis_commands_latencies_usec", "histogram", "How long commands run, in microseconds.");
  for (std::size_t i = 0; i + 1 < size_of(replies.commands); i += 2) {
    const std::string_view command = text_of(element(replies.commands, i));
    const redisReply* details = element(replies.commands, i + 1);
    page.histogram({{"cmd", command}}, buckets_of(details), number_of(element(details, 1)), spent(command));
  }
  page.family("redis_latency_percentiles_usec", "summary", "How long commands run, in microseconds.");
  constexpr std::string_view kPrefix = "latency_percentiles_usec_";
  for (const Info::Field& field : replies.info.fields()) {
    if (!field.name.starts_with(kPrefix)) continue;
    const std::string_view command = std::string_view(field.name).substr(kPrefix.size());
    const Info::Field* calls = replies.info.find("cmdstat_" + std::string(command));
    if (calls == nullptr) continue;
    Exposition::Buckets quantiles;
    for (std::string_view rest = field.value; !rest.empty();) {
      const std::string_view one = rest.substr(0, rest.find(','));
      const std::size_t equals = std::min(one.find('='), one.size() - 1);
      quantiles.emplace_back(to_number(one.substr(1, equals - 1)), to_number(one.substr(equals + 1)));
      rest.remove_prefix(std::min(one.size() + 1, rest.size()));
    }
    page.summary({{"cmd", command}}, quantiles, calls->part_number("calls"), calls->part_number("usec"));
  }
}

void add_slow_log(const NodeReplies& replies, Exposition& page) {
  const redisReply* newest = element(replies.slow, 0);
  page.family("redis_slowlog_length", "gauge", "Number of entries in the slow log.");
  page.sample(number_of(replies.slow_count));
  page.family("redis_slowlog_last_id", "gauge", "Id of the newest slow log entry.");
  page.sample(number_of(element(newest, 0)));
  page.family("redis_last_slow_execution_duration_seconds", "gauge", "Duration of the newest command in the slow log.");
  page.sample(number_of(element(newest, 2)) / 1e6);
}

}  // namespace

Exposition::Buckets buckets_of(const redisReply* details) {
  Exposition::Buckets buckets;
  const redisReply* counts = element(details, 3);
  for (std::size_t i = 0; i + 1 < size_of(counts); i += 2) {
    buckets.emplace_back(number_of(element(counts, i)), number_of(element(counts, i + 1)));
  }
  return buckets;
}

void add_redis_metrics(const NodeReplies& replies, Exposition& page) {
  add_instance(replies.info, page);
  add_fields(replies, page);
  add_replication(replies.info, page);
  add_keyspace(replies.info, page);
  add_commands(replies.info, page);
  add_errors(replies, page);
  add_latency(replies, page);
  add_slow_log(replies, page);
  add_config(replies.config, page);
  add_cluster(replies.cluster, page);
}

}  // namespace redraft::http
