#include "server/replica/group/poison/poison_recovery.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/disk/skipped_command_file.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/state/logged_command.h"

namespace redraft::replica {
namespace {

using local::HaltWait;

constexpr std::uint64_t kReportInterval_us = 1'000'000;
constexpr std::uint64_t kFetchInterval_us = 500'000;

std::optional<LoggedCommand> command_in(const raft::Entry& entry, std::uint64_t position) {
  if (entry.type != raft::EntryType::kCommand) return std::nullopt;
  const Result<Payload> payload = read_payload(entry.payload.view());
  return payload ? LoggedCommand::read(payload->commands, position) : std::nullopt;
}

}  // namespace

void PoisonRecovery::start(const raft::Restored& restored, bool diverged, Time now) {
  const raft::Term last_term = restored.entries.empty() ? restored.snapshot.term : restored.entries.back().term;
  record().note_term_at_start(std::max(restored.hard_state.term, last_term).value);
  for (const raft::Entry& entry : restored.entries) decisions_.entry_seen(entry);
  reads_.start(record().reads(), now);
  if (diverged) record().set_needs_snapshot(true);
  halted_for_snapshot_ = distrusts_state();
  if (halted_for_snapshot_) halted_at_ = {state_.applied().value + 1, 0};
  if (record().indexing().suspends_all()) {
    host_.log(LogLevel::kWarning,
              "This node has crashed repeatedly while updating search indexes, so all indexes are suspended and their "
              "searches fail. Remove the cause, and run CLUSTER POISON ALLOW or restart the node after a clean stop");
  } else if (record().indexing().previous_crashed()) {
    host_.log(LogLevel::kWarning,
              "This node crashed while updating a search index. After two crashes in the same value, the indexes that "
              "cover it are suspended, and their searches name the key");
  }
  report_shortage();
  const auto [place, id] = record().crash();
  if (place.index <= state_.applied().value) record().forget_crashes();
  if (record().crashes() == 0) return;
  const bool gives_up = record().crashes() >= ApplyRecord::kCrashesMax;
  host_.log(LogLevel::kWarning,
            fmt::format("This node crashed while applying the command '{}' at log index {}, position {}. {}",
                        logged_name(id), place.index, place.position,
                        gives_up ? "It has crashed there repeatedly and will not retry the command"
                                 : "Retrying the command once"));
  if (gives_up && !halted()) halted_at_ = place;
}

// A node that has been given more memory tries again, even if it was not stopped cleanly.
void PoisonRecovery::report_shortage() {
  if (!lacks_memory()) return;
  const std::uint64_t usable = record().shortage().usable;
  if (host_.process().usable_memory_bytes > usable + usable / 8) {
    record().forget_shortage();
    return record().forget_crashes();
  }
  host_.log(LogLevel::kWarning, "The previous process was killed, or " + explain_shortage());
}

// The data have outgrown the machine by an unknown amount, so the estimate is generous.
std::uint64_t PoisonRecovery::needed_memory() const {
  return record().shortage().usable + record().shortage().used;
}

std::string PoisonRecovery::explain_shortage() const {
  return fmt::format(
      "it has run out of memory, with {} MB in use of the {} MB that its machine allows. No command is to blame, so "
      "none is skipped. It needs at least {} MB: add memory, restart the node, and set maxmemory",
      record().shortage().used >> 20, record().shortage().usable >> 20, (needed_memory() >> 20) + 1);
}

void PoisonRecovery::received(const raft::AppendEntries& append) {
  // A keepalive carries no commit index.
  if (append.commit_index.value != 0) record().note_leader_commit(append.term.value, append.commit_index.value);
  if (snapshot_needed_at_ == 0 && append.term >= raft().term()) snapshot_needed_at_ = append.commit_index.value;
  for (const raft::Entry& entry : append.entries) decisions_.entry_seen(entry);
}

void PoisonRecovery::sent(raft::NodeId to, const raft::AppendEntries& append) {
  if (!append.entries.empty()) record().note_sent(to.value, append.entries.back().index.value);
}

// ---- Applying

bool PoisonRecovery::admits(const raft::Entry& entry) {
  if (const std::optional<SkipDecision> decision = SkipDecision::in_entry(entry)) {
    // If this node ran the command successfully before it learned of the decision to skip it, its state has diverged.
    // The only member of a cluster keeps its state, because there is no peer to fetch another from.
    const bool diverged = !state_.skipped().contains(decision->place) && raft().configuration().members().size() > 1;
    diverged_at_ = diverged ? entry.index.value : 0;
    update_halt();
  }
  if (decisions_.empty() && !halted()) return true;
  was_busy_ = true;
  decisions_.update(raft(), state_.applied());
  update_halt();
  return entry.index.value != halted_at_.index && !decisions_.is_pending(raft(), entry.index.value);
}

void PoisonRecovery::skipped(StateMachine::Effects::Skipped skipped) {
  const auto [place, by_operator] = skipped.decision;
  host_.log(LogLevel::kWarning,
            fmt::format("Skipped the command '{}' at log index {}, position {}, which crashes nodes. {}. It is kept in "
                        "the file {} of the data directory for a bug report",
                        logged_name(skipped.id), place.index, place.position,
                        by_operator ? "An operator decided this, and an acknowledged write may be lost"
                                    : "No client received a reply to it, so no acknowledged write is lost",
                        skipped_command_file(place)));
  BulkRequest request{.kind = BulkRequest::Kind::kKeepSkipped};
  request.index = place.index;
  request.offset = place.position;
  request.command = std::move(skipped.encoded);
  host_.submit(std::move(request));
}

// ---- The halt

// Returns the entry before which this node is halted, once it is committed and everything before it is applied.
const raft::Entry* PoisonRecovery::halted_entry() const {
  const Backlog& backlog = log_.committed();
  return backlog.ready() && backlog.front().index.value == halted_at_.index ? &backlog.front() : nullptr;
}

// Returns true if the command, or the one of which it is a fragment, is this shard's part of a write or slot move that
// another shard has committed. That shard may have acknowledged it. Requires that the entries before `entry` are
// applied.
bool PoisonRecovery::is_committed_part(const raft::Entry& entry, std::uint64_t position) const {
  const std::optional<LoggedCommand> command = command_in(entry, position);
  if (!command || planted::is(planted::Bug::kCommittedPartSkipped)) return false;
  const CommandHeader& header = command->header;
  if (header.id == commands::CommandId::kShardStep) {
    return command->arguments.front() == ShardStep{.type = ShardStep::Type::kUnlock}.name();
  }
  if (header.id != commands::CommandId::kFragment) return false;
  // The first fragment is in this entry, or has been applied.
  const Payload payload = read_payload(entry.payload.view()).value();
  const auto earlier = state_.fragments().all().find({payload.header.node, header.connection, header.number});
  std::string_view begin = earlier == state_.fragments().all().end() ? std::string_view() : earlier->second;
  CommandReader reader(payload.commands);
  for (LoggedCommand other; begin.empty() && reader.next(other.header, other.arguments);) {
    const bool is_same = other.header.connection == header.connection && other.header.number == header.number;
    if (is_same && other.header.id == header.id && other.header.details[1] == 0) begin = other.arguments[2];
  }
  const std::optional<ShardStep> step = read_step_head(begin);
  return step && step->type == ShardStep::Type::kUnlock;
}

// Forgets the recorded crash if the state already includes the command's entry, or if the log no longer has the command
// because entries were lost (appendfsync, --recover).
void PoisonRecovery::forget_obsolete_crash() {
  const CommandPlace place = record().crash().place;
  const bool applied = place.index <= state_.applied().value;
  const bool lost = raft().is_leader() && place.index > raft().last_index().value;
  const bool is_reached = halted_by_crash() && halted_entry() != nullptr;
  const bool newly_reached = is_reached && !entry_checked_;
  const bool replaced = newly_reached && !command_in(*halted_entry(), place.position);
  entry_checked_ = is_reached;
  if (applied || lost || replaced) record().forget_crashes();
}

void PoisonRecovery::update_halt() {
  if (record().crashes() != 0) forget_obsolete_crash();
  if (diverged_at_ <= state_.applied().value) diverged_at_ = 0;
  const CommandPlace crash = record().crash().place;
  const bool gives_up = record().crashes() >= ApplyRecord::kCrashesMax && !decisions_.is_committed(crash);
  halted_at_ = diverged_at_ != 0 ? CommandPlace{diverged_at_, 0} : gives_up ? crash : CommandPlace{};

  const std::uint64_t applied = state_.applied().value;
  const bool is_healed = snapshot_needed_at_ != 0 && applied >= snapshot_needed_at_;
  const bool is_alone = raft().is_leader() && raft().configuration().members().size() == 1;  // so it can only replay
  if (distrusts_state() && (is_healed || is_alone)) record().set_needs_snapshot(false);
  // The entries before the needed snapshot are applied, although their result is not used, so that they leave memory.
  const std::uint64_t stop = std::max(snapshot_needed_at_, applied + 1);
  halted_for_snapshot_ = distrusts_state() && (!halted() || stop < halted_at_.index);
  if (halted_for_snapshot_) halted_at_ = {stop, 0};
}

bool PoisonRecovery::accepts_snapshot(raft::LogIndex index, raft::Term term) {
  if (!halted() || index.value < halted_at_.index) return false;
  offered_index_ = index;
  return index <= raft().commit_index() && raft().term_of(index) == term;
}

bool PoisonRecovery::has_passed(std::uint64_t node) const {
  const Peers::View peer = peers_.view(node);
  return peer.up && peer.status.applied_index >= halted_at_.index;
}

std::vector<std::uint64_t> PoisonRecovery::members_past_halt() const {
  std::vector<std::uint64_t> nodes;
  for (const raft::Member& member : raft().configuration().members()) {
    if (has_passed(member.id.value)) nodes.push_back(member.id.value);
  }
  return nodes;
}

HaltWait PoisonRecovery::assess() {
  all_members_agree_ = false;
  if (!halted()) return HaltWait::kNothing;
  if (!members_past_halt().empty() || !halted_by_crash()) return HaltWait::kSnapshot;
  if (lacks_memory()) return HaltWait::kMemory;
  if (halted_entry() == nullptr) return HaltWait::kLeader;
  const HaltWait wait = assess_reports(*halted_entry());
  all_members_agree_ = wait == HaltWait::kLeader;
  return wait;
}

// Decides from the members' halt reports whether the crashing command can be skipped automatically. That is safe if no
// member has ever completed the command, because then no client got its reply and no read has seen it. Only reports of
// the current term count: while a halted node leads, the reporting member can neither lead nor get a ReadIndex. A
// member need not report if none of the reporting members has sent it the entry.
HaltWait PoisonRecovery::assess_reports(const raft::Entry& entry) {
  const HaltReport own = own_report();
  bool may_have_completed = own.may_have_completed;
  std::uint64_t recipients = own.recipients | ApplyRecord::bit_of(read_payload(entry.payload.view())->header.node);
  std::set<std::uint64_t> silent;
  for (const raft::Configuration* members : {&raft().configuration_at(entry.index), &raft().configuration()}) {
    for (const raft::Member& member : members->members()) {
      if (member.id == raft().id()) continue;
      const auto report = reports_.find(member.id.value);
      const bool same_halt = report != reports_.end() && report->second.halted_at == halted_at_;
      if (same_halt) may_have_completed = may_have_completed || report->second.may_have_completed;
      if (same_halt) recipients |= report->second.recipients;
      if (!same_halt || report->second.term != own.term) silent.insert(member.id.value);
    }
  }
  if (may_have_completed && !planted::is(planted::Bug::kSkipAnswered)) return HaltWait::kOperator;
  for (const std::uint64_t node : silent) {
    awaited_member_ = node;
    // The release that wrote an entry below the floor may not have recorded its recipients.
    const bool is_old_entry = state_.applied_level() < commands::kFloorLevel;
    if ((recipients & ApplyRecord::bit_of(node)) != 0 || is_old_entry) return HaltWait::kMembers;
  }
  return HaltWait::kLeader;
}

std::optional<SkipDecision> PoisonRecovery::decide() const {
  const bool may_propose = raft().has_committed_in_term() && raft().transfer_target().value == 0;
  if (!may_propose || waits_for_ == HaltWait::kSnapshot || halted_entry() == nullptr ||
      decisions_.is_pending(raft(), halted_at_.index)) {
    return std::nullopt;
  }
  if (all_members_agree_) return SkipDecision{halted_at_, false};
  if (confirmed_ == halted_at_) return SkipDecision{halted_at_, true};
  for (const auto& [node, report] : reports_) {
    // The operator may have confirmed the skip on a member that is halted at a different command than this leader.
    const bool current = report.term == raft().term().value && peers_.view(node).up;
    if (current && report.operator_confirmed && report.halted_at.index >= halted_at_.index &&
        !decisions_.is_committed(report.halted_at) && !decisions_.is_pending(raft(), report.halted_at.index)) {
      return SkipDecision{report.halted_at, true};
    }
  }
  return std::nullopt;
}

// Picks a member that is past the crashing command to fetch a snapshot from, rotating in case one cannot send it. A
// halted leader also transfers leadership to that member.
void PoisonRecovery::plan_fetch(Time now, Actions& actions) {
  const std::vector<std::uint64_t> nodes = members_past_halt();
  if (nodes.empty() || now.monotonic_us < fetch_again_us_) return;
  fetch_again_us_ = now.monotonic_us + kFetchInterval_us;
  const std::uint64_t node = nodes[fetches_++ % nodes.size()];
  actions.fetch_from = node;
  if (raft().is_leader() && raft().transfer_target().value == 0) actions.transfer_to = node;
}

PoisonRecovery::Actions PoisonRecovery::turn(Time now) {
  Actions actions;
  reads_.turn(now);
  send_reads();
  const bool busy = !decisions_.empty() || record().crashes() != 0 || halted();
  if (!std::exchange(was_busy_, busy) && !busy) return actions;
  decisions_.update(raft(), state_.applied());
  update_halt();
  const HaltWait before = std::exchange(waits_for_, assess());
  if (waits_for_ != before) {
    halted() ? host_.log(LogLevel::kWarning, fmt::format("This node is halted: {}", explain()))
             : host_.log(LogLevel::kNotice, "This node is no longer halted and applies the log again");
  }
  // Flow control must not hold back the entries that this node needs: a decision, or those up to an offered snapshot.
  const bool needs_entries = waits_for_ != HaltWait::kSnapshot || offered_index_ > raft().commit_index();
  log_.set_awaits_decision((halted() || !decisions_.empty()) && needs_entries);
  send_reports(now);
  if (!halted()) return actions;
  actions.propose = decide();
  plan_fetch(now, actions);
  return actions;
}

// ---- Peers

HaltReport PoisonRecovery::own_report() const {
  HaltReport report;
  CommandPlace place = halted_by_crash() ? halted_at_ : CommandPlace{};
  // No snapshot will come if the entry that this node needs it for crashes the other members. They wait for its report.
  for (const auto& [node, other] : reports_) {
    if (halted_for_snapshot_ && other.halted_at.index == halted_at_.index) place = other.halted_at;
  }
  if (const raft::Entry* entry = place.index != 0 ? halted_entry() : nullptr) {
    report.term = raft().term().value;
    report.halted_at = place;
    // The flag keeps a leader of any release from skipping the command by itself.
    report.may_have_completed = record().may_have_completed(place, entry->term.value) ||
                                is_committed_part(*entry, place.position) || lacks_memory();
    report.operator_confirmed = confirmed_ == halted_at_;
    report.recipients = record().recipients(halted_at_.index);
  }
  for (const SkippedCommands::Skipped& skipped : state_.skipped().recent())
    report.decisions.push_back(skipped.decision);
  for (const SkipDecision& decision : decisions_.committed(0, ~std::uint64_t{0})) report.decisions.push_back(decision);
  return report;
}

void PoisonRecovery::send_reports(Time now) {
  std::string report = own_report().encode();
  if (report == reported_ && now.monotonic_us < report_again_us_) return;
  reported_ = std::move(report);
  report_again_us_ = now.monotonic_us + kReportInterval_us;
  for (const raft::Member& member : raft().configuration().members()) {
    peers_.send_halt_report(member.id.value, reported_);
  }
}

// Sends this node's halt report on a new link, to replace any report that an earlier process of this node has sent.
void PoisonRecovery::report_to(std::uint64_t node) {
  peers_.send_halt_report(node, own_report().encode());
  if (reads_.generation() != 0 || reads_.count_refused() != 0) peers_.send_poison_reads(node, reads_.encode());
}

// Every member passes on what is new to it, because a crashing follower tells only its leader.
void PoisonRecovery::send_reads() {
  if (log_.raft() == nullptr || !reads_.take_news()) return;
  const std::string list = reads_.encode();
  for (const raft::Member& member : raft().configuration().members()) peers_.send_poison_reads(member.id.value, list);
}

void PoisonRecovery::reads_from(std::uint64_t node, std::string_view bytes) {
  const std::uint64_t generation = reads_.generation();
  if (!reads_.merge(bytes)) {
    return host_.log(LogLevel::kWarning, fmt::format("Ignoring a malformed list of refused reads from node {}", node));
  }
  if (reads_.generation() != generation) record().indexing().forget_all();
  send_reads();
}

void PoisonRecovery::allow_reads() {
  reads_.allow_all();
  record().indexing().forget_all();
  send_reads();
}

void PoisonRecovery::report_from(std::uint64_t node, std::string_view bytes) {
  std::optional<HaltReport> report = HaltReport::decode(bytes);
  if (!report) return host_.log(LogLevel::kWarning, fmt::format("Ignoring a malformed halt report from node {}", node));
  for (const SkipDecision& decision : report->decisions) {
    if (decision.place.index > state_.applied().value) decisions_.add_committed(decision);
  }
  reports_[node] = std::move(*report);
}

// ---- The operator

std::string_view PoisonRecovery::halted_command() const {
  if (halted_for_snapshot_) return "(diverged)";
  return !halted() ? "" : logged_name(diverged_at_ != 0 ? commands::CommandId::kSkip : record().crash().id);
}

local::PoisonView PoisonRecovery::view() const {
  const SkippedCommands& skipped = state_.skipped();
  return {.waits_for = !halted() ? HaltWait::kNothing : std::max(waits_for_, HaltWait::kLeader),
          .halted_at = halted_at_,
          .halted_command = halted_command(),
          .skipped = skipped.total(),
          .last_skipped_index = skipped.recent().empty() ? 0 : skipped.recent().back().decision.place.index,
          .refused = state_.store() == nullptr ? 0 : skipped.count_refused(state_.store()->clock_ms()),
          .refused_reads = reads_.count_refused(),
          .needed_memory = needed_memory()};
}

std::string PoisonRecovery::explain() const {
  if (halted_for_snapshot_) return "its data had diverged, and it waits for the snapshot of another member";
  if (diverged_at_ != 0) {
    return fmt::format(
        "it has applied a command that the cluster skips (decided at log index {}), and waits for the "
        "snapshot of another member",
        diverged_at_);
  }
  const std::string cause =
      fmt::format("the command '{}' at log index {} crashes it. ", halted_command(), halted_at_.index);
  switch (waits_for_) {
    case HaltWait::kSnapshot:
      return cause + "Another member has applied that command, and this node fetches its snapshot";
    case HaltWait::kMembers:
      return cause + fmt::format(
                         "It waits for node {}, which may have applied that command. Start that node; if it is "
                         "lost for good, see CLUSTER POISON SHOW",
                         awaited_member_);
    case HaltWait::kOperator:
      return cause +
             "That command may have been acknowledged, so it is not skipped automatically. Remove the cause "
             "and restart the nodes, or see CLUSTER POISON SHOW";
    case HaltWait::kMemory:
      return explain_shortage();
    case HaltWait::kLeader:
    case HaltWait::kNothing:
      break;
  }
  return cause + "It waits for a leader to decide whether that command is skipped";
}

Result<std::string> PoisonRecovery::describe_loss() const {
  if (!halted()) return Error{ErrorCode::kInvalid, "ERR This node is not halted"};
  const raft::Entry* entry = halted_by_crash() ? halted_entry() : nullptr;
  if (entry == nullptr) return Error{ErrorCode::kInvalid, "ERR This node is halted: " + explain()};
  const LoggedCommand command = command_in(*entry, halted_at_.position).value();
  if (is_committed_part(*entry, halted_at_.position)) {
    return fmt::format(
        "log index {}, position {}: this shard's part of a write or slot move that another shard has committed\nBy "
        "skipping it, this part is lost while the other shards keep theirs. A renamed key, or all keys of the moved "
        "slots, then exist nowhere.",
        halted_at_.index, halted_at_.position);
  }
  return fmt::format(
      "log index {}, position {}, database {}: {}\nEverything that this command wrote is lost by skipping it, although "
      "a client may have seen it acknowledged. All other commands are kept: the {} log entries after it are applied "
      "without it, and those that read what it wrote may then store other values than they did at first.",
      halted_at_.index, halted_at_.position, command.header.db, command.describe(),
      raft().commit_index() - entry->index);
}

Status PoisonRecovery::confirm(std::uint64_t index) {
  if (const Result<std::string> loss = describe_loss(); !loss) return loss.error();
  if (index != halted_at_.index) {
    return Error{ErrorCode::kInvalid, fmt::format("ERR This node is halted at log index {}", halted_at_.index)};
  }
  if (waits_for_ == HaltWait::kSnapshot) {
    return Error{ErrorCode::kInvalid, "ERR Nothing was skipped. This node is halted: " + explain()};
  }
  confirmed_ = halted_at_;
  return Done{};
}

}  // namespace redraft::replica
