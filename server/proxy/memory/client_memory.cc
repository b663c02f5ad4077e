#include "server/proxy/memory/client_memory.h"

#include <algorithm>
#include <utility>

#include "server/proxy/memory/buffers.h"

namespace redraft::proxy {
namespace {

constexpr std::size_t kMeasureEvery = std::size_t{4} << 20;  // bytes, while much memory is free
constexpr std::size_t kClientOverhead = std::size_t{8} << 10;
constexpr std::size_t kManyClients = 256;  // their names and subscriptions matter, which no MemoryUse counts

// Even a large machine collects no more replies at once than this.
constexpr std::size_t kReplyBudgetMax = std::size_t{32} << 20;
constexpr std::size_t kWholeReplyMax = std::size_t{64} << 20;
constexpr std::size_t kIdleBuffersMax = std::size_t{8} << 20;
constexpr std::size_t kExtraCreditMax = std::size_t{8} << 20;
// Clients write pipelines of any length, and requests sent before a disconnect must still run, so each may have much
// unanswered. It gets less once all clients together hold more than kGenerousMax.
constexpr std::size_t kGenerousMax = std::size_t{64} << 20;
constexpr std::size_t kUnansweredGenerous = std::size_t{16} << 20;
constexpr std::size_t kUnansweredUsual = std::size_t{1} << 20;
constexpr std::size_t kUnansweredLeast = std::size_t{4} << 10;

// How long complete messages may keep the long ones waiting. Unread replies may stay until their clients have got
// others, and requests may wait behind a blocked command.
constexpr std::uint32_t kReplyClogMax_ticks = 10;
constexpr std::uint32_t kRequestClogMax_ticks = 100;

}  // namespace

ClientMemory::Account::Account(ClientMemory& memory, const std::function<void()>& wake)
    : memory_(memory), requests_(memory.requests_, wake), replies_(memory.replies_, wake) {
  ++memory_.clients_;
  memory_.note_change(kClientOverhead);
}

ClientMemory::Account::~Account() {
  --memory_.clients_;
  memory_.held_ -= held_;
  memory_.idle_ -= idle_;
  memory_.note_change(held_ + kClientOverhead);
}

bool ClientMemory::Account::set(const MemoryUse& use) {
  ClientMemory& memory = memory_;
  requests_.set_goes_first(use.state > kLongMessage);
  requests_.set(use.partial_request, use.expected_request, use.requests);
  missing_ = use.missing;
  // While there is enough memory, neither slow subscribers nor a few very long replies may use up the budget of all.
  has_collected_ = use.partial_replies > kLongMessage || (has_collected_ && use.replies != 0);
  const std::size_t counted_max = memory.is_short_ ? SIZE_MAX : has_collected_ ? memory.replies_.budget() / 4 : 0;
  const std::size_t unread = std::min(use.replies, counted_max);
  replies_.set(use.partial_replies, use.partial_replies > kLongMessage ? use.expected_replies : 0, unread);
  const std::size_t held = use.held();
  const std::size_t growth = held + use.idle - std::min(held + use.idle, held_ + idle_);
  memory.held_ += held - std::exchange(held_, held);
  memory.idle_ += use.idle - std::exchange(idle_, use.idle);
  // Each step of a client copies some of its state, and one read of a link can advance thousands of clients.
  memory.note_change(memory.is_short_ ? std::max(growth, std::min(use.state, kLongMessage)) : growth);
  if (!memory.is_short_ || held <= kClientOverhead) return true;
  if (use.partial_request > std::max<std::uint64_t>(memory.capacity_ / 4 * 3, kMeasureEvery)) return false;
  if (growth != 0 && use.to_copy > std::max<std::uint64_t>(memory.free_, kUnansweredUsual)) return false;
  const bool is_cause =
      (memory.held_ > kMeasureEvery || memory.clients_ > kManyClients) && held >= memory.held_ / memory.clients_ / 2;
  // The unanswered requests of a proxy port have yet to be copied into its node's streams and query buffers, and both
  // the node and the port may keep them as names or subscriptions.
  const bool is_crowded_port = memory.shares_process_ && memory.clients_ > kManyClients;
  return !is_cause || memory.free_ > (is_crowded_port ? 4 * memory.requests_.complete() : 0);
}

// A turn covers one request. The client would hold whatever is read beyond that until its next turn.
std::size_t ClientMemory::Account::read_size_max() const {
  if (!memory_.requests_are_plenty() && !memory_.is_short_) return SIZE_MAX;
  return std::max(kLongMessage / 2, requests_.is_turn() ? missing_ : 0);
}

// The process can grow by several times the counted bytes, because a name or a subscription is kept in several copies.
void ClientMemory::note_change(std::size_t bytes) {
  unmeasured_ += bytes;
  const std::uint64_t interval = std::clamp<std::uint64_t>(free_ / 64, kMeasureEvery / 32, kMeasureEvery);
  if (unmeasured_ >= (is_short_ ? std::min<std::uint64_t>(interval, kMeasureEvery / 8) : interval)) measure();
}

void ClientMemory::measure() {
  unmeasured_ = 0;
  free_ = host_.free_memory();
  capacity_ = free_ + std::min<std::uint64_t>(held_ + idle_, UINT64_MAX - free_);
  is_short_ = held_ + idle_ + clients_ * kClientOverhead / 2 >= free_ / 4;
  requests_.set_budget(std::max<std::uint64_t>(capacity_ / 8, kUnansweredUsual));
  replies_.set_budget(std::min(requests_.budget(), kReplyBudgetMax));
}

void ClientMemory::tick() {
  if (is_short_) measure();
  requests_.tick();
  replies_.tick();
  requests_.set_ignores_clog(requests_.clogged_ticks() > kRequestClogMax_ticks);
  replies_.set_ignores_clog(replies_.clogged_ticks() > kReplyClogMax_ticks && !is_short_);
}

std::size_t ClientMemory::unanswered_max() const {
  if (requests_are_plenty()) return std::clamp(requests_.budget() / 2 / clients_, kUnansweredLeast, kUnansweredUsual);
  return held_ > kGenerousMax || is_short_ ? kUnansweredUsual : kUnansweredGenerous;
}

std::size_t ClientMemory::idle_buffer_max() const {
  if (is_short_) return 0;
  return idle_ > kIdleBuffersMax ? kUnansweredLeast : 2 * kLongMessage;
}

bool ClientMemory::passes_replies() const {
  return replies_.clogged_ticks() > kReplyClogMax_ticks;
}

std::size_t ClientMemory::whole_reply_max() const {
  if (passes_replies()) return 0;
  if (free_ < capacity_ / 16) return replies_.budget() / 4;
  return std::min<std::uint64_t>(kWholeReplyMax, capacity_ / (shares_process_ ? 5 : 2));
}

std::size_t ClientMemory::extra_credit_max() const {
  return std::min<std::uint64_t>(free_ / 32, kExtraCreditMax);
}

}  // namespace redraft::proxy
