#include "server/replica/group/group.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/crc32c.h"
#include "base/planted.h"
#include "server/commands/feature_level.h"
#include "server/replica/group/changed_defaults.h"
#include "server/replica/group/distance.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/own_users.h"
#include "server/replica/state/password_hash.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/user_changes.h"
#include "server/replica/version.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kExpiryEntryInterval_us = 50'000;
constexpr std::uint64_t kCheckInterval_us = 1'000'000;  // how often the wall clock offset and defaults are checked
constexpr std::size_t kExpireSlice = 200;
constexpr std::size_t kFreeSlice = 2000;

}  // namespace

std::uint64_t failover_us(const Settings& settings) {
  constexpr std::uint64_t kElectionTimeouts = 3;
  return kElectionTimeouts * settings.values().election_timeout_ms * 1000;
}

Group::Group(const Settings& settings, Host& host, Peers& peers, GroupClients& clients, Statistics& statistics,
             Timings& timings, const Self& self, Time& now, std::uint64_t seed)
    : settings_(settings),
      host_(host),
      peers_(peers),
      clients_(clients),
      statistics_(statistics),
      timings_(timings),
      self_(self),
      now_(now),
      random_(seed),
      pump_(host),
      state_(clients, pump_),
      log_(host, settings, timings, [this](const raft::Envelope& envelope) { send(envelope); }),
      clock_(settings.values().max_clock_drift_ppm),
      snapshots_(host, settings, peers, *this) {}

void Group::restore(Recovered& recovered) {
  const raft::SnapshotMetadata& snapshot = recovered.restored.snapshot;
  if (ApplyRecord* record = host_.apply_record()) state_.use_record(*record);
  state_.start(std::move(recovered.store), std::move(recovered.fragments), snapshot.index, snapshot.term,
               snapshot.index + recovered.restored.entries.size());
  machine_memory_.sample();
  memory_.data_limit().note_applied(true);
  poison_.start(recovered.restored, recovered.diverged, now_);
  clock_.set_wall_offset(logged_clock_.recover(*state_.store(), recovered.restored.entries));
  level_.note(state_.applied_level());
  for (const raft::Entry& entry : recovered.restored.entries) note_logged(entry);
  snapshots_.start(snapshot.index, recovered.log_bytes, recovered.log_room);
  check_.audit().start(now_.monotonic_us);
  // The repair of a copy is never abandoned, because a copy may lack more than the unsynced writes.
  const bool lost_only_unsynced = recovered.repair == Repair::kUnsynced && !recovered.restored.is_copy;
  log_.restore(std::move(recovered.restored), lost_only_unsynced, now_);
}

void Group::start(const wal::Identity& identity) {
  log_.start(identity, random_.next(), now_);
}

// ---- Raft's input and output

void Group::feed(raft::Input input) {
  ensure(!feeding_, "Raft steps are not nested");
  feeding_ = true;
  handle_output(log_.step(std::move(input), now_));
  feeding_ = false;
}

void Group::handle_output(const raft::Output& output) {
  if (output.overruled) {
    check_.mark_diverged(
        "This node has committed writes that the leader's log lacks, because a majority lost unsynced writes "
        "(appendfsync is not 'always'), or because data directories were restored from copies");
  }
  if (!output.committed.empty()) pipeline_.committed(raft()->commit_index(), now_.monotonic_us);
  for (const raft::ReadState& read : output.reads) reads_.confirmed(read.id.value, read.index, read.by_lease);
  for (const raft::ConfirmedMark& confirmed : output.confirmed_marks) marks_.confirm(confirmed.mark, confirmed.index);
  if (output.leader_status || !output.lost_reads.empty()) raft_changes_.role = true;
  // Record the step-down time now. Raft may step down at a yield point in the middle of an event loop iteration, and
  // `follow` would record the time too late.
  if (output.leader_status && serving_leader_) stepped_down_us_ = now_.monotonic_us;
  if (output.leader_status && output.leader_status->leader.value != 0) ++statistics_.leader_changes;
  if (output.leader_status) peers_.set_leader_status(*output.leader_status);
  if (output.became_leader) raft_changes_.leads = true;
  if (output.configuration_changed) raft_changes_.configuration = true;
  snapshots_.raft_wants(output);
  if (output.snapshot_installed) installing_ = true;
}

void Group::feed_later() {
  while (!later_.empty() && raft() != nullptr) {
    std::vector<raft::Input> inputs = std::exchange(later_, {});
    for (raft::Input& input : inputs) feed(std::move(input));
  }
}

// A granted vote is preceded by this node's status, so that the winner knows the wall clocks of a majority.
void Group::send(const raft::Envelope& envelope) {
  const auto* vote = std::get_if<raft::RequestVoteReply>(&envelope.message);
  if (vote != nullptr && vote->granted && !vote->pre_vote) peers_.send_status_to(envelope.to.value, status());
  const auto* append = std::get_if<raft::AppendEntries>(&envelope.message);
  if (peers_.send(envelope) && append != nullptr) poison_.sent(envelope.to, *append);
}

// Handles entries that were read from disk for a follower that lacks them.
void Group::loaded(DiskDone done) {
  if (done.unreadable) {
    // This node has already applied the unreadable entry, so a snapshot makes the corrupt part of the log unnecessary.
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot read the Raft log to replicate it to node {}; taking a snapshot to send instead: {}",
                          done.load->node.value, *done.unreadable));
    snapshots_.want_soon();
  }
  if (done.loaded.empty()) {
    feed(raft::LogUnavailable{done.load->node});
  } else {
    feed(raft::LogLoaded{done.load->node, std::move(done.loaded)});
  }
}

std::uint8_t Group::feature_level() const {
  if (level_.reached() == commands::kNewestLevel) return commands::kNewestLevel;
  return level_.next(peers_.supported_level(), settings_.values().feature_level_max);
}

// A new leader continues from the newest clock and the highest level in its log.
void Group::note_logged(const PayloadHeader& header) {
  logged_clock_.note(header.clock_ms);
  level_.note(header.feature_level);
}

void Group::note_logged(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfiguration) return;
  if (const Result<Payload> payload = read_payload(entry.payload.view())) note_logged(payload->header);
}

// Runs active expiry. Every node independently frees a slice of the keys that have expired by the applied clock, and a
// slice of the deleted values. If keys are due but no pending entry would advance the applied clock, the leader
// proposes an empty entry.
void Group::expire() {
  const bool active = expires_actively();
  const std::uint64_t keys_before = statistics_.expired_keys;
  const std::uint64_t fields_before = statistics_.expired_fields;
  const std::uint64_t begin_ns = host_.measure_ns();
  const std::size_t freed = active ? state_.store()->expire_due(kExpireSlice) : 0;
  more_is_due_ = freed == kExpireSlice;
  if (freed != 0) {
    const std::uint64_t taken_ns = host_.measure_ns() - begin_ns;
    statistics_.expire_cycle_ns += taken_ns;
    timings_.note_spike("expire-cycle", taken_ns / 1000, now_.wall_ms);
  }
  statistics_.expired_keys_active += statistics_.expired_keys - keys_before;
  statistics_.expired_fields_active += statistics_.expired_fields - fields_before;
  if (expiry_is_quiet_ && !state_.replaying() && !more_is_due_) expiry_is_quiet_ = false;
  state_.store()->free_some(kFreeSlice);
  statistics_.lazyfreed_objects += state_.store()->take_freed_count();
  make_room();
  if (!leading() || !active || !pipeline_.empty()) return;
  const std::uint64_t next = state_.store()->next_deadline(true);
  if (next == 0 || now_.monotonic_us < last_expiry_entry_us_ + kExpiryEntryInterval_us) return;
  if (next > state_.store()->clock_ms() && next <= clock_.read_ms(now_)) {
    last_expiry_entry_us_ = now_.monotonic_us;
    pipeline_.want_entry(kNoSession);
  }
}

void Group::expire_lazily() {
  if (state_.store() != nullptr) state_.store()->expire_noted();
}

raft::SnapshotMetadata Group::present_state() const {
  return {state_.applied(), state_.applied_term(), raft()->configuration_at(state_.applied())};
}

void Group::disk_done(DiskDone done) {
  if (log_.note_disk_space(done, now_)) {
    if (log_.disk_full()) snapshots_.want_soon();
    if (raft() != nullptr) feed(raft::DiskRoom{log_.disk_full()});
  }
  if (done.load && done.load->node.value == 0) return log_.backlog_loaded(std::move(done));
  if (done.load) return loaded(std::move(done));
  if (done.no_space) {
    if (raft() != nullptr) feed(raft::DiskFull{});
    return;
  }
  ++statistics_.syncs.total;
  snapshots_.note_log(done);
  if (done.bootstrapped) return;
  if (done.repaired) {
    log_.report_repaired();
    feed(raft::VotingRestored{});
  }
  if (done.diverged) check_.divergence_recorded();
  if (done.ticket.value == 0) return;
  log_.synced(done.ticket, now_);
  feed(raft::Persisted{done.ticket});
}

void Group::bulk_done(BulkDone done) {
  using Kind = BulkRequest::Kind;
  if (done.kind == Kind::kDump || done.kind == Kind::kDumpFile) return clients_.dumped(done);
  snapshots_.bulk_done(std::move(done));
  if (snapshots_.has_installed()) installing_ = true;
  feed_later();
}

void Group::bulk_frame(std::uint64_t from, const SharedBytes& frame) {
  snapshots_.frame(from, frame);
  feed_later();
}

void Group::snapshot_over(const std::optional<Error>& error) {
  clients_.snapshot_over(error);
}

// ---- Leadership

bool Group::follow() {
  // The node that became the leader will log the initial settings and users instead.
  if (raft()->leader().value != 0) bootstrapping_ = false;
  const bool led = std::exchange(serving_leader_, false);
  if (led) stepped_down_us_ = now_.monotonic_us;
  return led;
}

// Returns the header for an entry that this leader proposes outside of a batch.
PayloadHeader Group::own_header() {
  PayloadHeader header;
  header.feature_level = feature_level();
  header.clock_ms = std::max(logged_clock_.newest_ms(), clock_.read_ms(now_));
  header.seed = next_seed();
  header.node = self_.node;
  note_logged(header);
  return header;
}

void Group::lead() {
  memory_.reset_budget();
  serving_leader_ = true;
  clock_.lead(logged_clock_.newest_ms(), now_, voters());
  SharedBytes payload = PayloadWriter().finish(own_header());
  const std::uint32_t crc = crc32c(payload.view());
  feed(raft::Propose{raft::EntryType::kTermStart, crc, std::move(payload)});
  seeding_ = false;
}

// The settings that determine state start with the values in the bootstrapping node's configuration file. From then on
// the log holds them (redis-semantics, "Cluster settings").
void Group::seed_if_bootstrapping() {
  if (!bootstrapping_ || !leading()) return;
  bootstrapping_ = false;
  seeding_ = true;
  if (*settings_.find("initial-slots") == "none") {
    log(commands::CommandId::kShardMap, {encode_map_change(map_change::StartWithoutSlots{})});
  }
  std::map<std::string, std::string> all;
  settings_.match("*", all);
  all["requirepass"] = local::hashed_requirepass(settings_.values().require_pass);
  std::vector<std::string_view> arguments{"0"};
  for (const auto& [name, text] : all) {
    const Directive& directive = *find_directive(name);
    if (!directive.is(Directive::kCluster) || (!directive.search_record.empty() && text == directive.text)) continue;
    arguments.push_back(directive.search_record.empty() ? std::string_view(name) : directive.search_record);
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
  memory_.term_began();
  // If there are no users, the bootstrapping node stopped before it logged them, so this leader does it. The check is
  // safe here because all earlier entries are applied before a term's first entry.
  const bool own_term = entry.term == raft()->term();
  if (own_term && leading() && !seeding_ && state_.store()->users().empty()) bootstrapping_ = true;
  clients_.term_began();
}

bool Group::raft_leads() const {
  return raft() != nullptr && raft()->role() == raft::Role::kLeader && !removed_;
}

bool Group::leading() const {
  return holds_term() && !halted();
}

// A node that is halted before a crashing command redirects clients only to a leader that has applied that command.
bool Group::leader_can_serve() const {
  return !halted() || poison_.has_passed(raft()->leader().value);
}

bool Group::leader_known() const {
  return raft() != nullptr && raft()->leader().value != 0 && !raft_leads() && !removed_ && !diverged() &&
         leader_can_serve();
}

std::size_t Group::voters() const {
  if (raft() == nullptr) return 1;
  return static_cast<std::size_t>(std::ranges::count_if(raft()->configuration().members(),
                                                        [](const raft::Member& member) { return member.voter; }));
}

std::optional<MemberAddress> Group::leader_address() const {
  if (raft() == nullptr || raft()->leader().value == 0 || !leader_can_serve()) return std::nullopt;
  const raft::Member* leader = raft()->configuration().find(raft()->leader());
  if (leader == nullptr) return std::nullopt;
  return parse_member_address(leader->address);
}

// ---- Commands that the leader logs on its own

void Group::audit() {
  const bool able = leading() && log_.takes_writes() && raft()->configuration().members().size() > 1;
  if (!able) {
    check_.audit().stand_down();
    return;
  }
  if (!may_close() || !snapshots_.can_copy_requests()) return;
  if (const auto command = check_.next_command(now_)) log(command->id, command->words);
}

// Once a second, the leader checks the offset between the wall clocks and the expiry clock, and logs a new offset if
// needed.
void Group::follow_wall_clocks() {
  // During replay the store may have an older offset than the one that was recovered from the log.
  if (!leading() || state_.replaying() || now_.monotonic_us < wall_clocks_checked_us_ + kCheckInterval_us) return;
  wall_clocks_checked_us_ = now_.monotonic_us;
  clock_.set_wall_offset(state_.store()->wall_offset_ms());
  const std::optional<std::int64_t> offset_ms = clock_.better_wall_offset(now_, voters());
  if (!offset_ms || log_.disk_full() || !may_close()) return;
  for (; !pipeline_.empty(); close_batch()) {
    if (!raft_has_room()) return;
  }
  host_.log(LogLevel::kWarning,
            fmt::format("The nodes' system clocks differ from the cluster's expiry clock by {} ms. Absolute times, as "
                        "in EXPIREAT, are now adjusted by this offset. Check the time synchronization",
                        *offset_ms));
  log(commands::CommandId::kSetSetting, {"0", std::string(store::Store::kWallOffset), std::to_string(*offset_ms)});
  close_batch();
}

void Group::update_ticket_key() {
  if (!leading() || !takes_writes()) return;
  // An entry of an earlier term may have a key, and the other shards get that of the home shard.
  if (!seeding_ && state_.applied_term() != raft()->term()) return;
  const store::ShardState& shard = state_.store()->shards();
  if (shard.phase == store::ShardState::Phase::kJoining || (shard.several && home_shard(shard) != shard.self)) return;
  if (std::optional<std::string> record = ticket_key_.take_update(raft()->term().value)) {
    log(commands::CommandId::kSetSetting, {"0", std::string(kTicketKey), *std::move(record)});
  }
}

void Group::update_defaults() {
  if (!leading() || state_.replaying() || log_.disk_full() ||
      now_.monotonic_us < defaults_checked_us_ + kCheckInterval_us)
    return;
  defaults_checked_us_ = now_.monotonic_us;
  const std::vector<std::string> words = updated_defaults(
      *state_.store(), feature_level(), [this](std::string_view name) { return settings_.given(name); });
  if (!words.empty()) log(commands::CommandId::kSetSetting, words);
  if (state_.store()->setting(kRestoredSettings) == "yes") {
    log(commands::CommandId::kSetSetting, restored_settings(*state_.store()));
  }
  // A level takes effect with its first entry, which an idle cluster would not log when feature-level-max is lifted.
  if (state_.applied_level() < feature_level() && pipeline_.empty() && settings_.given("feature-level-max")) {
    pipeline_.want_entry(kNoSession);
  }
}

// ---- The other members

// Adapts the overlap of ReadIndex rounds and of batches to the round-trip time between the nodes.
void Group::adapt_to_distance() {
  const Pacing pacing = pacing_for(quorum_round_trip_us(*raft(), peers_));
  reads_.set_overlap_interval(pacing.read_interval_us);
  pipeline_.set_overlap_interval(pacing.batch_interval_us);
  log_.set_round_trip(pacing.round_trip_us);
  feed(raft::OverlapReads{pacing.read_interval_us != 0});
}

void Group::peer_status(std::uint64_t node, const PeerStatus& status) {
  if (raft() == nullptr || raft()->configuration().is_voter(raft::NodeId{node})) {
    clock_.peer_wall(node, status.wall_ms, status.echo_us, now_);
  } else {
    clock_.forget_peer(node);
  }
  if (!holds_term()) clock_.heard(status.clock_ms, now_);
  if (raft() == nullptr) return;
  memory_.data_limit().survey(raft()->configuration(), peers_);
  log_.note_follower(node, status, now_);
  adapt_to_distance();
  if (const raft::NodeId peer{node}; raft()->is_drained(peer) != (status.drained != 0))
    feed(raft::Drained{peer, status.drained != 0});
}

bool Group::impaired() const {
  return stopping_ || removed_ || halted() || diverged() || log_.disk_full() || !raft()->may_vote();
}

bool Group::has_replayed_log() const {
  return raft() != nullptr && state_.applied() >= std::min(state_.log_end(), raft()->last_index()) && !lacks_keys();
}

bool Group::fit_to_lead() const {
  const bool replayed = state_.applied() >= std::min(state_.log_end(), raft()->commit_index());
  return replayed && !lacks_keys() && !impaired() && !drained();
}

PeerStatus Group::status() {
  const std::uint64_t clock_ms = holds_term() ? clock_.read_ms(now_) : clock_.known_ms(now_);
  const local::Histogram& commits = timings_.latency().stage(local::LatencyMonitor::Stage::kCommit);
  recent_commits_.update(commits, now_.monotonic_us);
  PeerStatus status{.wall_ms = now_.wall_ms,
                    .applied_index = state_.applied().value,
                    .clock_ms = clock_ms,
                    .unapplied_bytes = log_.committed().bytes(),
                    .sent_us = now_.monotonic_us,
                    .memory_bytes = machine_memory_.process().resident_bytes,
                    .disk_bytes = machine_memory_.process().disk_bytes,
                    .disk_free_bytes = machine_memory_.process().disk_free_bytes,
                    .commands = statistics_.commands.total,
                    .commits = commits.count(),
                    .commits_us = commits.sum(),
                    .tls_port = peers_.tls_port_of(self_.node),
                    .blank = raft()->may_vote() && raft()->last_index().value == 0 ? 1U : 0U,
                    .leader_priority = fit_to_lead() ? settings_.values().leader_priority : 0,
                    .version = pack_text(kRedraftVersion),
                    .commit = pack_text(kRedraftCommit),
                    .http_port = machine_memory_.process().public_http_port,
                    .snapshot_s = machine_memory_.process().snapshot_s,
                    .commit_p50_us = recent_commits_.p50(),
                    .commit_p99_us = recent_commits_.p99(),
                    .drained = drained() ? 1U : 0U,
                    .impaired = impaired() ? 1U : 0U,
                    .script_memory_bytes = machine_memory_.script_bytes(),
                    .data_bytes_max = machine_memory_.data_max() % MachineMemory::kUnlimited,
                    .capacity_bytes = machine_memory_.known() ? machine_memory_.capacity() : 0};
  complete_status_(status);
  return status;
}

void Group::audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) {
  if (raft_leads()) check_.audit().report(node, index, std::move(digest));
}

void Group::receive(raft::Envelope envelope) {
  // Every entry is noted, because the last one may be a configuration entry, which has no clock and no level.
  if (const auto* append = std::get_if<raft::AppendEntries>(&envelope.message)) {
    for (const raft::Entry& entry : append->entries) note_logged(entry);
    poison_.received(*append);
  }
  // A halted leader ignores ReadIndex requests: it may yet decide to skip a command that the follower's read would see.
  if (halted() && std::holds_alternative<raft::ReadIndexRequest>(envelope.message)) return;
  if (planted::is(planted::Bug::kRefusedAfterOverwrite)) refuse_overwritten(envelope);
  feed(raft::Receive{std::move(envelope)});
}

// Planted bug: reports batches that another leader's entries overwrite as not executed, although they may still commit.
void Group::refuse_overwritten(const raft::Envelope& envelope) {
  const auto* append = std::get_if<raft::AppendEntries>(&envelope.message);
  if (append == nullptr || append->entries.empty() || raft_leads()) return;
  const raft::Entry& first = append->entries.front();
  while (!pipeline_.in_flight().empty() && pipeline_.in_flight().back().index >= first.index &&
         pipeline_.in_flight().back().term < first.term && pipeline_.in_flight().size() == 1) {
    lose_batch(pipeline_.take_oldest(), Outcome::kNotExecuted);
  }
}

// ---- Time and scheduling

void Group::advance() {
  if (raft() == nullptr || removed_) return;
  for (std::uint64_t due = log_.take_ticks(now_); due > 0; --due) feed(raft::Tick{now_.monotonic_us});
  if (log_.take_spread(now_)) feed(raft::Spread{});
}

void Group::sleep(std::uint64_t microseconds) {
  const std::uint64_t until_us = now_.monotonic_us + microseconds;
  const bool applying = std::exchange(applying_, true);  // already true if the sleep is inside EXEC
  while (now_.monotonic_us < until_us) host_.pump();
  applying_ = applying;
}

void Group::take_snapshots(bool hurry) {
  if (raft() == nullptr) return;
  const bool holds_memory =
      snapshots_.taking() && machine_memory_.known() && (snapshot_iteration_lags() || exceeds_data_limit());
  hurry = hurry || holds_memory || snapshots_.holds_writes(unapplied_bytes()) || log_.disk_full();
  snapshots_.turn(now_, {.served = statistics_.commands.total, .hurry = hurry});
}

void Group::serve_archive() {
  ArchiveFeed* const feed = host_.archive();
  if (feed == nullptr || raft() == nullptr || !archive_link_.due(now_)) return;
  if (state_.store() != nullptr) feed->set_shard(state_.store()->shards().self);
  const raft::LogIndex commit_index = raft()->commit_index();
  archive_link_.exchange(*feed, now_,
                         {.committed = {commit_index, raft()->term_of(commit_index).value_or(raft::Term{})},
                          .applied = {state_.applied(), state_.applied_term()},
                          .clock_ms = holds_term() ? clock_.read_ms(now_) : clock_.known_ms(now_),
                          .has_leader = !removed_ && (leading() || leader_known())});
}

std::uint64_t Group::next_step_us() const {
  std::uint64_t at_us = ~std::uint64_t{0};
  if (raft() != nullptr) at_us = log_.next_step_us();
  if (reads_.begin_at_us() != 0) at_us = std::min(at_us, reads_.begin_at_us());
  if (may_close() && !pipeline_.empty() && raft_has_room()) at_us = std::min(at_us, pipeline_.close_at_us());
  const bool busy = more_is_due_ || snapshots_.busy() || (state_.store() != nullptr && state_.store()->garbage() != 0);
  return busy ? std::min(at_us, now_.monotonic_us + 1000) : at_us;
}

bool Group::settled() const {
  return pipeline_.in_flight().empty() && pipeline_.empty() && log_.committed().empty();
}

// Returns true if this event loop iteration ran out of time with work remaining.
bool Group::work_is_left() {
  if (!reads_.ready(state_.applied()).empty()) return true;
  const bool applies = installing_ || may_apply();
  return applies || batches_are_refused();
}

}  // namespace redraft::replica
