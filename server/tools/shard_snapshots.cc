#include "server/tools/shard_snapshots.h"

#include <fmt/core.h>

#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "resp/request.h"
#include "server/client/errors.h"
#include "server/tools/backup_manifest.h"

namespace redraft::tools {
namespace {

using Clock = std::chrono::steady_clock;
using ReplyType = resp::Reply::Type;

constexpr std::chrono::seconds kSnapshotsPatience{15};  // without the waits for snapshots that are being taken
constexpr std::chrono::milliseconds kSnapshotsRetryPause{200};
constexpr std::chrono::milliseconds kPreparePause{50};
constexpr std::chrono::microseconds kLockPollPause{500};
constexpr int kLocksMax = 20;  // each lock pauses the clients
// A try that fails after holding locks for this long has stalled the clients, so it is repeated later and only once.
constexpr std::chrono::milliseconds kSlowLock{500};
constexpr std::chrono::seconds kSlowLockPause{3};
constexpr int kSlowLocksMax = 2;
constexpr int kStepTimeout_ms = 5'000;
constexpr int kTransferTimeout_ms = 30'000;

// In this file, an error of kind kInvalid is final. Any other error leads to another try.
Result<resp::Reply> step_result(Result<resp::Reply> reply) {
  if (!reply || reply->type != ReplyType::kError) return reply;
  const std::string_view text = reply->text;
  if (text.starts_with("TRYAGAIN ") || text.starts_with("CLUSTERDOWN ") || text.starts_with("LOADING ")) {
    return Error{ErrorCode::kUnavailable, std::string(text.substr(text.find(' ') + 1))};
  }
  return Error{ErrorCode::kInvalid, fmt::format("the server refused REPLCONF or SYNC: {}", text)};
}

Result<resp::Reply> run_step(client::BlockingClient& client, std::string_view step) {
  return step_result(client.call({"REPLCONF", "shards", step}));
}

// Skips the replies that only confirm or keep the connection alive.
Result<resp::Reply> receive_description(client::BlockingClient& client) {
  for (;;) {
    Result<resp::Reply> reply = step_result(client.receive());
    if (!reply || reply->type != ReplyType::kSimple) return reply;
  }
}

Error unexpected_step_reply() {
  return {ErrorCode::kInvalid, "the server's reply to REPLCONF or SYNC has an unexpected form"};
}

// One try. Its destructor closes the coordinator's connection, which releases any locks.
class SnapshotRound {
 public:
  explicit SnapshotRound(const client::Login& login) : login_(login), coordinator_(login.tls.get()) {}

  // Connects to every leader, and sets the options of the transfers.
  Status connect(const client::ServerAddress& server, const std::vector<std::string_view>& format) {
    coordinator_.set_timeout(kStepTimeout_ms);
    Status connected = login_.log_in(coordinator_, server);
    if (connected) connected = login_.expect_cluster_of(coordinator_);
    const Result<resp::Reply> leaders = connected ? run_step(coordinator_, "list") : connected.error();
    if (!leaders) return leaders.error();
    std::vector<std::string_view> options{"REPLCONF", "capa", "pieces", "capa", "progress"};
    options.insert(options.end(), format.begin(), format.end());
    for (const resp::Reply& leader : leaders->elements) {
      if (leader.elements.size() != 3) return unexpected_step_reply();
      const auto shard = static_cast<std::uint32_t>(leader.elements[0].integer);
      const client::ServerAddress address{leader.elements[1].text, std::to_string(leader.elements[2].integer)};
      client::BlockingClient client(login_.tls.get());
      client.set_timeout(kStepTimeout_ms);
      login_.shard = shard;
      Status ready = login_.log_in(client, address);
      if (ready && streams_.empty()) ready = login_.log_in(coordinator_, address);
      const Result<resp::Reply> configured = ready ? step_result(client.call(options)) : ready.error();
      if (!configured) return error_of_shard(shard, configured.error());
      streams_.push_back({shard, std::move(client)});
    }
    return streams_.empty() ? unexpected_step_reply() : Status(Done{});
  }

  // Waits until no leader is taking a snapshot. The leaders begin none by themselves meanwhile.
  Status prepare() {
    for (;;) {
      bool all_ready = true;
      for (ShardStream& stream : streams_) {
        const Result<resp::Reply> reply = run_step(stream.client, "prepare");
        if (!reply) return error_of_shard(stream.shard, reply.error());
        all_ready = all_ready && reply->integer == 1;
      }
      if (all_ready) return Done{};
      std::this_thread::sleep_for(kPreparePause);
    }
  }

  // Clients wait during this function. Each leader checks that it still holds its lock when its snapshot begins, so
  // the snapshots fit together even if the coordinator fails meanwhile.
  Status lock_and_begin() {
    Result<resp::Reply> locks = run_step(coordinator_, "lock");
    while (locks && locks->elements.empty()) {
      std::this_thread::sleep_for(kLockPollPause);
      locks = run_step(coordinator_, "lock");
    }
    if (!locks) return locks.error();
    if (Status requested = request_snapshots(locks->elements); !requested) return requested;
    for (ShardStream& stream : streams_) {
      if (Status begun = await_snapshot(stream); !begun) return error_of_shard(stream.shard, begun.error());
    }
    coordinator_.close();
    store::SlotSet missing = assigned_;
    missing.remove(served_);
    if (missing.empty()) return Done{};
    return Error{ErrorCode::kUnavailable, fmt::format("no shard serves the slots {}", missing.text())};
  }

  std::vector<ShardStream> take_streams() { return std::move(streams_); }

 private:
  Status request_snapshots(const std::vector<resp::Reply>& locks) {
    const Error changed{ErrorCode::kUnavailable, "a shard is joining or leaving the cluster"};
    if (locks.size() != 2 * streams_.size()) return changed;
    for (std::size_t i = 0; i < streams_.size(); ++i) {
      if (locks[2 * i].integer != streams_[i].shard) return changed;
      const std::string index = std::to_string(locks[2 * i + 1].integer);
      const Status sent = streams_[i].client.send(resp::encode_request({"REPLCONF", "at-lock", index}) +
                                                  resp::encode_request({"SYNC"}));
      if (!sent) return error_of_shard(streams_[i].shard, sent.error());
    }
    return Done{};
  }

  Status await_snapshot(ShardStream& stream) {
    const Result<resp::Reply> reply = receive_description(stream.client);
    if (!reply) return reply.error();
    if (reply->elements.size() != 3) return unexpected_step_reply();
    const std::optional<store::SlotSet> served = parse_slot_ranges(reply->elements[1].text);
    const std::optional<store::SlotSet> assigned = parse_slot_ranges(reply->elements[2].text);
    if (!served || !assigned) return unexpected_step_reply();
    if (reply->elements[0].integer != stream.shard)
      return Error{ErrorCode::kUnavailable, "its address leads to another shard"};
    if (served_.intersects(*served))
      return Error{ErrorCode::kUnavailable, "another shard serves some of its slots too"};
    stream.slots = *served;
    served_.add(*served);
    assigned_.add(*assigned);
    stream.client.set_timeout(kTransferTimeout_ms);
    return Done{};
  }

  client::Login login_;
  client::BlockingClient coordinator_;
  std::vector<ShardStream> streams_;
  store::SlotSet served_;
  store::SlotSet assigned_;  // according to any shard
};

}  // namespace

Result<std::vector<ShardStream>> begin_shard_snapshots(const client::Login& login, const client::ServerAddress& server,
                                                       const std::vector<std::string_view>& format) {
  Clock::time_point deadline = Clock::now() + kSnapshotsPatience;
  int locks = 0;
  int slow_locks = 0;
  for (std::chrono::milliseconds pause{0};; std::this_thread::sleep_for(pause)) {
    pause = kSnapshotsRetryPause;
    SnapshotRound round(login);
    Status begun = round.connect(server, format);
    const Clock::time_point connected = Clock::now();
    if (begun) begun = round.prepare();
    if (begun) {
      const Clock::time_point prepared = Clock::now();
      deadline += prepared - connected;
      ++locks;
      begun = round.lock_and_begin();
      if (Clock::now() - prepared >= kSlowLock) {
        ++slow_locks;
        pause = kSlowLockPause;
      }
    }
    if (begun) return round.take_streams();
    if (!client::may_retry(begun.error())) return begun.error();
    if (Clock::now() < deadline && locks < kLocksMax && slow_locks < kSlowLocksMax) continue;
    return Error{ErrorCode::kUnavailable,
                 "cannot take snapshots of all shards at one instant: " + begun.error().message};
  }
}

Error error_of_shard(std::uint32_t shard, const Error& error) {
  return {error.code, fmt::format("shard {}: {}", shard, error.message)};
}

Error stale_needs_single_shard() {
  return {ErrorCode::kInvalid,
          "the cluster has several shards, whose stale data would not fit together: omit --allow-stale, or add "
          "--single-shard to get only this node's shard"};
}

}  // namespace redraft::tools
