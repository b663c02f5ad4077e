#include "server/http/members.h"

#include <algorithm>

namespace redraft::http {

std::string_view Member::role() const {
  if (!up) return "down";
  if (leads) return "leader";
  return votes ? "follower" : "learner";
}

std::vector<Member> members_of(const Info& info) {
  std::vector<Member> members;
  const std::string_view leader = info.text("raft_leader_id");
  for (const Info::Field& field : info.fields()) {
    if (!field.name.starts_with("raft_node") || field.part("addr").empty()) continue;
    Member& member = members.emplace_back();
    const std::string_view address = field.part("addr");
    member.id = field.part("id");
    member.address = address.substr(0, address.rfind('@'));
    member.peer_port = address.substr(address.rfind('@') + 1);
    member.self = member.id == info.text("raft_node_id");
    member.leads = member.id == leader;
    member.votes = field.part("role") == "voter";
    member.up = field.part("link") == "up";
    member.receives_snapshot = !field.part("receiving_snapshot").empty();
    member.missing = field.part_number("missing");
    member.report = info.find("node" + member.id);
    if (member.report == nullptr) continue;
    member.applied_index = member.report->part_number("applied_index");
    member.memory_bytes = member.report->part_number("memory_bytes");
    member.disk_bytes = member.report->part_number("disk_bytes");
    member.disk_free_bytes = member.report->part_number("disk_free_bytes");
    member.round_trip_s = member.report->part_number("round_trip_usec") / 1e6;
    member.snapshot_time_s = member.report->part_number("snapshot_time");
    member.level = member.figure("level");
    member.leader_priority = member.figure("leader_priority");
    member.version = member.report->part("version");
    member.commit = member.report->part("commit");
    member.drained = member.up && member.figure("drained") != 0;
    member.impaired = member.up && member.figure("impaired") != 0;
    if (!member.up) continue;
    member.degraded_reason = member.report->part("degraded_reason");
    member.degraded_path = member.report->part("degraded_path");
  }
  return members;
}

std::ptrdiff_t spare_voters(const std::vector<Member>& members) {
  const std::ptrdiff_t quorum = std::ranges::count_if(members, &Member::votes) / 2 + 1;
  return std::ranges::count_if(members, &Member::is_dependable) - quorum;
}

}  // namespace redraft::http
