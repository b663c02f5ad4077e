#include "server/net/server.h"

#include <sched.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "raft/handshake.h"
#include "raft/raft.h"
#include "raft/wire.h"
#include "server/net/clock.h"
#include "server/net/config_file.h"
#include "server/net/crash_report.h"
#include "server/net/disk_threads.h"
#include "server/net/entropy.h"
#include "server/net/exit_status.h"
#include "server/net/log.h"
#include "server/net/process.h"
#include "server/net/process_view.h"
#include "server/net/say.h"
#include "server/net/tls/directives.h"
#include "server/replica/restart_status.h"
#include "server/replica/state/own_users.h"
#include "server/store/store.h"

namespace redraft::net {
namespace {

// The largest message with all its headers; a peer that announces more is no peer (architecture, section 1).
constexpr std::size_t kFrameMax = raft::kPayloadSizeMax + raft::kHeaderSizeMax + 4096;
// Long work calls `pump` as often as it likes; peers need it about every millisecond.
constexpr std::uint64_t kPumpInterval_us = 500;
// What the loop's thread may write itself: more would hold up frames for longer than a hand-over costs. A leader's
// clients wait too.
constexpr std::size_t kOwnSyncBytesMax = 64 * 1024;
constexpr std::size_t kLeadersSyncBytesMax = 12 * 1024;
constexpr std::chrono::microseconds kLeadersSyncMax{500};
// No client is read between them, and on a fast disk each may bring the next.
constexpr std::uint32_t kOwnSyncsInARowMax = 2;
constexpr std::uint64_t kSecond_us = 1'000'000;
constexpr std::uint64_t kStopBound_us = 1'000'000;

std::uint64_t number(const replica::Settings& settings, std::string_view directive) {
  return std::stoull(*settings.find(directive));
}

}  // namespace

Server::Server(replica::Settings& settings, FileSystem& files, replica::Storage& storage)
    : settings_(settings),
      files_(files),
      storage_(storage),
      peers_(peer_loop_.get(), FrameReader::Bounds{kFrameMax, raft::kHandshakeSizeMax + 1},
             [](std::span<char> into) { net::random_bytes(into); }),
      keepalive_(peers_, {.interval_us = number(settings, "heartbeat-interval") * 1000,
                          .limit_us = number(settings, "busy-keepalive-limit") * 1000,
                          .report_us = number(settings, "election-timeout") * 1000}),
      results_bell_(main_loop_.get(), [this] { in_turn_ ? deliver() : open_turn(false); }),
      log_work_(storage),
      snapshot_files_(files, storage.snapshot_directory()),
      log_thread_("log", &results_bell_,
                  [this](std::vector<replica::DiskRequest>&& requests, Log::Results& results) {
                    return log_work_.run(std::move(requests),
                                         [&](std::vector<replica::DiskDone>&& done) { results.post(std::move(done)); });
                  }),
      bulk_thread_("snapshot", &results_bell_,
                   [this](std::vector<replica::BulkRequest>&& requests, Bulk::Results& results) {
                     for (replica::BulkRequest& request : requests) {
                       std::vector<replica::BulkDone> done;
                       done.push_back(snapshot_files_.execute(std::move(request)));
                       results.post(std::move(done));
                     }
                     return Bulk::Again{};
                   }),
      relay_([this] { return turn(); }),
      clients_(*this, settings.values()),
      certificates_(settings),
      handshakes_(settings, certificates_, clients_),
      calls_(
          main_loop_.get(), [this] { return tls::peers_by_tls(settings_) ? certificates_.get() : nullptr; },
          [this](replica::ServerCallDone done) {
            begin_turn();
            replica_->call_done(std::move(done));
          }),
      disk_use_(settings.values().dir),
      timer_(main_loop_.get(), [this] { begin_turn(); }),
      now_(read_clocks()),
      next_second_us_(now_.monotonic_us + kSecond_us) {
  peer_poll_ = make_handle<uv_poll_t>(
      this, [this](uv_poll_t* poll) { return uv_poll_init(main_loop_.get(), poll, uv_backend_fd(peer_loop_.get())); });
  uv_poll_start(peer_poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) noexcept {
    if (auto* self = static_cast<Server*>(poll->data)) self->peers_ready();
  });
  turn_end_ =
      make_handle<uv_check_t>(this, [this](uv_check_t* check) { return uv_check_init(main_loop_.get(), check); });
  uv_check_start(turn_end_.get(), [](uv_check_t* check) noexcept {
    if (auto* self = static_cast<Server*>(check->data)) self->end_turn();
  });
  again_ = make_handle<uv_idle_t>(this, [this](uv_idle_t* idle) { return uv_idle_init(main_loop_.get(), idle); });
  peers_.encrypt(
      {.context = [this] { return certificates_.get(); }, .required = [this] { return tls::peers_by_tls(settings_); }});
  const std::uint64_t io_threads = number(settings, "io-threads");
  clients_.start_threads(main_loop_.get(), io_threads - 1, io_threads * number(settings, "events-per-io-thread"));
  signals_ = watch_stop_signals(main_loop_, this, [](uv_signal_t* handle, int signal_number) noexcept {
    if (auto* self = static_cast<Server*>(handle->data)) self->signalled(signal_number);
  });
  replica_ = std::make_unique<replica::Replica>(settings_, *this, random_seed(), now_);
}

Server::~Server() = default;

// ---- Life

int Server::run() {
  loader_.emplace("load", &results_bell_, [this](std::vector<Load>&&, Loader::Results& results) {
    Result<Loaded> loaded = storage_.recover([&results](std::uint64_t bytes_read, std::uint64_t bytes_total) {
      std::vector<LoadResult> progress;
      progress.emplace_back(Progress{bytes_read, bytes_total});
      results.post(std::move(progress));
    });
    if (!loaded.ok()) die_of_storage(loaded.error(), status_of_start(loaded.error()));
    std::vector<LoadResult> done;
    done.emplace_back(std::move(loaded).value());
    results.post(std::move(done));
    return Loader::Again{};
  });
  std::vector<Load> load(1);
  loader_->post(load);
  begin_turn();
  end_turn();
  relay_.run();
  keepalive_.stop();
  clients_.close_all();
  handshakes_.close_all();
  if (const raft::Raft* const raft = replica_->raft(); raft != nullptr && archive() != nullptr) {
    archive()->set_committed({raft->commit_index(), raft->term_of(raft->commit_index()).value_or(raft::Term{})});
  }
  return stopping_.value_or(static_cast<int>(ExitStatus::kClean));
}

void Server::abandon_data() {
  // LeakSanitizer does not follow the store's unaligned pointers, so sanitized builds free the keys.
#ifndef REDRAFT_SANITIZED
  [[maybe_unused]] static const store::Store* volatile abandoned = nullptr;  // so that a search for leaks finds none
  abandoned = replica_->take_store().release();
#endif
}

void Server::signalled(int signal_number) {
  begin_turn();
  // A stop may have been called off since (SHUTDOWN ABORT).
  if (terminating_ && (stopping_ || replica_->phase() == replica::Phase::kStopping)) {
    // As in Redis: who asks twice does not want to wait.
    say::warning("You insist... exiting now.");
    if (archive() != nullptr) archive()->skip_last_pass();
    stop(static_cast<int>(ExitStatus::kClean));
    stop_deadline_us_ = now_.monotonic_us;
    return;
  }
  terminating_ = true;
  // A node that is told to end does not start itself again.
  if (stopping_ == static_cast<int>(ExitStatus::kRebuild) || replica::is_recovery_status(stopping_.value_or(0))) {
    stopping_ = static_cast<int>(ExitStatus::kClean);
  }
  say::warning("Received {} scheduling shutdown...", signal_number == SIGINT ? "SIGINT" : "SIGTERM");
  replica_->terminate(static_cast<int>(ExitStatus::kClean));
  const std::string& flags = *settings_.find(signal_number == SIGINT ? "shutdown-on-sigint" : "shutdown-on-sigterm");
  if (flags.contains("save") && !flags.contains("nosave") && replica_->save_before_exit()) return;
  if (!flags.contains("now") || flags.contains("failover")) return;
  if (archive() != nullptr) archive()->skip_last_pass();
  stop(static_cast<int>(ExitStatus::kClean));
}

void Server::stop(int exit_status) {
  if (stopping_) return;
  stopping_ = exit_status;
  stop_deadline_us_ = now_.monotonic_us + kStopBound_us;
  if (exit_status == static_cast<int>(ExitStatus::kClean)) tell_service_manager("STOPPING=1\n");
}

// ---- Turns

void Server::begin_turn() noexcept {
  if (!in_turn_) open_turn(false);
}

void Server::peers_ready() {
  if (!in_turn_) {
    open_turn(true);
  } else if (polled_us_ < now_.monotonic_us) {  // else this turn has begun with it
    poll_peers();
  }
}

void Server::open_turn(bool peers_ready) {
  in_turn_ = true;
  now_ = read_clocks();
  if (peers_ready || now_.monotonic_us >= next_deadline_us()) {
    poll_peers();
  } else {
    deliver();
  }
  replica_->advance(now_);
  clients_.report();
}

// Peer frames and disk completions first: a timer is believed only after them (pitfall A11).
void Server::poll_peers() {
  polled_us_ = now_.monotonic_us;
  peers_.advance(now_.monotonic_us);
  peers_.run();
  deliver();
}

void Server::deliver() {
  if (log_thread_.ready()) {
    for (replica::DiskDone& done : log_thread_.take()) {
      if (!done.no_space && !done.unsolicited) --disk_outstanding_;
      disk_done_.push_back(std::move(done));
    }
  }
  if (own_sync_ == OwnSync::kUnderWay) {
    const std::lock_guard lock(late_mutex_);
    if (!late_.empty()) own_sync_done(std::exchange(late_, {}));
  }
  if (bulk_thread_.ready()) std::ranges::move(bulk_thread_.take(), std::back_inserter(bulk_done_));
  // Read after the sockets were: this process may have been stopped since the turn began.
  now_ = read_clocks();
  replica_->observe(now_);
  // What is delivered may pump, which delivers the rest in its own turn: everything is taken off before it is handed
  // on.
  while (peers_.has_events()) deliver(peers_.take_event());
  while (!disk_done_.empty()) {
    replica::DiskDone done = std::move(disk_done_.front());
    disk_done_.pop_front();
    replica_->disk_done(std::move(done));
  }
  while (!bulk_done_.empty()) {
    replica::BulkDone done = std::move(bulk_done_.front());
    bulk_done_.pop_front();
    replica_->bulk_done(std::move(done));
  }
  // Not in a breath: the start replaces the users that a request is being judged by.
  if (stopping_ || pumping_ || !loader_ || !loader_->ready()) return;
  for (LoadResult& result : loader_->take()) {
    if (const auto* progress = std::get_if<Progress>(&result)) {
      replica_->loading_progress(progress->bytes_read, progress->bytes_total);
      continue;
    }
    Loaded loaded = std::move(std::get<Loaded>(result));
    replica_->start(std::move(loaded));
    loader_.reset();
    say::notice("Ready to accept connections");
    tell_service_manager("STATUS=Ready to accept connections\nREADY=1\n");
    return;
  }
}

void Server::deliver(PeerEvent event) {
  if (auto* input = std::get_if<LinkInput>(&event)) {
    replica_->link_input(input->link, std::move(input->frame));
  } else if (const auto* up = std::get_if<LinkUp>(&event)) {
    if (up->dialled_node != 0) ports_.share_settings();  // they include the addresses of peers
    replica_->link_up(up->link, up->dialled_node, up->lane);
  } else if (const auto* down = std::get_if<LinkDown>(&event)) {
    replica_->link_down(down->link, down->garbled);
  } else if (const auto* failed = std::get_if<DialFailed>(&event)) {
    replica_->dial_failed(failed->node, failed->lane, failed->refused);
  }
}

void Server::send_out() {
  peers_.flush();
  keepalive_.note_progress();
  if (!disk_requests_.empty() && own_sync_ == OwnSync::kNone) {
    if (syncs_itself()) {
      own_sync_ = OwnSync::kWanted;
    } else {
      post_disk_requests();
    }
  }
  if (!bulk_requests_.empty()) bulk_thread_.post(bulk_requests_);
}

void Server::post_disk_requests() {
  disk_outstanding_ += disk_requests_.size();
  log_thread_.post(disk_requests_);
}

// ---- The loop's own syncs

LoopRelay::Turn Server::turn() {
  keepalive_.watch_this_thread();
  if (own_sync_ == OwnSync::kWanted) return sync_itself();
  own_syncs_in_a_row_ = 0;
  if (put_off_) {  // the sync is another thread's
    begin_turn();
    end_turn();
  } else if (polls()) {
    sched_yield();  // whom we wait for may need this processor
    uv_run(main_loop_.get(), UV_RUN_NOWAIT);
  } else {
    uv_run(main_loop_.get(), UV_RUN_ONCE);
  }
  return finished_ ? LoopRelay::Turn::kDone : LoopRelay::Turn::kGoOn;
}

bool Server::polls() const {
  const std::uint32_t busy_poll_us = settings_.values().busy_poll_us;
  return busy_poll_us != 0 && monotonic_us() < now_.monotonic_us + busy_poll_us;
}

// A leader has clients to read while its disk works, unless that takes no longer than the way to the log's thread and
// back. Candidates have nothing to gain, and a stopping node neither.
bool Server::syncs_itself() const {
  if (pumping_ || stopping_ || disk_outstanding_ > 0 || own_syncs_in_a_row_ >= kOwnSyncsInARowMax) return false;
  const raft::Raft* raft = replica_->raft();
  if (raft == nullptr) return false;
  const bool leads = raft->role() == raft::Role::kLeader;
  if (leads ? log_work_.usual_time() > kLeadersSyncMax : raft->role() != raft::Role::kFollower) return false;
  std::size_t bytes = 0;
  for (const replica::DiskRequest& request : disk_requests_) {
    if (request.bootstrap || request.load || request.release_below) return false;
    for (const raft::Entry& entry : request.raft.entries) bytes += entry.payload.size();
  }
  return bytes <= (leads ? kLeadersSyncBytesMax : kOwnSyncBytesMax);
}

LoopRelay::Turn Server::sync_itself() {
  std::unique_lock exclusive = log_work_.try_enter();
  if (!exclusive.owns_lock()) {  // the log's thread is at its upkeep
    own_sync_ = OwnSync::kNone;
    post_disk_requests();
    return LoopRelay::Turn::kGoOn;
  }
  own_sync_ = OwnSync::kUnderWay;
  ++own_syncs_in_a_row_;
  own_requests_ = disk_requests_.size();
  std::vector<replica::DiskRequest> requests = std::exchange(disk_requests_, {});
  std::vector<replica::DiskDone> done;
  const bool kept = relay_.away([&] { done = log_work_.execute(std::move(requests)); });
  exclusive.unlock();
  if (!kept) {
    {
      const std::lock_guard lock(late_mutex_);
      late_ = std::move(done);
    }
    results_bell_.ring();
    return LoopRelay::Turn::kLost;
  }
  own_sync_done(std::move(done));
  open_turn(false);
  peers_.flush();  // what this node has promised now, before it applies anything
  end_turn();
  return finished_ ? LoopRelay::Turn::kDone : LoopRelay::Turn::kGoOn;
}

void Server::own_sync_done(std::vector<replica::DiskDone> done) {
  own_sync_ = OwnSync::kNone;
  disk_outstanding_ += own_requests_;
  for (replica::DiskDone& one : done) {
    if (!one.no_space) --disk_outstanding_;  // what waits for room is tried again by the log's thread
    disk_done_.push_back(std::move(one));
  }
  if (log_work_.wants_run()) log_thread_.poke();
}

void Server::end_turn() {
  if (!in_turn_) return;
  handshakes_.run_pending();
  if (now_.monotonic_us >= next_second_us_) each_second();
  send_out();
  // A follower's leader waits for this sync, nobody for what is applied: that comes after it.
  put_off_ = own_sync_ == OwnSync::kWanted;
  if (!put_off_) {
    // The replica has work that is due, perhaps a whole slice: what is answered already does not wait for it.
    if (wake_us_ <= now_.monotonic_us) clients_.flush(now_.monotonic_us);
    replica_->end_turn();
    send_out();
  }
  clients_.flush(now_.monotonic_us);
  // Sockets are only watched after their loop has run once.
  if (peers_.take_needs_run()) peers_.run();
  const bool more = std::exchange(breathed_, false) || peers_.has_events() || log_thread_.ready() ||
                    bulk_thread_.ready() || clients_.has_news() || handshakes_.has_work();
  if (more) {
    uv_idle_start(again_.get(), [](uv_idle_t* idle) noexcept {
      auto* self = static_cast<Server*>(idle->data);
      if (self == nullptr) return;
      uv_idle_stop(idle);
      self->peers_ready();
    });
  }
  finished_ = stopping_ && (now_.monotonic_us >= stop_deadline_us_ || clients_.all_written());
  timer_.arm(next_deadline_us());
  in_turn_ = false;
}

std::uint64_t Server::next_deadline_us() const {
  const std::uint64_t deadline = std::min({wake_us_, next_second_us_, peers_.deadline_us()});
  return stopping_ ? std::min(deadline, stop_deadline_us_) : deadline;
}

void Server::pump() {
  if (pumping_) return;
  const replica::Time now = read_clocks();
  if (now.monotonic_us < polled_us_ + kPumpInterval_us) return;
  pumping_ = true;
  now_ = now;
  return_free_pages();
  poll_peers();
  replica_->advance(now_);
  send_out();
  if (peers_.take_needs_run()) peers_.run();
  pumping_ = false;
}

void Server::crash(replica::CrashKind kind) {
  crash_on_purpose(kind);
}

void Server::breathe() {
  breathed_ = true;
  pump();
}

void Server::serve_busy_clients() {
  busy_clients_.serve(now_.monotonic_us);
  if (!stopping_) return;
  // SHUTDOWN NOSAVE: half of a command is done in memory, so nothing may be done with that any more. To the log this is
  // a crash, after which the command's entry is applied from its beginning.
  say::warning("SHUTDOWN NOSAVE: exiting in the middle of a script. Bye bye...");
  _exit(*stopping_);
}

void Server::each_second() {
  next_second_us_ = now_.monotonic_us + kSecond_us;
  clients_.sweep(now_.monotonic_us);
  handshakes_.sweep();
  certificates_.watch_files();
  ports_.share_settings();
  end_untrusted_links();
  const raft::Raft* raft = replica_->raft();
  if (raft == nullptr) {
    set_log_role(LogRole::kStarting);
  } else {
    set_log_role(raft->role() == raft::Role::kLeader ? LogRole::kLeader : LogRole::kFollower);
  }
}

void Server::end_untrusted_links() {
  if (certificates_.get() == nullptr) return;
  // CAs that exclude this node's own certificate are a mistake, which must not end the quorum at once.
  if (!certificates_.get()->outgoing_certificate().root.empty()) peers_.drop_untrusted_links(*certificates_.get());
  clients_.end_untrusted_links(*certificates_.get());
}

void Server::set_peers(std::span<const replica::PeerAddress> peers) {
  if (!peers.empty()) {
    if (const Status listening = ports_.listen_to_peers(); !listening.ok()) {
      // A running single node has peers only because of CLUSTER MEET, which then fails instead of ending the process.
      const raft::Raft* const raft = replica_ == nullptr ? nullptr : replica_->raft();
      if (raft != nullptr && raft->configuration().members().size() == 1 && !replica_->store()->shards().several) {
        return say::warning("Cannot connect to other nodes: {}", listening.error().message);
      }
      say::fatal("{}", listening.error().message);
      stop(static_cast<int>(ExitStatus::kConfiguration));
      return;
    }
  }
  peers_.set_peers(peers);
}

bool Server::call(replica::ServerCall call) {
  calls_.call(std::move(call));
  return true;
}

void Server::random_bytes(std::span<char> into) {
  net::random_bytes(into);
}

void Server::log(replica::LogLevel level, const std::string& line) {
  switch (level) {
    case replica::LogLevel::kDebug:
      say::debug("{}", line);
      break;
    case replica::LogLevel::kVerbose:
      say::verbose("{}", line);
      break;
    case replica::LogLevel::kNotice:
      say::notice("{}", line);
      break;
    case replica::LogLevel::kWarning:
      say::warning("{}", line);
      break;
  }
}

replica::local::ProcessView Server::process() const {
  replica::local::ProcessView view = read_process_view();
  update_process(view);
  return view;
}

void Server::update_process(replica::local::ProcessView& view) const {
  view.kept_sockets = calls_.kept();
  disk_use_.show(view);
  certificates_.show(view);
  if (settings_.loopback_only() || settings_.given("http-bind")) {
    view.public_http_port = static_cast<std::uint16_t>(std::stoul(*settings_.find("http-port")));
  }
  if (proxy_) view.proxy_error = proxy_->error();
}

Status Server::write_config_file(const std::string& path, const std::string& text) {
  return net::write_config_file(files_, path, text);
}

std::optional<std::string> Server::read_config_file(const std::string& path) {
  return net::read_config_file(files_, path);
}

const replica::Settings* Server::edited_configuration() {
  if (std::optional<Result<replica::Settings>> edited = config_files_.read_if_changed()) {
    edited_settings_.reset();
    // The next start reports a mistake in the files.
    if (*edited && replica::read_own_users((*edited)->values())) edited_settings_ = std::move(*edited).value();
  }
  return edited_settings_ ? &*edited_settings_ : nullptr;
}

// The other directives are looked at when they are needed.
void Server::setting_changed(std::string_view name) {
  ports_.share_settings();
  if ((name == "tls-cluster" || name == "tls-replication") && tls::peers_by_tls(settings_)) peers_.drop_plain_links();
  if (name.starts_with("tls-")) end_untrusted_links();
  if (replica::is_redraft_secret(name)) clients_.secrets_changed();
  if (name == "tls-auth-clients-user") ports_.warn_of_certificate_users();
  if (name == "loglevel") set_log_level(settings_.values().log_level);
  if (name == "log-format" || name == "log-timestamp-format") {
    set_log_form(log_form(*settings_.find("log-format"), *settings_.find("log-timestamp-format")));
  }
}

// ---- ClientSink

replica::Session& Server::client_connected(replica::ClientAddress address) {
  return replica_->client_connected(std::move(address));
}

std::span<char> Server::input_space(replica::Session& session, std::size_t suggested) {
  return replica_->input_space(session, suggested);
}

void Server::client_input(replica::Session& session, std::size_t size) {
  replica_->client_input(session, size);
}

void Server::client_closed(replica::Session& session) {
  replica_->client_closed(session);
}

bool Server::admit_admin(const replica::ClientAddress& address) const {
  return replica_->admit_admin(address);
}

}  // namespace redraft::net
