#include "server/net/clients/io_dispatcher.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <exception>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "base/prefetch.h"

namespace redraft::net {
namespace {

// The state of this many clients fits into the L1 cache.
constexpr std::size_t kPrefetchedAtOnce = 16;
constexpr std::size_t kUsualRequest = 256;  // bytes

// A client's state has dropped out of the CPU cache since its last request. Prefetch it in stages, because each object
// holds the address of the next.
void prefetch_clients(const io::Threads& threads) {
  std::array<io::IoEvent, kPrefetchedAtOnce> space{};
  const std::span<const io::IoEvent> next = threads.peek(space);
  for (const io::IoEvent& event : next) prefetch(event.socket);
  for (const io::IoEvent& event : next) prefetch(event.socket->client, sizeof(Client));
  for (const io::IoEvent& event : next) {
    if (event.socket->client != nullptr) prefetch(&event.socket->client->session(), sizeof(replica::Session));
  }
  for (const io::IoEvent& event : next) {
    if (event.socket->client == nullptr) continue;
    replica::Session& session = event.socket->client->session();
    prefetch(session.input.space().data(), std::min<std::size_t>(event.size, kUsualRequest));
    session.parser.prefetch();
    prefetch(session.pending.next_slot(), sizeof(replica::Pending));
    prefetch(session.arena.data());
  }
}

}  // namespace

void IoDispatcher::start(uv_loop_t* loop, std::size_t count, std::uint64_t active_min,
                         const std::function<void()>& woken) {
  if (count == 0) return;
  active_min_ = active_min;
  offloading_ = active_min == 0;
  threads_ = std::make_unique<io::Threads>(loop, count, woken);
}

// Hysteresis keeps sockets from moving back as soon as the load drops slightly.
void IoDispatcher::update_offloading() {
  const std::uint64_t served = std::exchange(served_, 0);
  const std::uint64_t turns = std::exchange(turns_, 0);
  if (threads_ == nullptr || active_min_ == 0) return;
  offloading_ = turns > 0 && served * (offloading_ ? 2 : 1) >= turns * active_min_;
}

void IoDispatcher::deliver_events() {
  if (threads_ == nullptr) return;
  threads_->fetch();
  io::IoEvent event{};
  while (!deferred_.empty()) {
    const std::string_view bytes = deferred_.take(event);
    Client* client = event.socket->client;
    if (--event.socket->deferred_events == 0 && client != nullptr) client->resume(Client::Pause::kScript);
    deliver(event, bytes);
  }
  std::string_view bytes;
  for (std::size_t delivered = 0;; ++delivered) {
    if (delivered % kPrefetchedAtOnce == 0) prefetch_clients(*threads_);
    if (!threads_->next(event, bytes)) return;
    event.socket->deferred_events > 0 ? defer(event, bytes) : deliver(event, bytes);
  }
}

void IoDispatcher::deliver(const io::IoEvent& event, std::string_view bytes) {
  Client* client = event.socket->client;
  if (client == nullptr) return threads_->finish(event);
  try {
    client->handle_event(event, bytes);
  } catch (const std::exception& error) {
    failed_(*client, error.what());
  }
}

// Defers an event to the next event loop iteration, keeping the order of events.
void IoDispatcher::defer(const io::IoEvent& event, std::string_view bytes) {
  Client* client = event.socket->client;
  if (event.socket->deferred_events++ == 0 && client != nullptr) client->pause(Client::Pause::kScript);
  deferred_.add(event, bytes);
}

void IoDispatcher::serve_idle_clients(const std::function<void(Client&)>& flush) {
  if (threads_ == nullptr) return;
  threads_->fetch();
  io::IoEvent event{};
  std::string_view bytes;
  while (threads_->next(event, bytes)) {
    Client* client = event.socket->client;
    const bool served = client == nullptr || (client->reading() && client->session().idle());
    if (!served || event.socket->deferred_events > 0) {
      defer(event, bytes);
      continue;
    }
    deliver(event, bytes);
    if (client != nullptr) flush(*client);
  }
  threads_->send();
}

}  // namespace redraft::net
