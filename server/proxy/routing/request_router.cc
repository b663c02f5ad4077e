#include "server/proxy/routing/request_router.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/check.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;

constexpr std::size_t kGroupsMax = 8192;
// The smallest value of proto-max-bulk-len and client-query-buffer-limit. Only a leader knows whether it accepts more.
constexpr std::size_t kRequestBufferedMax = std::size_t{1} << 20;
// A client is closed if this many bytes of messages wait for a reply from a slow shard, as Redis closes a slow
// subscriber.
constexpr std::size_t kHeldPushBytesMax = std::size_t{32} << 20;
// While the shards disagree about a slot, a request follows a few redirects at once and then one at each pause.
constexpr std::uint32_t kQuickRedirects = 3;
constexpr std::uint32_t kSlotRedirectsMax = 50;
constexpr std::uint64_t kRedirectPause_ms = 50;
constexpr std::uint64_t kClientIdWait_ms = 1000;
constexpr std::uint64_t kBlockedAfter_ms = 100;  // a blocking command without a reply for this long has blocked

constexpr std::string_view kSlotMovedError = "-TRYAGAIN The command did not run, because its slot has just moved\r\n";
constexpr std::string_view kNoOwnerError = "-CLUSTERDOWN Hash slot not served\r\n";
constexpr std::string_view kNoReplicasError =
    "-ERR The proxy port cannot replicate several shards: connect to the main port of each shard\r\n";

// Returns true if no command for another shard may be in flight with this group, even with proxy-pipeline-order shard.
bool runs_alone(const RequestGroup& group) {
  return group.spans_shards || commands::may_block(*group.command);
}

bool is_refused(const RequestGroup& group) {
  return std::ranges::any_of(group.replies, protocol::is_misrouted);
}

void answer_with(RequestGroup& group, std::string_view reply) {
  group.replies.back() = reply;
  group.progress = RequestGroup::Progress::kAnswered;
}

}  // namespace

RequestRouter::RequestRouter(ProxiedConnection& own, ShardConnections::Sockets& sockets, ShardDirectory& routes,
                             std::uint64_t now_ms)
    : Forwarder(client_),
      own_(own),
      routes_(routes),
      replies_(client_.output(), own.state().answered().take_reply_mode()),
      connections_(own, sockets, routes),
      created_ms_(now_ms),
      now_ms_(now_ms),
      active_ms_(now_ms) {
  client_.output() = std::exchange(own.client().output(), {});
  const std::string requests = RoutedConnection::take_over(own);
  client_.received(requests.size(), now_ms);
  grouper_.append(requests);
}

// ---- The client's side

void RequestRouter::from_client(std::string_view bytes, std::uint64_t now_ms) {
  client_.received(bytes.size(), now_ms);
  active_ms_ = now_ms;
  grouper_.append(bytes);
}

bool RequestRouter::full(std::size_t bytes_max, bool) const {
  if (incomplete_bytes_sent_ > 0) return connections_.backlog(incomplete_shard_) > bytes_max;
  return grouper_.rest().size() + group_bytes_ > bytes_max && (!groups_.empty() || connections_.syncing());
}

void RequestRouter::set_forwards_long_request(bool forwards) {
  if (!std::exchange(forwards_long_request_, forwards) && forwards && !client_.closing()) send_groups();
}

// The router and a connection each have a copy of a request.
void RequestRouter::trim_and_count(std::size_t kept, MemoryUse& use) {
  const std::size_t begun = grouper_.rest().size();
  const std::size_t size = groups_.empty() && begun != 0 ? grouper_.size_of_incomplete() : 0;
  if (size > kLongMessage && size != SIZE_MAX) {
    const std::size_t forwarded = std::min(use.requests, incomplete_bytes_sent_);
    use.requests -= forwarded;
    use.partial_request += begun + forwarded;
    use.expected_request += 2 * size;
    use.missing += size - begun;
  } else {
    use.requests += begun + group_bytes_;
  }
  use.replies += client_.output().size() + replies_.held_push_bytes() + reply_bytes_;
  use.idle += grouper_.trim(kept) + trim_buffer(client_.output(), kept);
}

void RequestRouter::advance(std::uint64_t now_ms) {
  if (client_.closing()) return;
  now_ms_ = now_ms;
  connections_.misroute_moved();
  connections_.collect(*this);
  if (connections_.failure() && awaits_change_of_users()) return;
  // A client that has killed itself gets the reply of the first shard that closes its connection.
  if (connections_.failure() && shards_to_answer_ > 0 && to_all_.has_reply()) {
    exclusive_->replies = {to_all_.merge(*exclusive_)};
    exclusive_->progress = Progress::kAnswered;
  }
  if (in_flight_ == 0 && misrouted_) reroute();
  if (in_flight_ == 0 && exclusive_ != nullptr) finish_exclusive();
  if (exclusive_ == nullptr) connections_.follow_routes();
  deliver();
  if (const std::optional<CloseReason> failure = connections_.failure()) client_.close(*failure);
  if (replies_.held_push_bytes() > kHeldPushBytesMax) client_.close(CloseReason::kSlowShard);
  if (client_.closing()) return;
  if (client_.stopped()) {
    drop_unsent_groups();
  } else {
    form_groups();
  }
  if (client_.closing()) return;
  send_groups();
  deliver();
  close_if_finished();
  connections_.allow_parts_for(passable_group());
  check_invariants();
}

bool RequestRouter::pass_messages() {
  if (!groups_.empty() || connections_.syncing() || client_.closing()) return false;
  connections_.collect(*this);
  deliver();
  return true;
}

// Returns the oldest group if the router has nothing to do with its last reply but to pass it on.
const RequestGroup* RequestRouter::passable_group() const {
  if (groups_.empty() || groups_.front().progress != Progress::kSent) return nullptr;
  const bool is_plain = shards_to_answer_ == 0 && !misrouted_ && !connections_.syncing() && replies_.shows_all();
  return is_plain ? &groups_.front() : nullptr;
}

void RequestRouter::check_invariants() const {
  ensure(next_ <= groups_.size() && in_flight_ <= groups_.size(), "a group is kept until the client has its replies");
  ensure(!groups_.empty() || group_bytes_ == 0, "a group's bytes count only while it is kept");
  ensure(exclusive_ == nullptr || in_flight_ <= 1, "an exclusive group is in flight alone");
}

// A client that deletes its own user gets the reply, although the other shards close its connections earlier.
bool RequestRouter::awaits_change_of_users() {
  return exclusive_ != nullptr && exclusive_->progress == Progress::kSent &&
         exclusive_->command->container == commands::CommandId::kAcl &&
         !connections_.connection(exclusive_->shard).client().closing();
}

void RequestRouter::close_if_finished() {
  if (!groups_.empty() || connections_.subscribed() || own_.state().answered().monitors()) active_ms_ = now_ms_;
  const std::uint64_t timeout_ms = routes_.idle_timeout_ms();
  if (timeout_ms != 0 && now_ms_ > active_ms_ + timeout_ms) client_.close(CloseReason::kIdleTimeout);
  if (!client_.half_closed()) return;
  // A client that has given up on a write may have made a newer one elsewhere, so the next leader must not get it.
  const bool awaits_error = grouper_.size_of_incomplete() == SIZE_MAX;
  if (groups_.empty() && !awaits_error) client_.close(CloseReason::kClientLeft);
  if (client_.gave_up()) connections_.note_gave_up();
  if (connections_.are_abandoned_by(client_)) client_.close(CloseReason::kAbandoned);
  if (groups_.empty()) return;
  // The leader must learn that a blocked client has gone, or it would pop an element for it. If later requests may need
  // the connection, it stays open until the command has blocked. The leader does not report that for WAIT.
  const RequestGroup& oldest = groups_.front();
  if (oldest.progress != Progress::kSent || !commands::may_block(*oldest.command)) return;
  ProxiedConnection& connection = connections_.connection(oldest.shard);
  const bool is_last = groups_.size() == 1 && !oldest.exclusive && connection.attachment().open();
  const bool blocked =
      client_.gave_up() || connection.requests().oldest().blocked || now_ms_ >= oldest.sent_ms + kBlockedAfter_ms;
  if ((is_last || blocked) && !connection.client().half_closed()) connection.hang_up();
}

// ---- Sending

void RequestRouter::form_groups() {
  if (groups_.empty()) {
    const std::optional<ShardId> prepared = connections_.prepared_shard();
    grouper_.set_in_transaction(prepared && connections_.state(*prepared).in_transaction());
  }
  // The next requests may depend on how an exclusive group ends.
  while (groups_.size() < kGroupsMax && (groups_.empty() || !groups_.back().exclusive)) {
    std::optional<RequestGroup> group = grouper_.next(groups_.empty() && replies_.shows_all());
    if (!group) return;
    group->bytes_sent = std::exchange(incomplete_bytes_sent_, 0);
    if (group->bytes_sent > 0) {
      group->shard = incomplete_shard_;
      group->pinned = group->exclusive = true;
      group->batchable = false;
    }
    group_bytes_ += group->size = group->bytes.size();
    groups_.push_back(std::move(*group));
  }
}

// A waiting group before one that was sent still runs, because the later reply could not be delivered otherwise.
void RequestRouter::drop_unsent_groups() {
  if (exclusive_ != nullptr) return;  // the members of a batch count as waiting while it is in flight
  while (!groups_.empty() && groups_.back().progress == Progress::kWaiting) {
    group_bytes_ -= groups_.back().size;
    groups_.pop_back();
  }
  next_ = std::min(next_, groups_.size());
  if (groups_.empty()) client_.close(CloseReason::kProxyStopping);
}

// The connections to other shards take the id that the own shard gives the client. They go without if it has no leader.
bool RequestRouter::awaits_client_id() const {
  return !own_.attachment().open() && !own_.attachment().searching() && now_ms_ < created_ms_ + kClientIdWait_ms;
}

void RequestRouter::send_groups() {
  if (awaits_client_id()) return;
  while (exclusive_ == nullptr && !misrouted_ && !connections_.syncing() && !client_.unread() &&
         now_ms_ >= resend_ms_) {
    while (next_ < groups_.size() && groups_[next_].progress != Progress::kWaiting) ++next_;
    if (groups_.empty()) return send_incomplete();
    if (next_ == groups_.size()) return;
    RequestGroup* const batch = may_batch() ? batch_.begin(groups_, next_, routes_) : nullptr;
    if (!try_send(batch != nullptr ? *batch : groups_[next_])) return;
  }
}

// A transaction would end the client's WATCH, and its reads on other shards would not be tracked.
bool RequestRouter::may_batch() const {
  return in_flight_ == 0 && groups_[next_].batchable && next_ + 1 < groups_.size() && routes_.orders_across_shards() &&
         own_.state().answered().reads_plainly() && !connections_.subscribed() && !connections_.shard_of_watches() &&
         !connections_.prepared_shard();
}

bool RequestRouter::try_send(RequestGroup& group) {
  // The connections' state is that of the answered requests. Only exclusive groups change it for longer.
  const std::optional<ShardId> prepared = in_flight_ == 0 ? connections_.prepared_shard() : std::nullopt;
  const bool ends_all = group.command->id == CommandId::kReset;
  const bool continues = prepared && !ends_all && group.redirects == 0;
  if (group.has_transaction && connections_.shard_of_watches()) group.exclusive = true;
  if (continues) group.exclusive = true;
  if (in_flight_ > 0 && group.exclusive) return false;
  if (asks_for_stream(*group.command) && group.count == 1 && !continues && group.bytes_sent == 0) {
    group.replies.resize(1);
    answer_with(group, kNoReplicasError);
    return true;
  }
  if (asks_for_lost_token(group) && group.count == 1 && !continues && group.bytes_sent == 0) {
    group.replies.resize(1);
    answer_with(group, ":0\r\n");
    return true;
  }
  if (group.target == Target::kEveryShard && !continues && !group.pinned) return try_send_to_all(group);
  const ShardId shard = continues ? *prepared : shard_for(group);
  if (in_flight_ > 0 && !may_follow(group, shard)) return false;
  const ConnectionState& state = connections_.connection(shard).state().answered();
  if (connections_.syncing()) return false;
  if (continues && (group.command->id == CommandId::kExec || !state.in_transaction())) {
    const std::optional<ConnectionState::Step> preparation = state.preparation();
    group.resendable = preparation.has_value();
    group.preparation = preparation.value_or(ConnectionState::Step{});
  }
  if (group.redirects == 0) preparation_writes_ = group.may_write || (continues && preparation_writes_);
  send(group, shard);
  return true;
}

// Returns true for a CLIENT LASTINDEX if the shard of the last write is out of reach because a shard was removed. The
// own shard would return the token of an earlier write.
bool RequestRouter::asks_for_lost_token(const RequestGroup& group) const {
  return group.target == Target::kLastWrite && group.command->container == CommandId::kClient &&
         last_write_shard_ != kOwnShard && !routes_.others().contains(last_write_shard_);
}

bool RequestRouter::try_send_to_all(RequestGroup& group) {
  for (const auto& [shard, leader] : routes_.others()) connections_.connection(shard);
  if (connections_.syncing()) return false;
  if (group.count > 1) {
    send(group, kOwnShard);
    return true;
  }
  to_all_.begin(group);
  std::string request = std::exchange(group.bytes, to_all_.request_for(kOwnShard, group.bytes));
  send(group, kOwnShard);
  group.bytes = std::move(request);
  shards_to_answer_ = routes_.others().size() + 1;
  for (const auto& [shard, leader] : routes_.others())
    connections_.send(shard, group, to_all_.request_for(shard, group.bytes), 1);
  return true;
}

ShardId RequestRouter::shard_for(const RequestGroup& group) const {
  if (group.pinned) return group.shard;
  if (group.command->id == CommandId::kReset) return kOwnShard;
  // In RESP2 a subscriber may send few commands, and only that shard refuses the others.
  if (connections_.subscribed() && (!own_.state().answered().resp3() || (group.has_transaction && group.exclusive))) {
    return connections_.shard_of_channels();
  }
  if (group.has_transaction || group.command->id == CommandId::kWatch || group.target == Target::kWatches) {
    if (const std::optional<ShardId> watching = connections_.shard_of_watches()) return *watching;
  }
  switch (group.target) {
    case Target::kSlot:
      return routes_.owner_of(group.slot);
    case Target::kChannels:
      return connections_.shard_of_channels();
    case Target::kCursor:
      return routes_.owner_of_cursor(group.slot);
    case Target::kLastWrite:
      return routes_.others().contains(last_write_shard_) ? last_write_shard_ : kOwnShard;
    case Target::kAnyShard:
      return in_flight_ > 0 ? last_shard_ : kOwnShard;
    default:
      return kOwnShard;
  }
}

// A leader keeps the order of one connection. After a misrouted command it refuses those that use data, but no others.
bool RequestRouter::may_follow(const RequestGroup& group, ShardId shard) const {
  // Its scripts may publish on other shards, which would overtake the messages that this shard is still forwarding.
  if (group.has_transaction && group.has_script && group.spans_shards) return false;
  if (group.target == Target::kChannels && last_target_ != Target::kChannels) return false;
  if (routes_.orders_across_shards()) return shard == last_shard_;
  if (routes_version_ != routes_.version()) return false;  // a request for the same slot may be at its previous owner
  return !runs_alone(group) && !last_runs_alone_ && (shard == last_shard_ || last_target_ != Target::kChannels);
}

void RequestRouter::send(RequestGroup& group, ShardId shard) {
  ensure(group.progress == Progress::kWaiting, "a group is sent again only after its replies have been examined");
  ensure(exclusive_ == nullptr && !misrouted_, "no group overtakes an exclusive or a refused one");
  const bool repeats_preparation = group.redirects > 0 && !group.preparation.request.empty();
  const std::size_t bytes_sent = std::exchange(group.bytes_sent, 0);
  group.replies_to_skip = repeats_preparation ? group.preparation.replies : 0;
  group.replies.clear();
  group.progress = Progress::kSent;
  group.shard = last_shard_ = shard;
  group.sent_ms = now_ms_;
  group.routes_version = routes_.version();
  group.watching = connections_.state(shard).is_watching();
  last_target_ = group.target;
  last_runs_alone_ = runs_alone(group);
  if (in_flight_ == 0) routes_version_ = routes_.version();
  if (group.may_write && group.target == Target::kSlot) last_write_shard_ = shard;
  if (repeats_preparation && preparation_writes_) last_write_shard_ = shard;
  if (group.exclusive) exclusive_ = &group;
  group.doubts = connections_.connection(shard).outcomes().id_resends().doubts();
  ++in_flight_;
  const std::size_t count = (repeats_preparation ? group.preparation.replies : 0) + group.count;
  if (repeats_preparation) {
    connections_.send(shard, group, scripts_.prepare(group.preparation.request + group.bytes, shard), count);
  } else if (group.has_script && bytes_sent == 0) {
    connections_.send(shard, group, scripts_.prepare(group.bytes, shard), count);
  } else {
    connections_.send(shard, group, std::string_view(group.bytes).substr(bytes_sent), count);
  }
}

// Forwards an incomplete request that may exceed a leader's limits, or that is malformed. The leader reports the error.
void RequestRouter::send_incomplete() {
  const std::string_view begun = grouper_.rest();
  if (begun.size() <= incomplete_bytes_sent_) return;
  if (incomplete_bytes_sent_ == 0) {
    const std::size_t size = grouper_.size_of_incomplete();
    const bool is_short = size <= kRequestBufferedMax || (!forwards_long_request_ && size != SIZE_MAX);
    if (is_short && (own_.authenticated() || !exceeds_limits_before_login(begun))) return;
    incomplete_shard_ = connections_.prepared_shard().value_or(shard_for(grouper_.describe_incomplete()));
    if (!own_.authenticated()) incomplete_shard_ = kOwnShard;
  }
  ProxiedConnection& connection = connections_.connection(incomplete_shard_);
  if (connections_.syncing()) return;
  grouper_.isolate_next();
  connection.from_client(begun.substr(std::exchange(incomplete_bytes_sent_, begun.size())));
}

// ---- Replies

void RequestRouter::on_reply(RequestGroup& group, ShardId shard, std::string reply) {
  ensure(group.progress == Progress::kSent && in_flight_ > 0, "a reply belongs to a group that is in flight");
  if (group.replies_to_skip > 0) {
    --group.replies_to_skip;
    return;
  }
  // The last messages of a subscription must precede the reply that ends it.
  if (group.only_subscriptions && !group.replies.empty()) {
    const std::string messages = replies_.take_pushes();
    reply_bytes_ += messages.size();
    group.replies.back() += messages;
  } else if (&group == exclusive_ && (group.only_subscriptions || !group.command->has(commands::kSubscribes))) {
    replies_.release_pushes();
  }
  reply_bytes_ += reply.size();
  if (shards_to_answer_ > 0) {
    to_all_.add(shard, std::move(reply));
    if (--shards_to_answer_ > 0) return;
    if (to_all_.finish_survey(group)) {
      group.progress = Progress::kWaiting;
      in_flight_ = next_ = 0;
      return;
    }
    group.replies = {to_all_.merge(group)};
  } else {
    misrouted_ = misrouted_ || protocol::is_misrouted(reply);
    group.replies.push_back(std::move(reply));
    if (group.replies.size() < group.count) return;
  }
  group.progress = Progress::kAnswered;
  --in_flight_;
}

void RequestRouter::finish_exclusive() {
  RequestGroup& group = *std::exchange(exclusive_, nullptr);
  if (batch_.is(group)) {
    if (!batch_.finish()) client_.close(CloseReason::kStateLost);
    return;
  }
  if (group.progress != Progress::kAnswered) return;
  const CommandId id = group.command->id;
  if (id == CommandId::kAuth || id == CommandId::kHello || id == CommandId::kReset) batch_.forget_permission();
  const bool was_reset = id == CommandId::kReset && group.replies.back() == "+RESET\r\n";
  if (group.has_transaction && !connections_.subscribed()) connections_.move_subscriptions_home();
  was_reset ? connections_.reset() : connections_.spread_state(group.shard);
}

// Decides about the refused groups, once all others are answered. Groups after a refused one on the same shard have
// been refused too, or have only read, and are sent again with it.
void RequestRouter::reroute() {
  misrouted_ = false;
  next_ = 0;
  if (exclusive_ != nullptr && batch_.is(*exclusive_)) {
    connections_.resume(exclusive_->shard);
    return;
  }
  std::map<ShardId, std::size_t> overtaken_until = ends_of_writes();
  std::set<ShardId> refusing;
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    RequestGroup& group = groups_[i];
    if (group.progress != Progress::kAnswered) continue;
    const bool overtaken = i < overtaken_until[group.shard];
    if (is_refused(group)) {
      if (refusing.insert(group.shard).second) connections_.resume(group.shard);
      redirect(group, overtaken);
    } else if (refusing.contains(group.shard) && !overtaken) {
      group.progress = Progress::kWaiting;
    }
  }
}

void RequestRouter::redirect(RequestGroup& group, bool overtaken) {
  scripts_.forget(group.shard);
  const std::optional<protocol::Misrouted> hint = protocol::Misrouted::parse(group.replies.back());
  const bool is_exec = group.command->id == CommandId::kExec;
  // Commands that seemed to be queued were run directly if MULTI has failed.
  const bool only_last = protocol::is_misrouted(group.replies.back()) && (is_exec || !group.has_transaction);
  for (std::string& reply : group.replies) {
    if (protocol::is_misrouted(reply)) reply = kSlotMovedError;
  }
  if (overtaken || !only_last || !group.resendable) return;
  if (group.watching && (is_exec || group.command->id == CommandId::kWatch)) {
    // The watched keys cannot follow the transaction to another shard.
    ProxiedConnection& connection = connections_.connection(group.shard);
    if (!is_exec) connection.state().break_watch();
    return answer_with(group,
                       is_exec ? connection.state().answered().reply_to_cancelled_exec() : std::string("+OK\r\n"));
  }
  if (now_ms_ > group.sent_ms + kBlockedAfter_ms && commands::may_block(*group.command)) group.redirects = 0;
  // A refusal without a hint is caused by an earlier request, so it does not count toward this one's limit.
  if (hint || group.redirects == 0) ++group.redirects;
  if (group.redirects > kSlotRedirectsMax) return answer_with(group, kNoOwnerError);
  group.progress = Progress::kWaiting;
  group.pinned = hint.has_value();
  if (!hint) return;
  group.shard = routes_.learn(hint->slot, hint->shard);
  group.batchable = false;
  if (group.redirects > kQuickRedirects) resend_ms_ = now_ms_ + kRedirectPause_ms;
}

// The reply to a command that changes the state waits until all shards have that state.
void RequestRouter::deliver() {
  if (connections_.syncing() && !connections_.failure()) return;
  while (!groups_.empty() && groups_.front().progress == Progress::kAnswered) {
    if (misrouted_ && is_refused(groups_.front())) break;
    for (const std::string& reply : groups_.front().replies) reply_bytes_ -= std::min(reply_bytes_, reply.size());
    client_.answered(groups_.front().size, commands::may_block(*groups_.front().command));
    if (!replies_.write(groups_.front())) client_.close(CloseReason::kHiddenError);
    group_bytes_ -= groups_.front().size;
    groups_.pop_front();
    next_ -= next_ > 0 ? 1 : 0;
  }
  if (in_flight_ == 0 && groups_.empty()) reply_bytes_ = 0;  // some replies are replaced, or their groups sent again
  // An invalidation must not overtake the reply that it invalidates.
  const auto is_answered = [](const RequestGroup& group) {
    return group.progress == Progress::kAnswered || (group.only_subscriptions && !group.replies.empty());
  };
  if (replies_.has_pushes() && std::ranges::none_of(groups_, is_answered)) replies_.release_pushes();
}

// Returns for each shard the position after the last group that may have written. A refused group before that position
// fails instead of being sent again, to keep the order.
std::map<ShardId, std::size_t> RequestRouter::ends_of_writes() const {
  std::map<ShardId, std::size_t> ends;
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    const RequestGroup& group = groups_[i];
    if (group.progress != Progress::kAnswered || !group.may_write || is_refused(group)) continue;
    if (!is_error_without_effect(*group.command, group.replies.back())) ends[group.shard] = i + 1;
  }
  return ends;
}

}  // namespace redraft::proxy
