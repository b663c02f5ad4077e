#include "server/replica/clients/proxy/proxied_clients.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "resp/number.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/proxy_protocol/notes.h"
#include "server/replica/clients/script_input_source.h"

namespace redraft::replica {
namespace {

// A new leader assumes that all proxied connections have moved to it once none has arrived for `kReturnPause_us`, or
// for `kMissingPopPause_us` if it knows that a blocked client is still missing. Commands that concern other connections
// also wait until `kReturnMin_us` into the term, because after a crash the proxies find the new leader at different
// times. No command waits beyond `kReturnMax_us` into the term.
constexpr std::uint64_t kReturnPause_us = 50'000;
constexpr std::uint64_t kMissingPopPause_us = 500'000;
constexpr std::uint64_t kReturnMin_us = 300'000;
constexpr std::uint64_t kReturnMax_us = 1'000'000;
constexpr std::uint64_t kMovesMax_us = 2'000'000;
constexpr std::uint64_t kUnranked = ~std::uint64_t{0};
// The bits of a rank above these hold the number of pops that were interrupted together.
constexpr int kRankBits = 44;
constexpr std::uint64_t kPopCountMax = 1 << 18;

constexpr std::string_view kOnlyForProxies = "ERR Only the proxy port of a node may send CLIENT PROXIED";

// Returns true for a connection on which a proxy follows the cluster. No request of a client arrives on it.
bool is_watcher(const Session& session) {
  return !session.proxy.active && (session.proxy.watches || session.address().peer == kProxySocketAddress);
}

// Returns the time that is `milliseconds` before `from_us`, but at least 1.
std::uint64_t earlier_by(std::uint64_t from_us, std::uint64_t milliseconds) {
  return milliseconds < from_us / 1000 ? from_us - milliseconds * 1000 : 1;
}

}  // namespace

ProxiedClients::ProxiedClients(const ClientServices& services, const ShardNetwork& shard_network, Users& users,
                               const ClientKills& kills, PubSub& pubsub, Pushes& pushes, Events& events, Closer& closer,
                               ReadyQueue& ready)
    : ClientComponent(services),
      pubsub_(pubsub),
      pushes_(pushes),
      events_(events),
      closer_(closer),
      ready_(ready),
      reports_(services.now),
      proofs_(services, shard_network, reports_, view_),
      view_(services, shard_network, proofs_),
      tickets_(services, proofs_, users, kills, pushes, closer),
      publishers_(services, pushes, events),
      subscribers_(services, pubsub, pushes, events, closer, ready) {}

// ---- CLIENT PROXIED

void ProxiedClients::serve(Session& session, Arguments arguments, resp::Writer& reply) {
  if (is_watcher(session)) return serve_watcher(session, arguments, reply);
  if (!session.proxy.active || protocol::parse<protocol::Forged>(arguments)) return reply.error(kOnlyForProxies);
  if (const auto address = protocol::parse<protocol::SetAddress>(arguments)) return introduce(session, *address, reply);
  if (session.proxy.link == nullptr) {
    const protocol::Handshake handshake = protocol::Handshake::parse(arguments).value_or(protocol::Handshake{});
    const auto* const client = handshake.as<protocol::AttachClient>();
    if (client != nullptr && group_.leading()) return attach(session, *client, reply);
  } else if (protocol::parse<protocol::Resume>(arguments)) {
    session.proxy.misrouted = false;
    return reply.ok();
  } else if (const auto login = protocol::parse<protocol::RestoreLogin>(arguments)) {
    return tickets_.restore(session, *login, reply);
  } else if (protocol::is_named<protocol::AnnounceResends>(arguments)) {
    return reply.ok();
  } else if (const auto position = protocol::parse<protocol::SetPosition>(arguments)) {
    subscribers_.set_position(session, *position);
    return reply.ok();
  } else if (const auto replay = protocol::parse<protocol::ReplayMessages>(arguments)) {
    subscribers_.replay(session, *replay);
    return reply.ok();
  } else if (const auto missed = protocol::parse<protocol::CheckMissed>(arguments)) {
    return missed_messages(session, *missed) ? reply.error("ERR The subscriber has missed a message") : reply.ok();
  } else if (const auto watched = protocol::parse<protocol::CheckWatched>(arguments)) {
    return reply.integer(static_cast<std::int64_t>(check_watched(session, *watched)));
  }
  reply.error("ERR syntax error");
}

// With kLeaderAborts the next EXEC is aborted here, so that the abort is stored under its CLIENT ONCE id.
protocol::WatchCheck ProxiedClients::check_watched(Session& session, const protocol::CheckWatched& request) const {
  if (request.index != 0) {
    if (!watched_keys_changed(session, request.index, request.expiry_ms)) return protocol::WatchCheck::kUnchanged;
    if (!group_.state().store()->shards().several) return protocol::WatchCheck::kChanged;
  }
  session.watched.push_back({.key = {}, .seen = {.db = commands::WatchedKey::kNeverKnown}});
  session.unobserved_change = store::Change::kUnknown;
  return protocol::WatchCheck::kLeaderAborts;
}

void ProxiedClients::attach(Session& session, const protocol::AttachClient& request, resp::Writer& reply) {
  ProxyLink link{.client_id = request.client_id, .handshake_us = now_.monotonic_us};
  link.client_uses_tls = request.uses_tls.value_or(false);
  const auto subject = [&link] { return "client " + std::to_string(link.client_id); };
  if (link.client_id == 0 || planted::is(planted::Bug::kRequestAfterSessionEnd)) {
    link.client_id = new_client_id();
  } else if (!protocol::is_proxied_id(link.client_id) || sessions_.find_client(link.client_id) != nullptr ||
             !proofs_.is_valid_ticket(session, subject(), request.ticket.value_or(0))) {
    return reply.error(text_of(protocol::Refusal::kIdTaken));
  } else {
    link.inherited_index = group_.raft()->last_index().value;
    if (request.waited_ms != 0) link.wait_began_us = earlier_by(session.connected_ms * 1000 + 1000, request.waited_ms);
    link.wait_rank = request.rank;
    expected_pops_ = std::max(expected_pops_, link.wait_rank >> kRankBits);
    last_return_us_ = now_.monotonic_us;
  }
  sessions_.link(session, link);
  const store::Store* const store = group_.state().store();
  const std::int64_t wall_ms = store == nullptr ? 0 : store->to_wall_ms(group_.clock_ms());
  protocol::Attached attached{.term = group_.raft()->term().value,
                              .client_id = link.client_id,
                              .authenticated = session.authenticated,
                              .wall_ms = static_cast<std::uint64_t>(wall_ms),
                              .version = protocol::Attached::kVersion};
  if (session.on_standalone_link()) attached.credential = std::to_string(proofs_.ticket_for(session, subject()));
  reply.simple(protocol::to_line(attached));
  if (link.client_id != request.client_id) tickets_.issue(session);
  if (transferring_) note(session, protocol::note::Transfer{});
}

// Only the request right after the handshake counts, because a proxy forwards its client's requests after that one.
void ProxiedClients::introduce(Session& session, const protocol::SetAddress& address, resp::Writer& reply) {
  if (session.command_number != session.proxy.handshake_request + 1) return reply.error(kOnlyForProxies);
  if (session.on_standalone_link()) {  // the host stays that of the proxy, which may not name another
    const ClientAddress link = session.address();
    const std::uint64_t port = resp::parse_uint64(address.peer.substr(address.peer.rfind(':') + 1)).value_or(0);
    session.set_client_address(link.peer.substr(0, link.peer.rfind(':') + 1) + std::to_string(port), link.local);
  } else {
    session.set_client_address(address.peer, address.local);
  }
  reply.ok();
}

// Handles the forms with which a proxy follows the cluster. Only the proxy port of this process may report a mismatch.
void ProxiedClients::serve_watcher(const Session& session, Arguments arguments, resp::Writer& reply) {
  if (const auto question = protocol::parse<protocol::AskView>(arguments)) {
    reports_.update(session, question->report);
    return view_.describe(session, reply);
  }
  if (protocol::parse<protocol::Ping>(arguments)) return reply.ok();
  const auto mismatch = protocol::parse<protocol::ReportMismatch>(arguments);
  if (!mismatch || session.proxy.watches) return reply.error("ERR syntax error");
  proofs_.note_mismatch(mismatch->expected_identity, mismatch->address, mismatch->reason);
  reply.ok();
}

bool ProxiedClients::confirm_mark(const Session& session, Arguments arguments) {
  const auto request = protocol::parse<protocol::ConfirmMark>(arguments);
  if (!request || !is_watcher(session)) return false;
  if (group_.raft() != nullptr && !group_.removed()) group_.feed(raft::ConfirmMark{request->mark});
  return true;
}

std::uint64_t ProxiedClients::new_client_id() {
  const store::Store* const store = group_.state().store();
  const bool sharded = store != nullptr && store->shards().several;
  const std::uint64_t stride = sharded ? protocol::kShardedIdStride : 1;
  const std::uint64_t base =
      sharded ? 2 * protocol::kProxiedIdBase + store->shards().self % stride : protocol::kProxiedIdBase;
  next_client_id_ = std::max(next_client_id_, base + (group_.raft()->term().value << 32));
  while (sessions_.find_client(next_client_id_) != nullptr) next_client_id_ += stride;
  return std::exchange(next_client_id_, next_client_id_ + stride);
}

bool ProxiedClients::missed_messages(const Session& session, const protocol::CheckMissed& request) {
  return !events_.has_guarantee(session) &&
         events_.missed_messages().any_for(session, request.gap_ms, request.bytes_received,
                                           store::Steps(group_.state().breather()));
}

void ProxiedClients::closed(const Session& session) {
  if (session.proxy.watches) reports_.closed(session);
  const bool has_lost_link = session.address().on_link && !session.half_closed && !session.closing;
  if (!has_lost_link || session.proxy.link == nullptr || !session.subscribed() || !group_.leading()) return;
  events_.missed_messages().subscriber_lost(session, now_.monotonic_us);
}

// Returns true if a watched key has changed or expired since the client's original WATCH at log index `index`, on an
// earlier leader. The proxy has just repeated the WATCH on this node, which detects only later changes.
bool ProxiedClients::watched_keys_changed(const Session& session, std::uint64_t index, std::uint64_t expiry_ms) const {
  store::Steps steps(group_.state().breather());
  return std::ranges::any_of(session.watched, [&](const Watched& watched) {
    steps.step();
    // `index` says nothing about a key that another shard serves, or has served since.
    const store::SlotTable& slots = group_.state().store()->shards().slots;
    if (watched.shard != store::kNoShard) return true;
    if (slots.active() && slots.at(store::slot_of(watched.key)).arrived > index) return true;
    if (expiry_ms != 0 && expiry_ms <= group_.clock_ms()) return true;
    return commands::watched_key_changed(*group_.state().store(), {.db = watched.seen.db, .index = index}, watched.key);
  });
}

// ---- Notes: push messages that tell a proxy about the state of its connection

template <class Note>
void ProxiedClients::note(Session& session, const Note& note) {
  if (session.accepts_notes()) pushes_.send(session, protocol::encode_note(note));
}

void ProxiedClients::describe_watches(Session& session, std::string_view description) {
  note(session, protocol::note::Watches{description});
}

void ProxiedClients::offer_session(Session& session) {
  note(session, protocol::note::Renew{});
}

void ProxiedClients::pop_blocked(Session& session) {
  if (session.proxy.link != nullptr) session.proxy.link->blocked_rank = ++last_rank_;
  report_blocked(session);
}

// The proxy passes on a client's disconnect only when it knows that no later request will run.
void ProxiedClients::report_blocked(Session& session) {
  if (session.proxy.sharded || !session.input.empty()) note(session, protocol::note::Blocked{});
}

void ProxiedClients::report_paused(Session& session) {
  note(session, protocol::note::Paused{});
}

void ProxiedClients::pop_interrupted(Session& session, std::uint64_t count) {
  if (session.proxy.link == nullptr) return;
  note(session, protocol::note::Rank{std::min(count, kPopCountMax) << kRankBits | session.proxy.link->blocked_rank});
}

// Tells the proxy how to resend a blocked XREAD to the next leader. `resolved` is the request with each "$" replaced by
// the stream id that it stood for.
void ProxiedClients::read_blocked(Session& session, Arguments resolved) {
  if (session.proxy.link != nullptr) note(session, protocol::note::RetryAs{resp::encode_request(resolved)});
}

void ProxiedClients::key_watched(Session& session) {
  if (session.proxy.link == nullptr) return;
  const commands::WatchedKey& seen = session.watched.back().seen;
  // The note for the first watched key already gave the proxy the log index. Later keys need a note only if they have
  // an expiry time.
  if (seen.deadline_ms == 0 && session.watched.size() > 1) return;
  note(session, protocol::note::Watched{seen.index, static_cast<std::uint64_t>(seen.deadline_ms)});
}

void ProxiedClients::watches_verified(Session& session) {
  note(session, protocol::note::Verified{group_.state().applied().value});
}

void ProxiedClients::tracking_redirected(Session& receiver) {
  if (receiver.proxy.link == nullptr || std::exchange(receiver.proxy.link->receives_invalidations, true)) return;
  note(receiver, protocol::note::Invalidations{});
}

// ---- The old leader

void ProxiedClients::turn() {
  tickets_.turn();
  if (!held_.empty() && (now_.monotonic_us >= next_step_us() || !group_.leading())) release();
  const bool transferring = group_.raft_leads() && group_.raft()->transfer_target().value != 0;
  if (!std::exchange(transferring_, transferring) && transferring) {
    for (const auto& [id, session] : sessions_.linked()) note(*session, protocol::note::Transfer{});
  }
  if (!must_name_successor_ || !(group_.leader_known() || group_.removed())) return;
  must_name_successor_ = false;
  moves_until_us_ = now_.monotonic_us + kMovesMax_us;
  for (const auto& [id, session] : sessions_.linked()) {
    note(*session, protocol::note::Moved{group_.removed() ? std::string() : view_.leader_address(*session)});
  }
}

bool ProxiedClients::awaits_moves() const {
  const bool successor_known = must_name_successor_ ? group_.leader_known() : now_.monotonic_us < moves_until_us_;
  return successor_known && std::ranges::any_of(sessions_.linked(), [](const auto& one) {
           return one.second->accepts_notes() && !one.second->closing && one.second->last_command != "shutdown";
         });
}

// ---- The new leader

void ProxiedClients::term_began() {
  term_began_us_ = now_.monotonic_us;
  expected_pops_ = returned_pops_ = 0;
  must_name_successor_ = true;
  events_.missed_messages().term_began(now_.monotonic_us);
}

bool ProxiedClients::may_hold() const {
  return now_.monotonic_us < term_began_us_ + kReturnMax_us;
}

bool ProxiedClients::awaits_subscribers() const {
  return may_hold() && now_.monotonic_us < std::max(term_began_us_ + kReturnMin_us, last_return_us_ + kReturnPause_us);
}

// The previous leader's counts stay until its subscribers have had time to return. Every node stores the counts.
bool ProxiedClients::may_log_subscribers() const {
  constexpr std::size_t kLoggedNamesMax = 65536;
  return !awaits_subscribers() && pubsub_.history().counts().size() <= kLoggedNamesMax;
}

std::uint64_t ProxiedClients::returns_end_us() const {
  const std::uint64_t pause_us = returned_pops_ < expected_pops_ ? kMissingPopPause_us : kReturnPause_us;
  return std::min(last_return_us_ + pause_us, term_began_us_ + kReturnMax_us);
}

// Resuming takes several time slices, so an early release could hold the first pops again and let the later ones pass.
std::uint64_t ProxiedClients::next_step_us() const {
  return held_.empty() ? ~std::uint64_t{0} : std::max(release_us_, returns_end_us());
}

// A logged message need not wait for its subscribers, because they get it from the backlog.
bool ProxiedClients::concerns_other_connections(const Session& session, const commands::Command& command,
                                                Arguments arguments) const {
  if (command.id == commands::CommandId::kClientTracking) {
    return std::ranges::any_of(arguments, [](auto word) { return commands::equals_ignoring_case(word, "redirect"); });
  }
  if (command.where == commands::Where::kForward) return !publishers_.logs_publish(session);
  return command.has(commands::kSeesOtherClients);
}

// Holds commands briefly after a leader change. Clients that were blocked on the previous leader must block again in
// their old order, and before any other proxied client accesses the data.
bool ProxiedClients::hold(Session& session, const commands::Command& command, Arguments arguments) {
  if (subscribers_.hold(session, command)) return true;
  std::uint64_t rank = kUnranked;
  if (ProxyLink* const link = session.proxy.link.get(); link != nullptr && commands::may_block(command)) {
    if (link->wait_request == 0) {
      link->wait_request = session.command_number;
      if (link->wait_rank != 0) {
        ++returned_pops_;
        last_return_us_ = now_.monotonic_us;
      }
    }
    if (link->wait_request == session.command_number && link->wait_rank != 0) rank = link->wait_rank;
  }
  if (!may_hold()) return false;
  const std::uint64_t latest_us = term_began_us_ + kReturnMax_us;
  std::uint64_t until_us = returns_end_us();
  if (concerns_other_connections(session, command, arguments) ||
      script_may_count_subscribers(group_, command, arguments)) {
    until_us = std::max(until_us, term_began_us_ + kReturnMin_us);
  } else if (rank == kUnranked) {
    const bool touches_data = command.where == commands::Where::kLeader || command.id == commands::CommandId::kExec;
    if (!touches_data || held_.empty() || held_.begin()->first == kUnranked) return false;
  }
  if (now_.monotonic_us >= until_us) return false;
  release_us_ = std::min(until_us, held_.empty() ? latest_us : release_us_);
  session.hold(Hold::kPaused);
  held_.emplace(rank, session.id());
  return true;
}

// Resumes all held sessions. A session that still has to wait is held again when its command is parsed again.
void ProxiedClients::release() {
  for (const auto& [rank, id] : std::exchange(held_, {})) {
    Session* const session = sessions_.find(id);
    if (session == nullptr) continue;
    // As in Redis, a blocked client that has disconnected pops nothing.
    rank != kUnranked && session->half_closed ? closer_.kill(*session) : ready_.resume(*session, Hold::kPaused);
  }
}

}  // namespace redraft::replica
