#pragma once

#include <uv.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/net/allocator.h"
#include "server/net/clients/busy_clients.h"
#include "server/net/clients/client_sink.h"
#include "server/net/clients/clients.h"
#include "server/net/clients/tls_handshakes.h"
#include "server/net/clock.h"
#include "server/net/cpu_monitor.h"
#include "server/net/disk_threads.h"
#include "server/net/disk_use.h"
#include "server/net/doorbell.h"
#include "server/net/handle.h"
#include "server/net/keepalive_thread.h"
#include "server/net/loop_relay.h"
#include "server/net/peer_network.h"
#include "server/net/ports.h"
#include "server/net/replica_of.h"
#include "server/net/server_calls.h"
#include "server/net/tls/certificates.h"
#include "server/net/wake_timer.h"
#include "server/net/worker.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/disk/storage.h"
#include "server/replica/replica.h"
#include "server/replica/settings/config_files.h"

namespace redraft::net {

// The libuv driver of one Replica. Two loops on one thread: the main loop has clients and signals, the peer loop has
// the peers' sockets. The main loop sleeps on the peer loop's own descriptor. So a command that takes long can serve
// Raft alone by running the peer loop and taking the disk threads' results, and nothing of a client is touched
// meanwhile; docs/internals/decisions/0001-long-work-pump.md says why.
//
// A turn, from the first callback after the main loop wakes to the last:
//
//     peer loop runs, if it has something or a deadline has come
//     Replica::observe, then frames and disk completions, then Replica::advance
//     client bytes go to the replica as they are read
//     Replica::end_turn
//     frames leave, one write per link;  disk requests go to their thread, all at once
//     replies leave, one write per client
//
// A follower's thread has little else to do and syncs small requests itself between two turns; LoopRelay sees to it
// that a slow disk does not hold up the loop.
class Server final : public replica::Host, private ClientSink {
 public:
  // All of them outlive the server, and `storage` is used on its threads from now on.
  Server(replica::Settings& settings, FileSystem& files, replica::Storage& storage);
  ~Server() override;

  // These are described in ports.h. Other threads may use the shared settings after `listen`.
  [[nodiscard]] Status listen() { return ports_.open(); }
  [[nodiscard]] Result<std::string> listen_to_own_threads() { return ports_.listen_to_own_threads(); }
  [[nodiscard]] Result<std::string> listen_to_proxy() { return ports_.listen_to_proxy(); }
  [[nodiscard]] const SharedSettings& shared_settings() const { return ports_.shared_settings(); }
  // The calls to this process's proxy port, which has a thread of its own.
  struct OwnProxy {
    std::function<std::string()> error;  // why it cannot serve new clients, or an empty string
    std::function<void(replica::ProxyMode)> set_mode;
    std::function<bool()> clients_are_leaving;
  };
  void use_proxy(OwnProxy proxy) { proxy_ = std::move(proxy); }
  void pass_clients_to(Clients::Pass pass) { clients_.pass_to(std::move(pass)); }
  // `take_unreachable_leader` has the same meaning as in replica::Host.
  void use_relays(Clients::Relay relay, std::function<std::uint64_t()> take_unreachable_leader) {
    clients_.relay_with(std::move(relay));
    take_unreachable_leader_ = std::move(take_unreachable_leader);
  }
  // Before `run`. Without a link, REPLICAOF has no effect.
  void use_source_link(std::unique_ptr<SourceLink> link) { replica_of_.use_link(std::move(link)); }
  // Before `run`. The record outlives the server.
  void use_apply_record(replica::ApplyRecord& record) { apply_record_ = &record; }
  // Loads, serves, and returns the exit status when the replica is done.
  [[nodiscard]] int run();
  // `run` came back before the data was loaded; the server's destructor would wait for that.
  [[nodiscard]] bool loading() const { return loader_.has_value(); }
  // After `run`, in a process that ends: the keys are never freed. The kernel takes their memory back much sooner.
  void abandon_data();

  // replica::Host
  void output_ready(replica::Session& session) override { clients_.output_ready(session); }
  std::size_t unsent_to_clients() const override { return clients_.unsent_bytes(); }
  void close_client(replica::Session& session) override { clients_.close_client(session); }
  void pause_reading(replica::Session& session) override { clients_.pause_reading(session); }
  void resume_reading(replica::Session& session) override { clients_.resume_reading(session); }
  void set_proxy_mode(replica::ProxyMode mode) override {
    if (proxy_) proxy_->set_mode(mode);
  }
  bool clients_are_leaving() const override {
    return clients_.any_lingers() || (proxy_ && proxy_->clients_are_leaving());
  }
  void set_peers(std::span<const replica::PeerAddress> peers) override;
  bool send(replica::LinkId link, replica::Frame frame) override { return peers_.send(link, std::move(frame)); }
  std::size_t unsent_bytes(replica::LinkId link) const override { return peers_.unsent_bytes(link); }
  void close_link(replica::LinkId link) override { peers_.close_link(link); }
  void set_keepalives(std::vector<replica::Keepalive> keepalives) override {
    keepalive_.set_keepalives(std::move(keepalives));
  }
  std::string local_host(replica::LinkId link) const override { return peers_.local_host(link); }
  std::string remote_host(replica::LinkId link) const override { return peers_.remote_host(link); }
  bool has_address(const std::string& host) const override { return is_address_here(host); }
  std::string dial_trouble(std::uint64_t node) const override { return peers_.dial_trouble(node); }
  replica::LinkCounters link_counters(replica::LinkId link) const override { return peers_.counters(link); }
  replica::CpuCounters read_cpu_counters() override {
    replica::CpuCounters counters = cpu_.read_counters();
    keepalive_.count_timers(counters);
    return counters;
  }
  void start_cpu_trial() override { cpu_.start_trial(); }
  std::optional<std::uint64_t> take_cpu_trial() override { return cpu_.take_trial(); }
  std::uint64_t take_unreachable_leader() override { return take_unreachable_leader_(); }
  bool call(replica::ServerCall call) override;
  void follow_source(const std::string& source, std::uint32_t databases) override {
    replica_of_.follow(source, databases);
  }
  replica::local::SourceView source() const override { return replica_of_.view(); }
  replica::ArchiveFeed* archive() const override { return storage_.archive(); }
  void submit(replica::DiskRequest request) override { disk_requests_.push_back(std::move(request)); }
  void submit(replica::BulkRequest request) override { bulk_requests_.push_back(std::move(request)); }
  replica::ApplyRecord* apply_record() override { return apply_record_; }
  void crash(replica::CrashKind kind) override;
  void pump() override;
  void serve_busy_clients() override;
  void wake_at(std::uint64_t monotonic_us) override { wake_us_ = monotonic_us; }
  std::uint64_t monotonic_us() const override { return read_monotonic_us(); }
  std::uint64_t measure_ns() const override { return read_measure_ns(); }
  void random_bytes(std::span<char> into) override;
  void log(replica::LogLevel level, const std::string& line) override;
  replica::local::ProcessView process() const override;
  void update_process(replica::local::ProcessView& view) const override;
  std::string allocator_report() const override { return net::allocator_report(); }
  Status write_config_file(const std::string& path, const std::string& text) override;
  std::optional<std::string> read_config_file(const std::string& path) override;
  const replica::Settings* edited_configuration() override;
  Status try_settings(std::span<const std::string_view> changed) override { return ports_.try_settings(changed); }
  void setting_changed(std::string_view name) override;
  void stop(int exit_status) override;

 private:
  struct Progress {
    std::uint64_t bytes_read = 0;
    std::uint64_t bytes_total = 0;
  };
  // A sync by the loop's thread: wanted at the end of this turn, or under way, perhaps on a thread that lost the loop.
  enum class OwnSync : std::uint8_t { kNone, kWanted, kUnderWay };
  using Loaded = std::unique_ptr<replica::Recovered>;
  using LoadResult = std::variant<Progress, Loaded>;
  struct Load {};
  using Loader = Worker<Load, LoadResult>;
  using Log = Worker<replica::DiskRequest, replica::DiskDone>;
  using Bulk = Worker<replica::BulkRequest, replica::BulkDone>;

  // ClientSink
  void begin_turn() noexcept override;
  void breathe() override;
  replica::Session& client_connected(replica::ClientAddress address) override;
  std::span<char> input_space(replica::Session& session, std::size_t suggested) override;
  void client_input(replica::Session& session, std::size_t size) override;
  void client_marked(replica::Session& session, std::uint64_t mark) override {
    begin_turn();
    replica_->client_marked(session, mark);
  }
  void output_taken(replica::Session& session) override { replica_->output_taken(session); }
  void client_closed(replica::Session& session) override;
  bool admit_admin(const replica::ClientAddress& address) const override;
  void count_written(std::size_t bytes) override { replica_->statistics().bytes_out.total += bytes; }
  void count_rejected() override { ++replica_->statistics().connections_rejected; }
  void count_input_limit() override { ++replica_->statistics().input_limit_disconnections; }
  void count_output_limit() override { ++replica_->statistics().output_limit_disconnections; }
  void count_evicted() override { ++replica_->statistics().evicted_clients; }
  std::uint64_t clients_memory_max() override { return replica_->clients_memory_max(); }
  std::uint64_t buffer_bytes_max() override { return replica_->buffer_bytes_max(); }

  void end_turn();
  void peers_ready();
  void open_turn(bool peers_ready);
  void poll_peers();
  void deliver();
  void deliver(PeerEvent event);
  void send_out();
  [[nodiscard]] LoopRelay::Turn turn();
  [[nodiscard]] bool polls() const;
  [[nodiscard]] bool syncs_itself() const;
  [[nodiscard]] LoopRelay::Turn sync_itself();
  void own_sync_done(std::vector<replica::DiskDone> done);
  void post_disk_requests();
  void each_second();
  void end_untrusted_links();
  void signalled(int signal_number);
  [[nodiscard]] std::uint64_t next_deadline_us() const;

  replica::Settings& settings_;
  FileSystem& files_;
  replica::Storage& storage_;
  replica::ApplyRecord* apply_record_ = nullptr;

  // The order is the order of dependence: what is below uses what is above and goes first.
  Loop main_loop_;
  Loop peer_loop_;
  PeerNetwork peers_;
  KeepaliveThread keepalive_;
  Doorbell results_bell_;                  // another thread has something for `deliver`
  LogWork log_work_;                       // of the log's thread
  replica::SnapshotFiles snapshot_files_;  // of the snapshots' thread
  std::optional<Loader> loader_;
  Log log_thread_;
  Bulk bulk_thread_;
  LoopRelay relay_;
  Clients clients_;
  tls::Certificates certificates_;
  std::optional<OwnProxy> proxy_;
  std::function<std::uint64_t()> take_unreachable_leader_ = [] { return 0; };
  TlsHandshakes handshakes_;
  replica::ConfigFiles config_files_{settings_};
  std::optional<replica::Settings> edited_settings_;
  Ports ports_{main_loop_.get(), settings_, certificates_, clients_, handshakes_, peers_};
  BusyClients busy_clients_{clients_, ports_.listeners(), handshakes_};
  ServerCalls calls_;
  DiskUse disk_use_;
  CpuMonitor cpu_;
  WakeTimer timer_;
  UniqueHandle<uv_poll_t> peer_poll_;
  UniqueHandle<uv_check_t> turn_end_;
  UniqueHandle<uv_idle_t> again_;  // active: the next turn comes at once
  std::vector<UniqueHandle<uv_signal_t>> signals_;

  replica::Time now_;
  bool in_turn_ = false;
  bool put_off_ = false;  // the last turn's end waits for the sync that it asked for
  bool pumping_ = false;
  bool breathed_ = false;        // the replica may have heard something since its turn ended
  std::uint64_t polled_us_ = 0;  // when the peer loop ran last
  std::uint64_t wake_us_ = 0;
  std::uint64_t next_second_us_ = 0;
  std::vector<replica::DiskRequest> disk_requests_;  // of this turn; or later, while a sync of the loop's own is late
  std::size_t disk_outstanding_ = 0;                 // requests at the log's thread
  OwnSync own_sync_ = OwnSync::kNone;
  std::uint32_t own_syncs_in_a_row_ = 0;
  std::size_t own_requests_ = 0;  // how many are under way
  std::vector<replica::BulkRequest> bulk_requests_;
  std::deque<replica::DiskDone> disk_done_;  // taken and not yet delivered: a pump may continue what a turn began
  std::deque<replica::BulkDone> bulk_done_;

  std::mutex late_mutex_;                // guards late_, between the threads that relay the loop
  std::vector<replica::DiskDone> late_;  // of a sync that outlasted its thread's hold of the loop

  std::optional<int> stopping_;         // exit status
  std::uint64_t stop_deadline_us_ = 0;  // output that is not written by then is lost
  bool terminating_ = false;
  bool finished_ = false;

  std::unique_ptr<replica::Replica> replica_;

  ReplicaOf replica_of_{settings_, ports_};
};

}  // namespace redraft::net
