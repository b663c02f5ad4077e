#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <variant>

#include "base/check.h"
#include "server/replica/host.h"
#include "server/replica/subscribers/sessions.h"

namespace redraft::replica {

// How a client is slowed down while it waits for a resource.
struct ClientWait {
  Hold hold = Hold::kNone;      // it keeps the client's next request from running
  bool pauses_reading = false;  // the client's further input stays in the kernel
};

namespace client_waits {

// The log pipeline has no space for a write (Backpressure).
inline constexpr ClientWait kLogSpace{.hold = Hold::kBackpressure, .pauses_reading = true};
// A write does not fit under the limit for data (MemoryAdmission).
inline constexpr ClientWait kDataMemory{.hold = Hold::kMemory, .pauses_reading = false};
// A large request or reply does not fit into the clients' memory budget (ClientBudget).
inline constexpr ClientWait kMemoryBudget{.hold = Hold::kBudget, .pauses_reading = true};
// This event loop iteration has read as much input as that budget allows (ClientBudget).
inline constexpr ClientWait kNextIteration{.hold = Hold::kNone, .pauses_reading = true};

inline constexpr ClientWait kAll[] = {kLogSpace, kDataMemory, kMemoryBudget, kNextIteration};

}  // namespace client_waits

enum class QueueEnd : std::uint8_t { kBack, kFront };

// The clients that wait for one resource, in order of arrival. The owner of the resource decides whose wait ends.
// `Need` tells it how much a client waits for.
template <class Need = std::monostate>
class WaitingClients {
 public:
  struct Waiter {
    SessionId session = kNoSession;  // it may have been closed meanwhile
    [[no_unique_address]] Need need;
  };
  using Position = std::deque<Waiter>::const_iterator;

  WaitingClients(Host& host, Sessions& sessions, const ClientWait& wait)
      : host_(host), sessions_(sessions), wait_(wait) {}

  // A client that is already held for this resource keeps its place.
  void add(Session& session, QueueEnd at = QueueEnd::kBack, const Need& need = {}) {
    if (session.held(wait_.hold)) return;
    const Waiter waiter{session.id(), need};
    at == QueueEnd::kFront ? waiters_.push_front(waiter) : waiters_.push_back(waiter);
    session.hold(wait_.hold);
    if (wait_.pauses_reading) host_.pause_reading(session);
  }

  // Ends a client's wait. Returns the client, or null if it has been closed.
  Session* end_wait(Position position) {
    ensure(position != end(), "only a client that waits can end its wait");
    Session* const session = sessions_.find(position->session);
    waiters_.erase(position);
    if (session == nullptr) return nullptr;
    ensure(wait_.hold == Hold::kNone || session->held(wait_.hold), "a client is held for as long as it waits");
    session->release(wait_.hold);
    if (wait_.pauses_reading && !is_paused(*session)) host_.resume_reading(*session);
    return session;
  }
  Session* end_first_wait() { return end_wait(begin()); }

  [[nodiscard]] Position begin() const { return waiters_.begin(); }
  [[nodiscard]] Position end() const { return waiters_.end(); }
  [[nodiscard]] bool empty() const { return waiters_.empty(); }
  [[nodiscard]] std::size_t size() const { return waiters_.size(); }

 private:
  // The host has one pause for all waits, so the last of them must end it.
  [[nodiscard]] static bool is_paused(const Session& session) {
    const auto pauses = [&session](const ClientWait& wait) { return wait.pauses_reading && session.held(wait.hold); };
    return std::ranges::any_of(client_waits::kAll, pauses);
  }

  Host& host_;
  Sessions& sessions_;
  const ClientWait wait_;
  std::deque<Waiter> waiters_;
};

}  // namespace redraft::replica
