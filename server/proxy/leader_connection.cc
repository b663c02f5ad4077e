#include "server/proxy/leader_connection.h"

#include <exception>
#include <utility>

#include "base/check.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kAttemptMax_ms = 1000;
constexpr std::uint64_t kAttemptEvery_ms = 100;
constexpr std::uint64_t kLeaderlessMax_ms = 5000;
// With a long election timeout, a write in doubt waits longer than kLeaderlessMax_ms, so that a failover can end.
constexpr std::uint64_t kElectionsAwaited = 3;
// How long the proxy waits for a silent, deposed leader while a write depends on its reply. kSilenceOfLive_ms applies
// if the node has announced a leadership transfer or has begun to refuse requests. Otherwise the node may be hung, and
// kSilenceOfHung_ms applies.
constexpr std::uint64_t kSilenceOfHung_ms = 500;
constexpr std::uint64_t kSilenceOfLive_ms = 5000;
constexpr std::uint32_t kRedirectsMax = 3;  // nodes may redirect to each other for a while

}  // namespace

LeaderConnection::LeaderConnection(ShardId shard, const ClientOrigin& origin, Client& client, Upstream& upstream)
    : shard_(shard), client_(client), upstream_(upstream), proxied_(origin) {
  now_ms_ = leaderless_ms_ = trusted_ms_ = uv_now(upstream_.loop);
}

void LeaderConnection::disconnect() {
  if (leader_ != nullptr && !leader_gone_ && proxied_.to_leader().empty()) {
    proxied_.end_session();
    leader_->write(proxied_.to_leader());
  }
  leader_.reset();
}

void LeaderConnection::start() {
  connect(shard_ == kOwnShard && upstream_.leader ? upstream_.leader->address : "");
}

void LeaderConnection::on_data(Stream& stream, std::string_view bytes) {
  client_.schedule();
  trusted_ms_ = uv_now(upstream_.loop);
  proxied_.set_time(trusted_ms_);
  try {
    proxied_.set_client_unread(client_.unread());
    proxied_.from_leader(bytes);
  } catch (const std::exception& error) {
    stream.read(false);
    return client_.give_up(error.what());
  }
  if (!reads()) stream.read(false);
}

bool LeaderConnection::reads() const {
  return !client_.unread() || proxied_.awaits_stored_reply();
}

void LeaderConnection::ended(Stream&) {
  leader_gone_ = true;
  client_.schedule();
}

void LeaderConnection::follow_leader() {
  proxied_.set_client_unread(client_.unread());
  if (std::exchange(leader_gone_, false) && !proxied_.wants_another()) proxied_.closed();
  if (proxied_.open()) {
    redirects_ = 0;
    mismatch_.clear();
  }
  if (proxied_.over()) disconnect();
  if (!proxied_.wants_another() || leader_ == nullptr) return;
  leader_.reset();
  if (const std::optional<LinkProof>& proof = proxied_.handshake().proof();
      proof && upstream_.note_mismatch(*proof, dial_.leader())) {
    mismatch_ = "The shard is down, and the node at its address " + std::string(proof->mismatch());
    return;  // `advance` tries again, because the shard may elect a leader at another address
  }
  // If the node refused the client without naming a leader, `advance` tries again a little later.
  const bool knows_none = proxied_.leader().empty() && (dial_.leader().empty() || shard_ != kOwnShard);
  if ((!knows_none || proxied_.awaits_router()) && ++redirects_ <= kRedirectsMax) connect(proxied_.leader());
}

void LeaderConnection::exchange() {
  if (leader_ != nullptr) leader_->write(proxied_.to_leader());
}

void LeaderConnection::update_socket() {
  if (leader_ != nullptr && !leader_gone_) leader_->read(reads());
  if (leader_ != nullptr && !leader_gone_ && proxied_.sent_all()) leader_->finish();
}

std::optional<KnownLeader> LeaderConnection::known_leader() const {
  if (shard_ == kOwnShard) return upstream_.leader;
  const auto found = upstream_.routes.others().find(shard_);
  if (found == upstream_.routes.others().end()) return std::nullopt;
  return KnownLeader{.term = found->second.term, .address = found->second.address};
}

// Without an address, a link to the own shard asks this process's node, and any other tries the last known leader.
void LeaderConnection::connect(const std::string& leader) {
  attempt_ms_ = now_ms_;
  if (shard_ == kOwnShard || !leader.empty()) return dial_.start(leader);  // if that fails, `advance` tries again
  if (const std::optional<KnownLeader> known = known_leader()) dial_.start(known->address);
}

void LeaderConnection::connected(std::unique_ptr<Stream> stream) {
  ensure(leader_ == nullptr, "a link has one connection to a node at a time");
  std::optional<LinkProof> proof = dial_.leader().empty() ? std::nullopt : upstream_.credentials.proof_for(shard_);
  if (!proof && !dial_.leader().empty()) return;  // `advance` tries again
  leader_ = std::move(stream);
  trusted_ms_ = uv_now(upstream_.loop);
  proxied_.set_time(trusted_ms_);
  proxied_.set_retries_writes(upstream_.settings.get().proxy_retries_writes);
  proxied_.connected(std::move(proof));
  client_.schedule();
}

void LeaderConnection::advance(std::uint64_t now_ms) {
  const std::uint64_t elapsed_ms = now_ms - std::exchange(now_ms_, now_ms);
  if (proxied_.over()) return;
  proxied_.set_time(now_ms);
  const net::ConnectionSettings settings = upstream_.settings.get();
  proxied_.set_retries_writes(settings.proxy_retries_writes);
  proxied_.send_requests();
  // A leader that is busy with a long command answers the handshake late. That does not count as time without a leader.
  // Nor does the time in which this process's node is too busy to say who leads: it may be the leader itself, even if a
  // redirect has led to its public address. It keeps the last leader of another shard when that shard has none.
  const bool at_leader = leader_ != nullptr && upstream_.leader && upstream_.leader->is_at(dial_.leader());
  if (shard_ == kOwnShard && (at_leader || upstream_.node_is_busy)) leaderless_ms_ += elapsed_ms;
  if (leader_ != nullptr && !proxied_.wants_another()) watch_leader();
  const bool late = dial_.in_flight() && now_ms > attempt_ms_ + kAttemptMax_ms;
  if (leader_ == nullptr && (late || (!dial_.in_flight() && now_ms >= attempt_ms_ + kAttemptEvery_ms))) {
    redirects_ = 0;
    if (shard_ != kOwnShard) proxied_.note_unreachable();
    connect("");
  }
  if (proxied_.open()) leaderless_ms_ = now_ms;
  if (now_ms <= leaderless_ms_ + kLeaderlessMax_ms) return;
  if (proxied_.awaits_outcome() && now_ms <= leaderless_ms_ + kElectionsAwaited * settings.election_timeout_ms) return;
  // A leader may have been elected since the last attempt, so a new attempt gets one tick to find it.
  awaits_attempt_ = attempt_ms_ == now_ms && !awaits_attempt_;
  if (awaits_attempt_) return;
  if (!mismatch_.empty()) return proxied_.give_up(mismatch_);
  if (const std::string& why = proxied_.handshake().waiting_reason(); !why.empty()) return proxied_.give_up(why);
  proxied_.give_up(shard_ == kOwnShard ? "The cluster has no leader" : "The shard of the key has no leader");
}

// Abandons the connection to a leader that has been replaced. A hung leader keeps its connections open, so the proxy
// learns of the replacement from its own node. That node may lag, so only a leader of a later term counts.
void LeaderConnection::watch_leader() {
  const std::optional<KnownLeader> known = known_leader();
  const bool replaced = known && known->term > proxied_.term() && !known->is_at(dial_.leader());
  // Never time out a replication stream: a deposed leader keeps sending it, and its reader has its own timeout.
  if ((!replaced && !proxied_.settling()) || proxied_.replicates() || client_.unread()) {
    trusted_ms_ = now_ms_;
    return;
  }
  const bool alive = proxied_.transferring() || proxied_.settling();
  const std::uint64_t timeout_ms = alive ? kSilenceOfLive_ms : proxied_.can_move() ? 0 : kSilenceOfHung_ms;
  if (now_ms_ > trusted_ms_ + timeout_ms) proxied_.lost();
}

}  // namespace redraft::proxy
