#pragma once

#include <algorithm>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/disk/snapshot_files.h"
#include "server/replica/disk/storage.h"
#include "server/replica/host.h"
#include "server/replica/local/node_view.h"
#include "server/replica/replica.h"
#include "server/replica/session.h"
#include "server/replica/settings/settings.h"
#include "tests/base/fault_file_system.h"

namespace redraft::replica {

inline std::string request(const std::vector<std::string>& words) {
  std::string bytes = "*" + std::to_string(words.size()) + "\r\n";
  for (const std::string& word : words) bytes += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
  return bytes;
}

// A single node without peers. Its disk is in memory and completes requests only when the test says so.
class LoneHost final : public Host {
 public:
  enum class Start { kAtOnce, kLater };

  explicit LoneHost(Settings settings = {}, Start when = Start::kAtOnce)
      : settings_(std::move(settings)), replica_(settings_, *this, 1, now_) {
    if (when == Start::kAtOnce) start();
  }

  // The node stays in the loading phase until this is called.
  void start() {
    auto storage = Storage::open(files_, "/node", {.node = 1, .seed = 7});
    ensure(storage.ok(), "a fresh directory opens");
    storage_ = std::move(*storage);
    storage_->set_bounds(log_bounds(settings_.values()));
    auto recovered = storage_->recover([](std::uint64_t, std::uint64_t) {});
    ensure(recovered.ok(), "a fresh directory is read");
    replica_.start(std::move(*recovered));
  }

  Replica& replica() { return replica_; }
  [[nodiscard]] bool wants_turn_at_once() const { return wake_us_ <= now_.monotonic_us; }
  // Runs event loop iterations of one millisecond until nothing is left to write.
  void settle() {
    for (int i = 0; i < 20; ++i) {
      begin_turn();
      replica_.end_turn();
      work();
    }
  }
  void begin_turn(std::uint64_t milliseconds = 1) {
    now_.monotonic_us += milliseconds * 1000;
    now_.wall_ms += milliseconds;
    replica_.advance(now_);
  }
  void work() {
    while (!requests_.empty()) {
      auto done = storage_->execute(std::exchange(requests_, {}));
      ensure(done.ok(), "the disk works");
      for (DiskDone& one : *done) replica_.disk_done(std::move(one));
    }
  }
  std::vector<BulkRequest> take_bulk_requests() { return std::exchange(bulk_requests_, {}); }
  Session& connect(bool own_process = false) {
    ClientAddress address;
    address.peer = "127.0.0.1:1";
    address.loopback = true;
    address.own_process = own_process;
    return replica_.client_connected(std::move(address));
  }
  Session& connect_proxy() {
    return replica_.client_connected(
        {.peer = std::string(kProxySocketAddress), .local = {}, .loopback = true, .on_link = true});
  }
  // Delivers a client's input in the event loop iteration that `begin_turn` started.
  void say(Session& session, std::string_view bytes) {
    while (!bytes.empty()) {
      const std::span<char> space = replica_.input_space(session, 64 * 1024);
      const std::size_t size = std::min(space.size(), bytes.size());
      std::copy_n(bytes.data(), size, space.data());
      replica_.client_input(session, size);
      bytes.remove_prefix(size);
    }
  }
  // Returns the output that the client has received since the last call.
  std::string hear(Session& session) {
    std::string heard = session.output();
    drain(session);
    return heard;
  }
  std::string ask(Session& session, std::string_view bytes) {
    begin_turn();
    say(session, bytes);
    replica_.end_turn();
    settle();
    return hear(session);
  }
  void drain(Session& session) {
    session.output().clear();
    session.output_sent = 0;
    session.output_reported = false;
  }

  void output_ready(Session&) override {}
  void close_client(Session&) override {}
  std::set<SessionId> paused;
  void pause_reading(Session& session) override { paused.insert(session.id()); }
  void resume_reading(Session& session) override { paused.erase(session.id()); }
  void set_peers(std::span<const PeerAddress>) override {}
  bool send(LinkId, Frame) override { return false; }
  std::size_t unsent_bytes(LinkId) const override { return 0; }
  void close_link(LinkId) override {}
  void submit(DiskRequest request) override { requests_.push_back(std::move(request)); }
  void submit(BulkRequest request) override { bulk_requests_.push_back(std::move(request)); }
  std::uint64_t pumps = 0;
  void pump() override { ++pumps; }
  void wake_at(std::uint64_t monotonic_us) override { wake_us_ = monotonic_us; }
  // Each reading of the clock advances it by this much.
  std::uint64_t look_us = 0;
  std::uint64_t monotonic_us() const override { return now_.monotonic_us + look_us * ++looks_; }
  std::uint64_t measure_ns() const override { return monotonic_us() * 1000; }
  void random_bytes(std::span<char> into) override { std::ranges::fill(into, 'r'); }
  void log(LogLevel, const std::string&) override {}
  mutable std::uint64_t process_samples = 0;
  local::ProcessView process() const override {
    ++process_samples;
    return {};
  }
  Status write_config_file(const std::string&, const std::string&) override { return Done{}; }
  std::optional<std::string> read_config_file(const std::string&) override { return std::nullopt; }
  void setting_changed(std::string_view) override {}
  void stop(int) override {}

 private:
  testing::FaultFileSystem files_;
  Settings settings_;
  Time now_{.monotonic_us = 1'000'000, .wall_ms = 1'700'000'000'000};
  std::unique_ptr<Storage> storage_;
  std::vector<DiskRequest> requests_;
  std::vector<BulkRequest> bulk_requests_;
  mutable std::uint64_t looks_ = 0;
  std::uint64_t wake_us_ = 0;
  Replica replica_;
};

}  // namespace redraft::replica
