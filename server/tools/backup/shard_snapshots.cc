#include "server/tools/backup/shard_snapshots.h"

#include <fmt/core.h>

#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "resp/request.h"
#include "server/client/wait.h"
#include "server/tools/backup/backup_manifest.h"

namespace redraft::tools {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kSnapshotsPatience{15};  // for all leaders to be ready
constexpr std::chrono::milliseconds kSnapshotsRetryPause{200};
constexpr std::chrono::milliseconds kPreparePause{50};
constexpr std::chrono::microseconds kLockPollPause{500};
constexpr int kLocksMax = 20;  // each lock pauses the clients
// A try that fails after holding locks for this long has stalled the clients, so it is repeated later and only once.
constexpr std::chrono::milliseconds kSlowLock{500};
constexpr std::chrono::seconds kSlowLockPause{3};
constexpr int kSlowLocksMax = 2;
constexpr std::chrono::seconds kStepTimeout{5};

Result<resp::Reply> run_step(client::Client& client, const std::string& step) {
  return client.call({"REPLCONF", "shards", step});
}

// Skips the replies that only confirm or keep the connection alive.
Result<resp::Reply> receive_description(client::Client& client) {
  for (;;) {
    Result<resp::Reply> reply = client.receive();
    if (!reply || reply->type != resp::Reply::Type::kSimple) return reply;
  }
}

Error unexpected_step_reply() {
  return {ErrorCode::kInvalid, "the server's reply to REPLCONF or SYNC has an unexpected form"};
}

// One try. Its destructor closes the coordinator's connection, which releases any locks.
class SnapshotRound {
 public:
  // Connects to every leader, and sets the options of the transfers.
  Status connect(client::Endpoint node, const client::Request& format) {
    Result<client::Client> first = client::Client::open(node);
    const Result<http::Info> info = first ? first->describe() : first.error();
    if (!info) return info.error();
    node.login.expect_cluster_of(*info);
    const Result<resp::Reply> leaders = run_step(*first, "list");
    if (!leaders) return client::refusal_of("REPLCONF", leaders.error());
    client::Request options{"REPLCONF", "capa", "pieces", "capa", "progress"};
    options.insert(options.end(), format.begin(), format.end());
    for (const resp::Reply& leader : leaders->elements) {
      if (leader.elements.size() != 3) return unexpected_step_reply();
      const auto shard = static_cast<std::uint32_t>(leader.elements[0].integer);
      node.address = {leader.elements[1].text, std::to_string(leader.elements[2].integer)};
      node.login.shard = shard;
      if (streams_.empty()) coordinator_ = client::Client::open(node);
      Result<client::Client> client = coordinator_ ? client::Client::open(node) : coordinator_.error();
      const Result<resp::Reply> configured = client ? client->call(options) : client.error();
      if (!configured) return error_of_shard(shard, configured.error());
      streams_.push_back({shard, std::move(*client)});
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
    Result<resp::Reply> locks = run_step(*coordinator_, "lock");
    while (locks && locks->elements.empty()) {
      std::this_thread::sleep_for(kLockPollPause);
      locks = run_step(*coordinator_, "lock");
    }
    if (!locks) return locks.error();
    if (Status requested = request_snapshots(locks->elements); !requested) return requested;
    for (ShardStream& stream : streams_) {
      if (Status begun = await_snapshot(stream); !begun) return error_of_shard(stream.shard, begun.error());
    }
    coordinator_->close();
    store::SlotSet missing = assigned_;
    missing.remove(served_);
    if (missing.empty()) return Done{};
    return client::not_yet(fmt::format("no shard serves the slots {}", missing.text()));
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
    if (reply->elements[0].integer != stream.shard) return client::not_yet("its address leads to another shard");
    if (served_.intersects(*served)) return client::not_yet("another shard serves some of its slots too");
    stream.slots = *served;
    served_.add(*served);
    assigned_.add(*assigned);
    stream.client.set_timeout(client::kTransferTimeout);
    return Done{};
  }

  Result<client::Client> coordinator_ = client::not_yet("no leader is connected");
  std::vector<ShardStream> streams_;
  store::SlotSet served_;
  store::SlotSet assigned_;  // according to any shard
};

}  // namespace

Result<std::vector<ShardStream>> begin_shard_snapshots(const client::Login& login, const client::ServerAddress& server,
                                                       const client::Request& format) {
  std::vector<ShardStream> streams;
  int locks = 0;
  int slow_locks = 0;
  bool must_rest = false;
  client::Wait wait(kSnapshotsPatience, kSnapshotsRetryPause);
  const Status outcome = wait.until([&]() -> Status {
    if (std::exchange(must_rest, false)) std::this_thread::sleep_for(kSlowLockPause);
    SnapshotRound round;
    Status begun = round.connect({server, login, kStepTimeout}, format);
    if (begun) begun = round.prepare();
    if (!begun) return begun;
    wait.progressed();
    const Clock::time_point prepared = Clock::now();
    begun = round.lock_and_begin();
    if (begun) streams = round.take_streams();
    must_rest = Clock::now() - prepared >= kSlowLock;
    slow_locks += must_rest ? 1 : 0;
    if (begun || (++locks < kLocksMax && slow_locks < kSlowLocksMax)) return begun;
    return Error{ErrorCode::kInvalid, begun.error().message};
  });
  if (outcome) return streams;
  return Error{outcome.error().code, "cannot take snapshots of all shards at one instant: " + outcome.error().message};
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
