#include "server/replica/clients/client_budget.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kLargeHolderBytes = std::size_t{256} << 10;
constexpr std::size_t kSmallHolderBytes = std::size_t{8} << 10;
// A holder has stalled if it moves less than this fraction of its memory in a second, and less than kPromptBytes.
constexpr std::uint64_t kProgressPerSecond = 32;
constexpr std::uint64_t kPromptBytes = std::uint64_t{1} << 20;
// Clients are served only between long commands, so a second counts only after this many event loop iterations.
constexpr std::uint64_t kTurnsPerSecondMin = 8;
// How long the first waiter waits for memory that nobody frees. Stalled clients are closed before the longer time.
constexpr std::uint64_t kShortPatience_us = 200'000;
constexpr std::uint64_t kLongPatience_us = 5'000'000;
constexpr std::uint64_t kEvictionInterval_us = 1000;
constexpr std::size_t kThrottledPerTurn = 32;
constexpr std::uint64_t kFreeBytesPerInputByte = 16;

// Returns true if the session's memory will be freed without any action of its client.
bool waits_for_node(const Session& session) {
  return session.unsent() <= Session::kUnsentMin && session.output_at_host == 0 && !session.idle() &&
         !session.waits() && session.budget.name_bytes + session.budget.watched_bytes < kLargeHolderBytes;
}

// Among clients of similar size, those that have stalled or leave output unread are closed before those that work, such
// as the publisher whose subscribers lag.
std::size_t eviction_weight(const Session* session) {
  if (session->budget.stall.is_stalled()) return 4 * session->memory();
  // The socket has not been offered this turn's replies yet, so a short one is no sign of a slow client.
  const std::size_t unsent = session->unsent();
  const bool lags = session->subscribed() || session->output_at_host != 0 || unsent > Session::kUnsentMin;
  if (lags) return session->memory() + 3 * unsent;
  return session->memory() / (unsent != 0 || waits_for_node(*session) ? 2 : 1);
}

std::size_t request_bytes(const Session& session) {
  return session.input.size() + session.transaction.commands.size() + session.arena.size();
}

std::uint64_t traffic_of(const Session& session) {
  return session.traffic.bytes_in() + session.bytes_out;
}

std::uint64_t bytes_moved_by_large_transfers(Sessions& sessions) {
  std::uint64_t moved = 0;
  sessions.for_each([&](const Session& session) {
    if (request_bytes(session) + session.unsent() < kLargeHolderBytes) return;
    moved += session.budget.stall.moved(traffic_of(session));
  });
  return moved;
}

// A client is not to blame for its small share of a busy network. A slow client that holds up all other large transfers
// leaves the network idle.
void check_progress(Session& session, bool matters, bool network_is_busy) {
  const std::uint64_t share = std::min<std::uint64_t>(session.memory() / kProgressPerSecond, kPromptBytes);
  const bool is_excused =
      !matters || waits_for_node(session) || session.is_queued_at_proxy || (network_is_busy && session.waits_for_link);
  session.budget.stall.check(traffic_of(session), network_is_busy ? 1 : share + 1, is_excused);
}

void free_empty_buffers(Session& session) {
  if (session.input.empty()) {
    session.input.reset();
    session.parser.reset();
  }
  for (std::string* const buffer : {&session.output(), &session.arena, &session.transaction.commands}) {
    if (buffer->empty()) buffer->shrink_to_fit();
  }
}

bool is_in_flight(const Session& session, std::uint64_t request) {
  if (session.command_number < request) return !session.held();
  return !session.pending.empty() && session.pending.front().number <= request && !session.waits();
}

}  // namespace

ClientBudget::ClientBudget(const ClientServices& services, const RunningCommand& running, Closer& closer)
    : ClientComponent(services),
      shard_links_(services.peers.shard_links()),
      machine_(services.group.machine_memory()),
      running_(running),
      closer_(closer),
      waiting_(host_, sessions_, client_waits::kMemoryBudget),
      throttled_(host_, sessions_, client_waits::kNextIteration) {}

void ClientBudget::connected(Session& session) {
  machine_.note_growth(kSmallBytes);
  session.writer().set_gate(
      [this, &session](std::size_t size, std::size_t more) { return may_grow_reply(session, size, more); });
}

void ClientBudget::received(Session& session, std::size_t bytes) {
  // The last bytes of a request cause copies of all of it.
  bytes = std::max(bytes, std::min<std::size_t>(session.input.size(), kSmallBytes));
  machine_.note_growth(3 * bytes);
  // Requests are copied again when they run, and no client can be closed before the turn ends.
  turn_input_bytes_ += bytes;
  const bool fits = turn_input_bytes_ < machine_.free_budget() / kFreeBytesPerInputByte;
  if (!fits && !group_.applying() && !session.address().on_link) throttled_.add(session);
}

void ClientBudget::resume_throttled() {
  turn_input_bytes_ = 0;
  for (std::size_t left = std::min(throttled_.size(), kThrottledPerTurn); left > 0; --left) throttled_.end_first_wait();
}

// ---- Admission

// Without its turn, a session overtakes nobody, and leaves `kept_free` bytes to the one whose turn it is.
bool ClientBudget::passes(const Session& session, std::uint64_t bytes, std::uint64_t kept_free) {
  if (session.budget.turn == Turn::kNone && !waiting_.empty()) return false;
  if (session.budget.turn == Turn::kNone) bytes += kept_free;
  if (bytes > free_bytes()) machine_.sample();
  return bytes <= free_bytes();
}

// A read can run again. Any other reply or message cannot wait, so a refusal closes the client.
bool ClientBudget::may_grow_reply(const Session& session, std::size_t size, std::size_t more) {
  const bool is_small = size < Session::kUnsentMin + kSmallBytes;  // Backpressure then holds the next request
  const bool is_running = running_.session == session.id() && !is_small;
  const std::size_t capacity = session.output().capacity();
  if (size > capacity && machine_.process().mappable_bytes != UINT64_MAX) {  // ulimit counts the whole new buffer
    more = std::max(size, 2 * capacity);
    if (more > kPayloadMax) machine_.sample();
    if (more > std::max(machine_.process().mappable_bytes, free_bytes() / 8)) return false;
  }
  if (is_running && !group_.applying() && !session.pending.empty()) {
    if (!passes(session, more, machine_.budget() / 2)) return false;
  } else {
    // A message goes to thousands of clients at once, and the proxy port copies it for each of them after this check.
    std::uint64_t quarters = is_small ? 3 : 2;
    if (session.subscribed() || session.monitor) quarters = is_small ? 2 : 0;
    if (more > machine_.free_with_quarters(quarters)) machine_.sample();
    if (more > machine_.free_with_quarters(quarters)) return false;
  }
  machine_.note_growth(more);
  return true;
}

ClientBudget::Admission ClientBudget::admit_input(Session& session, std::uint64_t held, std::uint64_t missing) {
  if (held + missing > request_bytes_max()) return Admission::kRefuse;
  if (passes(session, missing, machine_.budget() / 4 * 3)) return Admission::kPropose;
  return wait(session, {.bytes = missing, .receives = true});
}

ClientBudget::Admission ClientBudget::admit_write(Session& session, std::uint64_t bytes, std::uint64_t reply_bytes) {
  const bool has_waited = session.budget.turn != Turn::kNone && receiver_ != session.id();
  if (passes(session, has_waited ? bytes : bytes + reply_bytes, machine_.budget() / 2)) return Admission::kPropose;
  return wait(session, {.bytes = bytes, .reply_bytes = reply_bytes});
}

ClientBudget::Admission ClientBudget::retry_read(Session& session, std::uint64_t bytes) {
  if (session.output().size() <= kPayloadMax) session.output().shrink_to_fit();
  machine_.sample();
  if (bytes > machine_.budget() || group_.applying()) return Admission::kRefuse;
  // A read that lacks working memory knows only a lower bound of its needs, so each attempt asks for more.
  const bool had_turn = session.budget.turn != Turn::kNone;
  return wait(session, {.bytes = had_turn ? std::max(bytes, 2 * free_bytes()) : bytes});
}

ClientBudget::Admission ClientBudget::wait(Session& session, const Need& need) {
  const Turn turn = std::exchange(session.budget.turn, Turn::kNone);
  if (turn == Turn::kLastTry) return Admission::kRefuse;
  if (waiting_.empty()) progress_us_ = now_.monotonic_us;
  waiting_.add(session, turn == Turn::kGiven ? QueueEnd::kFront : QueueEnd::kBack, need);
  return Admission::kWait;
}

void ClientBudget::reserve(Session& session, std::uint64_t bytes) {
  session.budget.turn = Turn::kNone;
  reservations_.push_back({session.id(), session.command_number, bytes});
  reserved_ += bytes;
}

void ClientBudget::reserve_for_shards(Session& session, std::uint64_t bytes) {
  session.budget.turn = Turn::kNone;
  reserved_for_shards_ += bytes;
  reserved_ += bytes;
}

void ClientBudget::free_for_shards(std::uint64_t bytes) {
  ensure(bytes <= reserved_for_shards_ && reserved_for_shards_ <= reserved_, "only reserved memory is freed");
  reserved_for_shards_ -= bytes;
  reserved_ -= bytes;
  progress_us_ = now_.monotonic_us;
}

// ---- Turns

void ClientBudget::end_turns() {
  for (; !reservations_.empty(); reservations_.pop_front()) {
    const Reservation& oldest = reservations_.front();
    const Session* const session = sessions_.find(oldest.session);
    if (session != nullptr && is_in_flight(*session, oldest.request)) break;
    reserved_ -= oldest.bytes;
  }
  Session* const receiver = receiver_ == kNoSession ? nullptr : sessions_.find(receiver_);
  // A write that waits for memory for its data may need what the waiting clients hold.
  if (receiver != nullptr && receiver->budget.turn != Turn::kNone && !receiver->held(Hold::kSlowReader) &&
      !receiver->held(Hold::kMemory) && (receiver->transaction.open || receiver->command_number == received_request_)) {
    return;
  }
  if (receiver != nullptr) receiver->budget.turn = Turn::kNone;
  receiver_ = kNoSession;
}

ClientBudget::Turn ClientBudget::turn_of(const Need& need) const {
  const std::uint64_t budget = machine_.budget();
  const std::uint64_t wanted = need.bytes + need.reply_bytes;
  if (!need.receives && wanted + budget / 2 <= free_bytes()) return Turn::kGiven;
  if (receiver_ != kNoSession) return Turn::kNone;
  const std::uint64_t waited_us = excess(now_.monotonic_us, progress_us_);
  const bool is_quiet = reserved_ == 0 && host_.unsent_to_clients() <= budget / 8 && waited_us > 0;
  if (is_quiet && need.bytes <= free_bytes()) return Turn::kGiven;
  if (wanted < free_bytes() && (need.receives || waited_us > kShortPatience_us)) return Turn::kGiven;
  if (reserved_for_shards_ != 0) return Turn::kNone;  // those requests end in any case, however slow the link is
  const bool is_hopeless = is_quiet && free_bytes() >= budget / 4 * 3;
  return waited_us > (is_hopeless ? kShortPatience_us : kLongPatience_us) ? Turn::kLastTry : Turn::kNone;
}

// Returns the waiter to resume, or the end if there is none. The first waiter may need memory that later waiters hold
// in partial requests. Such a waiter runs first if it needs little more memory, and is also the first to be refused.
WaitingClients<ClientBudget::Need>::Position ClientBudget::next_waiter() const {
  const auto first = waiting_.begin();
  const Turn turn = sessions_.find(first->session) == nullptr ? Turn::kGiven : turn_of(first->need);
  if (turn == Turn::kGiven) return first;
  if (turn == Turn::kNone && (receiver_ != kNoSession || reserved_ != 0)) return waiting_.end();
  const auto holder = std::ranges::find_if(waiting_, [&](const auto& waiter) {
    const auto& [id, need] = waiter;
    const Session* const session = sessions_.find(id);
    const std::uint64_t held = session == nullptr ? 0 : request_bytes(*session);
    if (turn == Turn::kLastTry) return held >= kLargeHolderBytes && turn_of(need) != Turn::kNone;
    return held > kSmallBytes && (!need.receives || need.bytes <= held) && turn_of(need) == Turn::kGiven;
  });
  return holder == waiting_.end() && turn == Turn::kLastTry ? first : holder;
}

void ClientBudget::release(const std::function<void(Session&)>& resume) {
  ++turns_since_judged_;
  end_turns();
  resume_throttled();
  // Small requests and replies are not reported one by one, but there may be thousands of them.
  const std::uint64_t traffic = statistics_.bytes_in.total + statistics_.bytes_out.total + host_.unsent_to_clients();
  if (traffic - noted_traffic_ > kLargeHolderBytes)
    machine_.note_growth(std::min(excess(traffic, std::exchange(noted_traffic_, traffic)), machine_.buffer_bytes()));
  if (machine_.free_with_quarters(1) == 0) evict_largest();
  const std::uint64_t turn_us = excess(now_.monotonic_us, last_turn_us_);
  last_turn_us_ = now_.monotonic_us;
  if (waiting_.empty()) return;
  // No reply drains during a long command, so that time does not use up the patience of the waiters.
  progress_us_ = std::min(now_.monotonic_us, progress_us_ + excess(turn_us, kShortPatience_us));
  if (receiver_ == kNoSession) machine_.sample();
  const Slice slice(host_);
  for (std::size_t left = waiting_.size(); left > 0 && !slice.over(); --left, end_turns()) {
    const auto next = next_waiter();
    if (next == waiting_.end()) return;
    const Need need = next->need;
    const Turn turn = turn_of(need);
    if (next == waiting_.begin() && turn != Turn::kLastTry) progress_us_ = now_.monotonic_us;
    Session* const session = waiting_.end_wait(next);
    if (session == nullptr) continue;
    if (need.receives) {
      receiver_ = session->id();
      received_request_ = session->command_number;
    }
    session->budget.turn = turn;
    resume(*session);
    if (!need.receives) session->budget.turn = Turn::kNone;
  }
}

// ---- Eviction

void ClientBudget::tick(bool writes_wait, bool writes_advance) {
  if (!machine_.known()) return;
  const bool is_exhausted = machine_.free_budget() == 0 || (writes_wait && !writes_advance);
  exhausted_s_ = machine_.is_automatic() && is_exhausted ? exhausted_s_ + (writes_wait ? 1 : 0) : 0;
  const bool is_short = machine_.free_budget() == 0 || writes_wait ||
                        (!waiting_.empty() && now_.monotonic_us > progress_us_ + 2 * kShortPatience_us);
  const bool is_half_used = machine_.free_budget() < machine_.budget() / 2;
  const bool judges = turns_since_judged_ >= kTurnsPerSecondMin;
  if (judges) turns_since_judged_ = 0;
  const bool network_is_busy = judges && bytes_moved_by_large_transfers(sessions_) > kPromptBytes;
  std::uint64_t held = 0;
  const ClientLimit& limit = client_limits::kShortNode;
  Victims<Session> stalled(limit);
  Session* stalled_receiver = nullptr;
  sessions_.for_each([&](Session& session) {
    if (is_half_used) free_empty_buffers(session);
    const std::size_t memory = session.memory();
    held += memory;
    if (!judges) return;
    const bool matters = memory >= (is_half_used ? kSmallHolderBytes : kLargeHolderBytes) || session.id() == receiver_;
    check_progress(session, matters, network_is_busy);
    if (!is_short || !session.budget.stall.has_outlasted(limit) || limit.spares(session.no_evict)) return;
    stalled.add(session, memory, memory, session.no_evict);
    if (session.id() == receiver_) stalled_receiver = &session;
  });
  evict_stalled(stalled, stalled_receiver);
  const std::size_t unsent = host_.unsent_to_clients();
  if (unsent + kPromptBytes < std::exchange(unsent_at_tick_, unsent)) progress_us_ = now_.monotonic_us;
  // The size of some memory is not known: half-written replies, large requests, large messages to other shards, and the
  // copies of snapshots.
  const StateMachine& state = group_.state();
  if (unsent > kPayloadMax || !waiting_.empty() || state.fragments().bytes() != 0) return;
  if (shard_links_.has_queued() || group_.snapshots().busy()) return;
  machine_.measure_overhead(held + reserved_ + group_.unapplied_bytes() + state.store()->session_table().reply_bytes());
}

// Closes the largest ones until the others hold too little to be the cause, and the one that keeps its turn.
void ClientBudget::evict_stalled(Victims<Session>& stalled, Session* receiver) {
  std::vector<Session*> chosen = stalled.choose([this](std::uint64_t left, std::uint64_t bytes) {
    const bool is_spared = bytes < kLargeHolderBytes && machine_.free_with_quarters(1) != 0;
    return left > machine_.budget() / (is_spared ? 2 : 8);
  });
  if (receiver != nullptr && !std::ranges::contains(chosen, receiver)) chosen.push_back(receiver);
  for (Session* const session : chosen) evict(*session);
}

// Frees the clients' empty buffers. If the clients still exceed their budget by half of the node's own memory, closes
// the largest clients. Small clients are closed only if they hold enough together to be the cause.
void ClientBudget::evict_largest() {
  if (now_.monotonic_us < next_eviction_us_) return;
  next_eviction_us_ = now_.monotonic_us + kEvictionInterval_us;
  Victims<Session> holders(client_limits::kFullNode);
  sessions_.for_each([&](Session& session) {
    free_empty_buffers(session);
    if (session.evicted || (session.closing && session.unsent() == 0 && session.pending.empty())) return;
    holders.add(session, session.memory(), eviction_weight(&session), session.no_evict);
  });
  machine_.sample();
  if (machine_.free_with_quarters(2) != 0) return;
  const std::uint64_t wanted = (machine_.free_with_quarters(3) == 0 ? 4 : 2) * machine_.buffer_bytes();
  const auto must_go = [held = holders.held(), wanted](std::uint64_t left, std::uint64_t bytes) {
    return held - left < wanted && (bytes >= kLargeHolderBytes || left >= wanted);
  };
  for (Session* const session : holders.choose(must_go)) evict(*session);
}

// Closer tells a proxy not to send the client's requests again, but that message would wait behind unread replies.
void ClientBudget::evict(Session& session) {
  host_.log(LogLevel::kWarning,
            fmt::format("Closing client id={} addr={}, which holds {} KB: this node lacks memory, since {}",
                        session.id(), session.address().peer, session.memory() >> 10, machine_.describe_shortage()));
  session.evicted = session.unsent() != 0;
  if (!session.evicted) ++statistics_.evicted_clients;
  closer_.kill(session);
}

}  // namespace redraft::replica
