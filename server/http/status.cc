#include "server/http/status.h"

#include <algorithm>
#include <string_view>

#include "base/json.h"
#include "server/http/diagnosis.h"
#include "server/http/health.h"
#include "server/http/members.h"
#include "server/http/slow_command.h"

namespace redraft::http {
namespace {

std::string_view role_of(const Member& member) {
  if (!member.up) return "down";
  if (member.leads) return "leader";
  return member.votes ? "follower" : "learner";
}

void add_nodes(const History& history, Json& json) {
  const double committed = history.info().number("raft_commit_index");
  json.name("nodes").begin_array();
  for (const Member& member : members_of(history.info())) {
    json.begin_object();
    json.name("id").text(member.id);
    json.name("address").text(member.address);
    json.name("self").boolean(member.self);
    json.name("role").text(role_of(member));
    json.name("index").number(static_cast<std::uint64_t>(member.applied_index));
    json.name("lag").number(static_cast<std::uint64_t>(std::max(0.0, committed - member.applied_index)));
    json.name("behind").boolean(member.receives_snapshot ||
                                (!member.self && member.applied_index < history.settled_index()));
    json.name("memory_bytes").number(static_cast<std::uint64_t>(member.memory_bytes));
    json.name("disk_bytes").number(static_cast<std::uint64_t>(member.disk_bytes));
    json.name("disk_free_bytes").number(static_cast<std::uint64_t>(member.disk_free_bytes));
    json.name("round_trip_s").number(member.round_trip_s);
    json.end_object();
  }
  json.end_array();
}

void add_problems(const History& history, History::Clock::time_point now, Json& json) {
  constexpr std::string_view kSeverities[] = {"note", "warning", "severe"};
  json.name("problems").begin_array();
  for (const Problem& problem : diagnose(history, now)) {
    json.begin_object();
    json.name("weight").text(kSeverities[static_cast<std::size_t>(problem.severity)]);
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
  json.name("node").text(info.text("raft_node_id"));
  json.name("leader").text(info.text("raft_leader_id") == "0" ? "" : info.text("raft_leader_id"));
  json.name("term").number(static_cast<std::uint64_t>(info.number("raft_term")));
  json.name("keys").number(static_cast<std::uint64_t>(keys));
  json.name("clients").number(static_cast<std::uint64_t>(info.number("connected_clients")));
  json.name("uptime_s").number(static_cast<std::uint64_t>(info.number("uptime_in_seconds")));
  json.name("silence_ms").number(history.time_since_reply(now).count());
  json.name("ready").boolean(all_passed(readiness(info, history.read_error().value_or(read_error_of(nullptr)))));
  add_nodes(history, json);
  add_problems(history, now, json);
  add_archive_ranges(info, json);
  json.name("step_s").number(History::kStep.count());
  json.name("commands_per_s").begin_array();
  for (const History::Point& point : history.points()) json.number(point.commands_per_s);
  json.end_array();
  json.name("commit_s").begin_array();
  for (const History::Point& point : history.points()) json.number(point.commit_s);
  json.end_array();
  add_slow_commands(history, show_arguments, json);
  json.end_object();
  return json.result();
}

}  // namespace redraft::http
