#include <algorithm>

#include "base/crc32c.h"
#include "server/commands/feature_level.h"
#include "server/replica/group/changed_defaults.h"
#include "server/replica/group/group.h"
#include "server/replica/slice.h"
#include "server/replica/state/own_users.h"

// Leadership, and the handling of its changes: lost reads, notifying the client layer, and the first entry of a term.

namespace redraft::replica {

bool Group::follow() {
  if (raft()->leader().value != 0) founding_ = false;  // the other leader will seed the settings and users
  const bool led = std::exchange(serving_leader_, false);
  if (led) stepped_down_us_ = now_.monotonic_us;
  return led;
}

// The header of an entry that this leader proposes outside of a batch.
PayloadHeader Group::own_header() {
  PayloadHeader header;
  header.feature_level = feature_level();
  header.clock_ms = std::max(last_clock_ms_, clock_.read_ms(now_));
  header.seed = next_seed();
  header.node = self_.node;
  note_clock(header.clock_ms);
  return header;
}

void Group::lead() {
  forget_memory_plans();
  serving_leader_ = true;
  clock_.lead(last_clock_ms_, now_, voters());
  SharedBytes payload = PayloadWriter().finish(own_header());
  const std::uint32_t crc = crc32c(payload.view());
  feed(raft::Propose{raft::EntryType::kTermStart, crc, std::move(payload)});
  seeding_ = false;
}

// The settings that determine state start with the values in the bootstrapping node's configuration file. From then on
// the log holds them (redis-semantics, "One configuration for what decides state").
void Group::seed_if_founding() {
  if (!founding_ || !leading()) return;
  founding_ = false;
  seeding_ = true;
  std::map<std::string, std::string> all;
  settings_.match("*", all);
  std::vector<std::string_view> arguments{"0"};
  for (const auto& [name, text] : all) {
    if (settings_.scope(name) != Settings::Scope::kCluster) continue;
    arguments.push_back(name);
    arguments.push_back(text);
  }
  const std::string level = std::to_string(commands::kNewestLevel);
  arguments.insert(arguments.end(), {kDefaultsLevel, level});
  log({.id = commands::CommandId::kSetSetting}, arguments);
  seed_users();
}

// Logs the bootstrapping node's users as the cluster's initial users. From then on the log holds them.
void Group::seed_users() {
  for (const std::vector<std::string>& change : own_user_changes(settings_.values())) {
    std::vector<std::string_view> arguments{"0"};
    arguments.insert(arguments.end(), change.begin(), change.end());
    log({.id = commands::CommandId::kChangeUsers}, arguments);
  }
}

void Group::begin_term(const raft::Entry& entry) {
  eviction_.forget();
  // If there are no users, the bootstrapping node stopped before it logged them, so this leader does it. The check is
  // safe here because all earlier entries are applied before a term's first entry.
  const bool own_term = entry.term == raft()->term();
  if (own_term && leading() && !seeding_ && state_.store()->users().empty()) founding_ = true;
  clients_.term_began();
}

// ---- The current leader

bool Group::raft_leads() const {
  return raft() != nullptr && raft()->role() == raft::Role::kLeader && !removed_;
}

bool Group::leading() const {
  return holds_term() && !halted();
}

// A halted node sends clients to the leader only if the leader is past the command.
bool Group::leader_serves() const {
  return !halted() || poison_.has_passed(raft()->leader().value);
}

bool Group::leader_known() const {
  return raft() != nullptr && raft()->leader().value != 0 && !raft_leads() && !removed_ && !condemned_ &&
         leader_serves();
}

std::size_t Group::voters() const {
  if (raft() == nullptr) return 1;
  return static_cast<std::size_t>(std::ranges::count_if(raft()->configuration().members(),
                                                        [](const raft::Member& member) { return member.voter; }));
}

std::optional<MemberAddress> Group::leader_address() const {
  if (raft() == nullptr || raft()->leader().value == 0 || !leader_serves()) return std::nullopt;
  const raft::Member* leader = raft()->configuration().find(raft()->leader());
  if (leader == nullptr) return std::nullopt;
  return parse_member_address(leader->address);
}

}  // namespace redraft::replica
