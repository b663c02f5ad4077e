#include "tests/sim/node.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "raft/raft.h"
#include "server/replica/group/poison/poison_reads.h"
#include "server/replica/peers/peer_frames.h"
#include "server/replica/peers/peer_status.h"

namespace redraft::sim {
namespace {

constexpr std::uint64_t kTurnCost_us = 8;
constexpr std::uint64_t kItemCost_us = 2;
constexpr std::uint64_t kLongWork_us = 8000;
constexpr std::size_t kLogLinesKept = 40;

// Thrown through the replica, which is destroyed without another call.
struct Crash {
  replica::ApplyRecord record;  // as the process left it, because unwinding the stack changes it
};

// A status whose sender knows the logical clock.
bool tells_clock(std::string_view frame) {
  if (frame.empty() || frame.front() != replica::kStatus) return false;
  const auto status = replica::read_status(frame.substr(1));
  return status && status->clock_ms != 0;
}

}  // namespace

std::optional<Bug> bug_by_name(std::string_view name) {
  for (const Bug bug : {Bug::kNone, Bug::kAckBeforeSync, Bug::kFollowerAckBeforeSync, Bug::kVoteBeforeSync,
                        Bug::kNoDirectorySync, Bug::kNoDataSync, Bug::kFramesBeforeTime}) {
    if (name_of(bug) == name) return bug;
  }
  return std::nullopt;
}

std::string_view name_of(Bug bug) {
  switch (bug) {
    case Bug::kAckBeforeSync:
      return "ack-before-sync";
    case Bug::kFollowerAckBeforeSync:
      return "follower-ack-before-sync";
    case Bug::kVoteBeforeSync:
      return "vote-before-sync";
    case Bug::kNoDirectorySync:
      return "no-directory-sync";
    case Bug::kFramesBeforeTime:
      return "frames-before-time";
    case Bug::kNoDataSync:
      return "no-data-sync";
    case Bug::kNone:
      break;
  }
  return "none";
}

Node::Node(std::uint64_t id, std::uint64_t seed, Bug bug, replica::Settings settings, Schedule& schedule,
           Network& network, Trace& trace, Watcher& watcher)
    : id_(id),
      random_(seed),
      bug_(bug),
      settings_(std::move(settings)),
      schedule_(schedule),
      network_(network),
      trace_(trace),
      watcher_(watcher) {
  monotonic_base_us_ = random_.between(1'000'000, 100'000'000);
}

Node::~Node() {
  // As at a kill -9: no destructor may touch the disk any more.
  files_.kill();
}

bool Node::leads() const {
  return replica_ != nullptr && replica_->raft() != nullptr && replica_->raft()->is_leader();
}

std::uint64_t Node::member() const {
  return replica_ == nullptr || replica_->raft() == nullptr ? 0 : replica_->raft()->id().value;
}

// ---- Clocks

replica::Time Node::read_clocks() const {
  const std::uint64_t elapsed = schedule_.now_us() + spent_us_ - machine_started_us_;
  const auto drift = static_cast<std::int64_t>(elapsed) * drift_ppm / 1'000'000;
  replica::Time time;
  time.monotonic_us = monotonic_base_us_ + elapsed + static_cast<std::uint64_t>(drift);
  time.wall_ms = static_cast<std::uint64_t>(static_cast<std::int64_t>(kWallAtStart_ms + schedule_.now_us() / 1000) +
                                            wall_offset_ms_);
  return time;
}

std::uint64_t Node::to_schedule_us(std::uint64_t monotonic_us) const {
  const std::uint64_t elapsed = monotonic_us - std::min(monotonic_us, monotonic_base_us_);
  const auto drift = static_cast<std::int64_t>(elapsed) * drift_ppm / 1'000'000;
  // One more than exact, so that the clock certainly shows the time that was asked for.
  return machine_started_us_ + static_cast<std::uint64_t>(static_cast<std::int64_t>(elapsed) - drift) + 1;
}

// ---- Life

Node::Action Node::while_alive(Action action) {
  return [this, life = life_, action = std::move(action)] {
    if (life == life_ && replica_ != nullptr) action();
  };
}

void Node::start() {
  ensure(replica_ == nullptr, "a node has one process");
  ++life_;
  trace_.note(schedule_.now_us(), "start", id_, life_);
  if (bug_ == Bug::kNoDirectorySync) files_.set_lying_syncs(testing::Operation::kSyncDirectory, true);
  if (bug_ == Bug::kNoDataSync) files_.set_lying_syncs(testing::Operation::kSyncData, true);
  const bool joins = !settings_.values().join.empty();
  const replica::Storage::Options options{.node = settings_.values().node_id,
                                          .joins = joins,
                                          .segment_size = settings_.values().log_segment_size,
                                          .seed = random_.next(),
                                          .databases = settings_.values().databases,
                                          .has_peers = joins || settings_.values().initial_cluster.size() > 1,
                                          .archive = archive_volume ? &archive_volume->new_feed() : nullptr,
                                          .lease_us = settings_.values().lease_us(),
                                          .replay_memory_max = settings_.values().log_segment_size / 16};
  Result<std::unique_ptr<replica::Storage>> storage = replica::Storage::open(files_, "/node", options);
  if (!storage) {
    watcher_.cannot_start(*this, storage.error());
    return;
  }
  storage_ = std::move(*storage);
  apply_record_.begin_process(storage_->identity().incarnation, storage_->identity().boot);
  snapshot_files_ = std::make_unique<replica::SnapshotFiles>(files_, storage_->snapshot_directory());
  paused_ = stops_in_turn_ = in_turn_ = turn_planned_ = disk_busy_ = bulk_busy_ = false;
  upkeep_done_ = true;
  knows_clock = false;
  busy_until_us_ = schedule_.now_us();
  armed_us_ = 0;
  stopping_.reset();
  boot_ = told_member_ = 0;
  replica_ = std::make_unique<replica::Replica>(settings_, *this, random_.next(), read_clocks());
  network_.process_up(id_, *this);
  load_after(random_.between(200, 20'000));
  if (archive_volume) {
    archive_volume->start(files_, storage_->snapshot_directory(),
                          [this](const std::string& line) { log(replica::LogLevel::kWarning, line); });
    step_archive();
  }
  wake();
}

void Node::load_after(std::uint64_t delay_us) {
  schedule_.after(delay_us, while_alive([this] {
                    inbox_.push_back([this] { load(); });
                    wake();
                  }));
}

// As in the server, never in a breath: the replica is in the middle of a request, and a start that fails ends it.
void Node::load() {
  if (pumping_) return load_after(1);
  auto recovered = storage_->recover([](std::uint64_t, std::uint64_t) {});
  if (!recovered) {
    const Error error = recovered.error();
    watcher_.cannot_start(*this, error);
    return;
  }
  watcher_.started(*this, **recovered);
  boot_ = (*recovered)->identity.boot;
  log_bytes_ = (*recovered)->log_bytes;
  replica_->start(std::move(*recovered));
}

void Node::kill() {
  if (up()) end_process(false);
}

void Node::cut_power() {
  const bool was_up = up();
  if (was_up) {
    end_process(true);
  } else {
    network_.process_gone(id_, true);
    files_.crash(random_.next());
  }
  apply_record_ = {};
  machine_started_us_ = schedule_.now_us();
  monotonic_base_us_ = random_.between(1'000'000, 100'000'000);
}

void Node::wipe() {
  ensure(!up(), "a directory is emptied when nobody uses it");
  for (const std::string& path : files_.paths()) files_.remove_silently(path);
}

// What the disk threads had begun is done in part: up to a random operation, as the moment falls.
void Node::finish_half_done_work() {
  if (disk_busy_ && !disk_executing_.empty() && random_.chance(3, 4)) {
    files_.stop_at_change(random_.between(1, 6));
    static_cast<void>(storage_->execute(std::exchange(disk_executing_, {})));
  } else if (bulk_busy_ && !bulk_queue_.empty() && random_.chance(3, 4)) {
    files_.stop_at_change(random_.between(1, 6));
    static_cast<void>(snapshot_files_->execute(std::move(bulk_queue_.front())));
  }
}

void Node::end_process(bool power) {
  trace_.note(schedule_.now_us(), power ? "power cut" : "killed", id_, life_);
  watcher_.lost_process(*this);
  if (archive_volume) archive_volume->end_process(monotonic_us(), power);
  finish_half_done_work();
  if (power) {
    files_.crash(random_.next());
  } else {
    files_.kill();
    files_.clear_faults();
  }
  network_.process_gone(id_, power);
  std::map<std::uint64_t, Connection> connections = std::exchange(connections_, {});
  links_.clear();
  if (relays != nullptr) relays->clear();
  for (auto& [number, connection] : connections) {
    if (connection.stream != nullptr) continue;
    schedule_.after(random_.between(client_delay_low_us, power ? 500'000 : client_delay_high_us),
                    [end = connection.end, token = connection.token] { end->on_closed(token); });
  }
  by_session_.clear();
  to_flush_.clear();
  threads_woken_.clear();
  gone_.clear();
  inbox_.clear();
  turn_actions_.clear();
  disk_queue_.clear();
  disk_executing_.clear();
  reported_early_.clear();
  bulk_queue_.clear();
  replica_.reset();
  snapshot_files_.reset();
  storage_.reset();
}

void Node::pause(bool in_turn) {
  if (!std::exchange(paused_, true)) paused_since_us_ = schedule_.now_us();
  stops_in_turn_ = in_turn;
}

void Node::resume() {
  if (paused_) cpu_.late_timers += schedule_.now_us() - paused_since_us_;
  paused_ = stops_in_turn_ = false;
  if (!up()) return;
  for (std::uint64_t thread = 0; thread < io_threads; ++thread) wake_thread(thread);
  if (in_turn_) {
    finish_turn();
  } else {
    wake();
  }
}

void Node::stop(int exit_status) {
  if (!stopping_) stopping_ = exit_status;
}

// ---- Turns

void Node::wake() {
  if (turn_planned_ || (paused_ && !stops_in_turn_) || in_turn_) return;
  turn_planned_ = true;
  schedule_.at(busy_until_us_, [this, life = life_] {
    if (life != life_ || replica_ == nullptr) return;
    turn_planned_ = false;
    if (paused_ && !std::exchange(stops_in_turn_, false)) return;
    if (open_turn() && !paused_) finish_turn();
  });
}

// False when the process ended.
bool Node::open_turn() {
  in_turn_ = true;
  ++turns;
  const std::uint64_t life = life_;
  turn_items_ = inbox_.size() + connections_.size() / 4;
  applied_before_ = replica_->raft() == nullptr ? 0 : replica_->raft()->applied_index().value;
  serve_peers_and_disk();
  if (replica_ == nullptr || life != life_) return false;  // it could not start
  replica_->advance(read_clocks());
  return true;
}

// In the same moment, or after the process stood still in between.
void Node::finish_turn() {
  const std::uint64_t life = life_;
  for (replica::Session* session : std::exchange(gone_, {})) replica_->client_closed(*session);
  for (Action& action : std::exchange(turn_actions_, {})) action();
  try {
    serve_clients();
    replica_->end_turn();
  } catch (const Crash& crash) {
    end_process(false);
    apply_record_ = crash.record;
    return watcher_.ended(*this, "poisoned");
  }
  flush_clients();
  busy_until_us_ = schedule_.now_us() + kTurnCost_us + turn_items_ * kItemCost_us +
                   cost_of_commands_us(applied_before_) + std::exchange(spent_us_, 0);
  cpu_.running_us += busy_until_us_ - schedule_.now_us();
  cpu_.process_us += busy_until_us_ - schedule_.now_us();
  cpu_.waiting_us += cpu_wait_us;
  busy_until_us_ += cpu_wait_us;
  in_turn_ = false;
  watcher_.turn_over(*this);
  if (replica_ == nullptr || life != life_) return;
  if (stopping_) {
    for (std::uint64_t thread = 0; thread < io_threads; ++thread) run_thread(thread);
    apply_record_.end_process();
    end_process(false);
    watcher_.ended(*this, "stopped");
    return;
  }
  if (!inbox_.empty() || !gone_.empty() || !to_flush_.empty() || !turn_actions_.empty() || links_.has_work()) wake();
  arm_timer();
}

// What commands did in this turn took time: the next one begins later.
std::uint64_t Node::cost_of_commands_us(std::uint64_t applied_before) {
  const std::uint64_t reads = std::exchange(reads_ran_, 0);
  if (limits.command_cost_us == 0 || replica_->raft() == nullptr) return 0;
  const std::uint64_t applied = replica_->raft()->applied_index().value;
  // A snapshot that was installed is no work of the loop.
  const std::uint64_t entries = applied - std::min(applied, applied_before);
  return std::min<std::uint64_t>(reads + entries, 50) * random_.below(limits.command_cost_us + 1);
}

void Node::arm_timer() {
  const std::uint64_t at = std::max(to_schedule_us(wake_us_), busy_until_us_);
  if (at == armed_us_) return;
  armed_us_ = at;
  const std::uint64_t epoch = ++timer_epoch_;
  schedule_.at(at, [this, epoch, life = life_] {
    if (epoch != timer_epoch_ || life != life_ || replica_ == nullptr) return;
    armed_us_ = 0;
    wake();
  });
}

void Node::serve_peers_and_disk() {
  if (bug_ != Bug::kFramesBeforeTime) replica_->observe(read_clocks());
  // What is delivered may pump, which delivers the rest in its own turn.
  while (!inbox_.empty()) {
    Action action = std::move(inbox_.front());
    inbox_.pop_front();
    action();
    if (replica_ == nullptr) return;
  }
}

void Node::crash(replica::CrashKind kind) {
  const bool in_read = apply_record_.reads().running.read.command != commands::CommandId::kNone;
  if (!in_read && !watcher_.dies_of_poison(*this)) return;
  // The frame for the peers is always lost here, which is the worst case.
  if (kind != replica::CrashKind::kKill) replica::RunningRead::blame();
  throw Crash{apply_record_};
}

void Node::pump() {
  // Long work pumps, and now and then it is so long that the rest has to wait for another turn.
  if (in_turn_ && random_.chance(1, 32)) spent_us_ += random_.below(kLongWork_us);
  if (pumping_ || !in_turn_ || !random_.chance(1, 8)) return;
  pumping_ = true;
  serve_peers_and_disk();
  replica_->advance(read_clocks());
  pumping_ = false;
}

void Node::at_turn(Action action) {
  turn_actions_.push_back(std::move(action));
  if (up()) wake();
}

// ---- Peers

void Node::set_peers(std::span<const replica::PeerAddress> peers) {
  network_.set_peers(id_, peers);
}

bool Node::send(replica::LinkId link, replica::Frame frame) {
  watcher_.frame_sent(*this, frame);
  return network_.send(id_, link, std::move(frame));
}

void Node::on_link_up(replica::LinkId link, std::uint64_t dialled_node, replica::Lane lane) {
  inbox_.push_back([this, link, dialled_node, lane] { replica_->link_up(link, dialled_node, lane); });
  wake();
}

void Node::on_frame(replica::LinkId link, SharedBytes frame) {
  inbox_.push_back([this, link, frame = std::move(frame)] {
    knows_clock = knows_clock || tells_clock(frame.view());
    replica_->link_input(link, frame);
  });
  wake();
}

void Node::on_link_down(replica::LinkId link) {
  inbox_.push_back([this, link] { replica_->link_down(link, false); });
  wake();
}

void Node::on_dial_failed(std::uint64_t node, replica::Lane lane, bool refused) {
  inbox_.push_back([this, node, lane, refused] { replica_->dial_failed(node, lane, refused); });
  wake();
}

// ---- The rest of Host

void Node::read_ran(const replica::Session& session, std::uint64_t number, const replica::ReadPlace& place) {
  ++reads_ran_;
  const auto found = by_session_.find(&session);
  if (found != by_session_.end()) watcher_.read_ran(*this, found->second, number, place);
}

replica::CpuCounters Node::read_cpu_counters() {
  const std::uint64_t elapsed_us = schedule_.now_us() - std::exchange(cpu_.timers, schedule_.now_us());
  if (uses_all_cpu) cpu_.process_us += elapsed_us * cpu_percent / 100;
  return cpu_;
}

std::optional<std::uint64_t> Node::take_cpu_trial() {
  if (!trial_ends_us_ || schedule_.now_us() < *trial_ends_us_) return std::nullopt;
  trial_ends_us_.reset();
  return cpu_percent;
}

void Node::random_bytes(std::span<char> into) {
  for (char& byte : into) byte = static_cast<char>(random_.below(256));
}

void Node::log(replica::LogLevel level, const std::string& line) {
  trace_.note(schedule_.now_us(), "log", id_, static_cast<std::uint64_t>(level), line);
  if (log_lines.size() == kLogLinesKept) log_lines.erase(log_lines.begin());
  log_lines.push_back(line);
}

Status Node::write_config_file(const std::string& path, const std::string& text) {
  files_.set_content(path, text);
  return Done{};
}

std::optional<std::string> Node::read_config_file(const std::string& path) {
  if (!files_.exists(path)) return std::nullopt;
  return files_.content(path);
}

}  // namespace redraft::sim
