#include "server/http/shards.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "server/http/units.h"

namespace redraft::http {
namespace {

constexpr double kSilentShard_s = 10;
constexpr double kOldLock_s = 5;  // commands that wait this long for a lock get -TRYAGAIN

std::vector<std::string> list_elements(std::string_view list) {
  std::vector<std::string> elements;
  std::istringstream text{std::string(list)};
  for (std::string element; std::getline(text, element, ';');) elements.push_back(element);
  return elements;
}

std::uint64_t shard_number(std::string_view text) {
  return static_cast<std::uint64_t>(std::max(0.0, to_number(text)));
}

// The keys are spread evenly over the slots, unless they have hash tags.
std::string unavailable_keys_text(double slots) {
  if (slots == 0) return "No keys are affected.";
  return fmt::format("{:.3g} % of the keys are unavailable ({}).", 100 * slots / kAllSlots,
                     count_text(slots, "slot", "slots"));
}

Shard parse_shard(std::uint64_t id, const Info::Field& field) {
  Shard shard{.id = id,
              .down = field.part_number("down") != 0,
              .addresses = list_elements(field.part("addrs")),
              .names = list_elements(field.part("names")),
              .nodes_up = field.part_number("nodes_up"),
              .slots = field.part_number("slots"),
              .report_age_s = field.part_number("report_age_ms") / 1000,
              .keys = field.part_number("keys"),
              .data_bytes = field.part_number("data_bytes"),
              .locks = field.part_number("locks"),
              .oldest_lock_s = field.part_number("oldest_lock_ms") / 1000,
              .oldest_lock_shard = shard_number(field.part("oldest_lock_shard")),
              .last_move_failed = field.part_number("last_move_failed") != 0,
              .http_port = field.part_number("http_port")};
  for (const std::string& move : list_elements(field.part("moves"))) {
    shard.moves.push_back({shard_number(move), to_number(move.substr(move.find(':') + 1))});
  }
  return shard;
}

void add_slot_problems(const Shard& shard, bool any_moving, std::vector<Problem>& problems) {
  using enum Problem::Severity;
  if (shard.oldest_lock_s >= kOldLock_s) {
    problems.push_back({kWarning,
                        fmt::format("Shard {} has held a lock on shard {} for {}.", shard.oldest_lock_shard, shard.id,
                                    duration_text(shard.oldest_lock_s)),
                        fmt::format("Commands on the locked keys fail with -TRYAGAIN. The lock ends once shard {} has "
                                    "a leader that can reach the other shards.",
                                    shard.oldest_lock_shard)});
  }
  for (const Shard::Move& move : shard.moves) {
    problems.push_back(
        {kNote, fmt::format("Shard {} is moving slots to shard {}: {:.0f} to go.", shard.id, move.target, move.slots),
         "No action is needed. Clients are served meanwhile."});
  }
  if (shard.last_move_failed) {
    problems.push_back(
        {kNote, fmt::format("The last move of slots from shard {} failed.", shard.id),
         "CLUSTER GETSLOTMIGRATIONS on that shard says why. The slots that did not move are still served."});
  }
  if (shard.slots == 0 && !any_moving) {
    problems.push_back({kNote, fmt::format("Shard {} has no slots.", shard.id),
                        "redraft-admin shard rebalance gives it a share, and shard remove removes it."});
  }
}

}  // namespace

double Shard::slots_moving() const {
  double sum = 0;
  for (const Move& move : moves) sum += move.slots;
  return sum;
}

bool Shard::is_silent() const {
  return report_age_s >= kSilentShard_s;
}

std::string Shard::outage_text() const {
  return fmt::format("{} The nodes are {}.", unavailable_keys_text(slots), fmt::join(addresses, ", "));
}

std::string Shard::restore_command() const {
  return fmt::format("redraft-admin shard restore {} BACKUP --nodes {}", id, fmt::join(addresses, ","));
}

void Shard::add_to(Json& json) const {
  const auto whole = [&](std::string_view name, double value) {
    json.name(name).number(static_cast<std::uint64_t>(value));
  };
  json.begin_object().name("id").number(id).name("home").boolean(home);
  json.name("leader").text(addresses.empty() || is_silent() ? "" : addresses.front());
  json.name("nodes").number(addresses.size());
  json.name("addresses").begin_array();
  for (const std::string& address : addresses) json.text(address);
  json.end_array();
  whole("nodes_up", nodes_up);
  whole("slots", slots);
  whole("keys", keys);
  whole("data_bytes", data_bytes);
  whole("locks", locks);
  whole("oldest_lock_s", oldest_lock_s);
  whole("http_port", http_port);
  json.name("moves").begin_array();
  for (const Move& move : moves) {
    json.begin_object().name("target").number(move.target);
    whole("slots", move.slots);
    json.end_object();
  }
  json.end_array().end_object();
}

std::vector<Shard> shards_of(const Info& info) {
  constexpr std::string_view kPrefix = "shard";
  std::vector<Shard> shards;
  const std::uint64_t own = shard_number(info.text("shard_id"));
  const std::uint64_t home = shard_number(info.text("shard_home"));
  for (const Info::Field& field : info.fields()) {
    const std::uint64_t id = field.name.starts_with(kPrefix) ? shard_number(field.name.substr(kPrefix.size())) : 0;
    if (id == 0) continue;
    Shard& shard = shards.emplace_back(parse_shard(id, field));
    shard.own = id == own;
    shard.home = id == home;
  }
  return shards;
}

double unassigned_slots(const std::vector<Shard>& shards) {
  double left = shards.empty() ? 0 : kAllSlots;
  for (const Shard& shard : shards) left -= shard.slots;
  return std::max(0.0, left);
}

std::vector<Problem> diagnose_slots(const std::vector<Shard>& shards) {
  std::vector<Problem> problems;
  if (const double unassigned = unassigned_slots(shards); unassigned > 0) {
    problems.push_back({Problem::Severity::kSevere,
                        fmt::format("No shard serves {}.", count_text(unassigned, "slot", "slots")),
                        unavailable_keys_text(unassigned) +
                            " Run redraft-admin shard restore if they are those of a lost "
                            "shard, or else redraft-admin shard rebalance, which assigns them without keys."});
  }
  const bool any_moving = std::ranges::any_of(shards, [](const Shard& shard) { return !shard.moves.empty(); });
  for (const Shard& shard : shards) add_slot_problems(shard, any_moving, problems);
  return problems;
}

std::vector<Problem> diagnose_other_shards(const std::vector<Shard>& shards) {
  using enum Problem::Severity;
  std::vector<Problem> problems;
  for (const Shard& shard : shards) {
    if (shard.own) continue;
    const double down = static_cast<double>(shard.addresses.size()) - shard.nodes_up;
    if (shard.is_silent()) {
      problems.push_back(
          {shard.slots > 0 ? kSevere : kWarning,
           fmt::format("Shard {} has had no reachable leader for {}. {}", shard.id, duration_text(shard.report_age_s),
                       shard.outage_text()),
           fmt::format(
               "Start those that are down, or check the network. If most of their disks are lost, run redraft-admin "
               "recover at a survivor. If all are, run {}. redraft-admin status tells which case this is.",
               shard.restore_command())});
    } else if (down > 0) {
      problems.push_back({kWarning, fmt::format("Shard {} has {} down.", shard.id, count_text(down, "node", "nodes")),
                          "redraft-admin status says which."});
    }
  }
  return problems;
}

}  // namespace redraft::http
