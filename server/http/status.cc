#include "server/http/status.h"

#include <algorithm>
#include <string_view>

#include "base/json.h"
#include "server/http/diagnosis.h"
#include "server/http/health.h"
#include "server/http/members.h"
#include "server/http/proxies.h"
#include "server/http/shards.h"
#include "server/http/slow_command.h"

namespace redraft::http {
namespace {

void add_nodes(const History& history, Json& json) {
  const double committed = history.info().number("raft_commit_index");
  json.name("nodes").begin_array();
  for (const Member& member : members_of(history.info())) {
    json.begin_object();
    json.name("id").text(member.id);
    json.name("address").text(member.address);
    json.name("self").boolean(member.self);
    json.name("role").text(member.role());
    json.name("drained").boolean(member.drained);
    json.name("index").number(static_cast<std::uint64_t>(member.applied_index));
    json.name("lag").number(static_cast<std::uint64_t>(std::max(0.0, committed - member.applied_index)));
    json.name("behind").boolean(member.receives_snapshot ||
                                (!member.self && member.applied_index < history.settled_index()));
    json.name("memory_bytes").number(static_cast<std::uint64_t>(member.memory_bytes));
    json.name("disk_bytes").number(static_cast<std::uint64_t>(member.disk_bytes));
    json.name("disk_free_bytes").number(static_cast<std::uint64_t>(member.disk_free_bytes));
    json.name("round_trip_s").number(member.round_trip_s);
    json.name("version").text(member.version);
    json.name("commit").text(member.commit);
    json.name("http_port").number(static_cast<std::uint64_t>(member.figure("http_port")));
    json.name("snapshot_time_s").number(static_cast<std::uint64_t>(member.snapshot_time_s));
    json.name("down_since_s").number(history.events().down_since_s(member.id));
    json.end_object();
  }
  json.end_array();
}

void add_shards(const Info& info, Json& json) {
  json.name("shard").number(static_cast<std::uint64_t>(info.number("shard_id"))).name("shards").begin_array();
  for (const Shard& shard : shards_of(info)) shard.add_to(json);
  json.end_array();
}

void add_problems(const History& history, History::Clock::time_point now, Json& json) {
  json.name("problems").begin_array();
  for (const Problem& problem : diagnose(history, now)) {
    json.begin_object();
    json.name("weight").text(problem.severity_name());
    json.name("what").text(problem.what);
    json.name("advice").text(problem.advice);
    json.end_object();
  }
  json.end_array();
}

// Adds the archive's restorable time ranges, newest first. Adds nothing if the node has no archive.
void add_archive_ranges(const Info& info, Json& json) {
  if (info.find("archive_status") == nullptr) return;
  json.name("archive").begin_object();
  json.name("status").text(info.text("archive_status"));
  json.name("ranges").begin_array();
  for (const Info::Field& field : info.fields()) {
    if (!field.name.starts_with("archive_range")) continue;
    json.begin_object();
    json.name("from").text(field.part("from"));
    json.name("to").text(field.part("to"));
    json.end_object();
  }
  json.end_array();
  json.end_object();
}

void add_events(const EventLog& log, Json& json) {
  json.name("events").begin_array();
  for (auto event = log.events().rbegin(); event != log.events().rend(); ++event) {
    json.begin_object();
    json.name("time_s").number(event->time_s);
    json.name("bad").boolean(event->is_bad);
    json.name("text").text(event->text);
    json.end_object();
  }
  json.end_array();
}

void add_memory(const Info& info, Json& json) {
  json.name("memory").begin_object();
  json.name("data_bytes").number(static_cast<std::uint64_t>(info.number("used_memory_dataset")));
  json.name("max_bytes").number(static_cast<std::uint64_t>(info.number("maxmemory")));
  json.name("data_max_bytes").number(static_cast<std::uint64_t>(info.number("raft_data_memory_max")));
  json.name("index_bytes").number(static_cast<std::uint64_t>(info.number("search_used_memory_indexes")));
  json.name("index_max_bytes").number(static_cast<std::uint64_t>(info.number("search_memory_max")));
  json.name("policy").text(info.text("maxmemory_policy"));
  json.end_object();
}

void add_certificates(const Info& info, Json& json) {
  json.name("certificates").begin_array();
  for (const std::string kind : {"server", "client", "ca"}) {
    const std::string_view serial = info.text("tls_" + kind + "_cert_serial");
    if (serial.empty() || serial == "none") continue;
    json.begin_object();
    json.name("kind").text(kind);
    json.name("expires_in_s")
        .number(static_cast<std::uint64_t>(info.number("tls_" + kind + "_cert_expires_in_seconds")));
    json.end_object();
  }
  json.end_array();
}

// Only the leader has the replication link to a source Redis.
void add_migration(const Info& info, Json& json) {
  if (info.text("role") != "master" || info.text("master_host").empty()) return;
  json.name("migration").begin_object();
  json.name("source").text(std::string(info.text("master_host")) + ":" + std::string(info.text("master_port")));
  json.name("up").boolean(info.text("master_link_status") == "up");
  json.name("dump_bytes").number(static_cast<std::uint64_t>(info.number("master_sync_total_bytes")));
  json.name("dump_read_bytes").number(static_cast<std::uint64_t>(info.number("master_sync_read_bytes")));
  json.name("offset").number(static_cast<std::int64_t>(info.number("slave_repl_offset")));
  json.name("left_out").number(static_cast<std::uint64_t>(info.number("master_left_out")));
  json.end_object();
}

void add_series(std::string_view name, const std::deque<History::Point>& points, double History::Point::* figure,
                Json& json) {
  json.name(name).begin_array();
  for (const History::Point& point : points) json.number(point.*figure);
  json.end_array();
}

void add_points(const std::deque<History::Point>& points, std::size_t steps_per_point, Json& json) {
  json.name("step_s").number(steps_per_point * History::kStep.count());
  add_series("commands_per_s", points, &History::Point::commands_per_s, json);
  add_series("p50_s", points, &History::Point::p50_s, json);
  add_series("p99_s", points, &History::Point::p99_s, json);
}

void add_slow_commands(const History& history, bool show_arguments, Json& json) {
  json.name("slow").begin_array();
  for (std::size_t i = 0; i < size_of(history.slow_log()); ++i) {
    const redisReply* entry = element(history.slow_log(), i);
    json.begin_object();
    json.name("time_s").number(static_cast<std::uint64_t>(number_of(element(entry, 1))));
    json.name("seconds").number(number_of(element(entry, 2)) / 1e6);
    const redisReply* words = element(entry, 3);
    json.name("command").text(show_arguments ? command_text(words) : redacted_command_text(words, history.info()));
    json.name("client").text(text_of(element(entry, 4)));
    json.name("client_name").text(text_of(element(entry, 5)));
    json.end_object();
  }
  json.end_array();
}

}  // namespace

std::string status_json(const History& history, History::Clock::time_point now, bool show_arguments) {
  const Info& info = history.info();
  double keys = 0;
  for (const Info::Field& field : info.fields()) {
    if (field.section == "Keyspace") keys += field.part_number("keys");
  }
  Json json;
  json.begin_object();
  json.name("version").text(info.text("redraft_version"));
  json.name("commit").text(info.text("redraft_commit"));
  json.name("time_s").number(static_cast<std::uint64_t>(info.number("server_time_usec") / 1e6));
  json.name("node").text(info.text("raft_node_id"));
  json.name("leader").text(info.text("raft_leader_id") == "0" ? "" : info.text("raft_leader_id"));
  json.name("term").number(static_cast<std::uint64_t>(info.number("raft_term")));
  json.name("keys").number(static_cast<std::uint64_t>(keys));
  json.name("clients").number(static_cast<std::uint64_t>(info.number("connected_clients")));
  json.name("uptime_s").number(static_cast<std::uint64_t>(info.number("uptime_in_seconds")));
  json.name("silence_ms").number(history.time_since_reply(now).count());
  json.name("ready").boolean(all_passed(readiness(info, history.read_error().value_or(read_error_of(nullptr)))));
  add_nodes(history, json);
  add_shards(info, json);
  json.name("proxies").begin_array();
  for (const Proxy& proxy : proxies_of(info)) proxy.add_to(json);
  json.end_array();
  add_problems(history, now, json);
  add_archive_ranges(info, json);
  add_events(history.events(), json);
  add_memory(info, json);
  add_certificates(info, json);
  add_migration(info, json);
  add_points(history.points(), 1, json);
  add_series("commit_s", history.points(), &History::Point::commit_s, json);
  json.name("hour").begin_object();
  add_points(history.hour_points(), History::kStepsPerHourPoint, json);
  json.end_object();
  add_slow_commands(history, show_arguments, json);
  json.end_object();
  return json.result();
}

}  // namespace redraft::http
