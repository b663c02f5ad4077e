#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/multiplex/multiplexer.h"
#include "server/proxy/host.h"
#include "server/proxy/link/opening.h"

namespace redraft::proxy {

// The proxy's end of its link to one node (docs/internals/proxy-protocol.md#opening-a-link). The class connects and
// proves the link whenever a client needs it, and decides in which order the waiting clients get their streams.
class Link {
 public:
  enum class State : std::uint8_t { kDown, kOpening, kOpen };
  // A client that waits for a stream.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    [[nodiscard]] virtual bool is_idle() const = 0;
    // Called when it is the client's turn, or the attempt has failed. The waiter must call `leave`.
    virtual void proceed() = 0;
  };
  using Place = std::list<Waiter*>::iterator;
  using Failure = Opening::Failure;
  // Sends a mark to a follower of the link's node (docs/internals/decisions/0040-read-marks.md).
  using Confirm = std::function<void(std::uint64_t mark)>;

  // An empty `address` is that of this process's node. `name` tells the node which earlier link this one replaces.
  Link(Host& host, Credentials& credentials, store::ShardId shard, std::string address, std::string name)
      : host_(host), credentials_(credentials), shard_(shard), address_(std::move(address)), name_(std::move(name)) {}

  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] State state() const { return streams_ != nullptr && streams_->ended() ? State::kDown : state_; }
  [[nodiscard]] bool is_ready() const { return state() == State::kOpen; }
  // Returns true if the node is there, even if it is too busy to answer.
  [[nodiscard]] bool reaches_node() const;
  // Returns true if the link has just fallen silent, or an attempt to open it has just failed.
  [[nodiscard]] bool is_failing() const;
  // Returns why the last attempt has failed, or the link has ended in silence. The reason is empty otherwise.
  [[nodiscard]] const Failure& failure() const { return failure_; }

  [[nodiscard]] Place join(Waiter& waiter);
  void leave(Place place) { waiters_.erase(place); }
  // Requires kOpen.
  [[nodiscard]] std::unique_ptr<multiplex::ByteStream> open_stream() { return streams_->open(); }
  // Count the idle clients whose handshakes are in flight. Only a few are, so that they delay no busy client.
  void begin_idle_handshake() { ++idle_handshakes_; }
  void end_idle_handshake() { --idle_handshakes_; }
  // Connects although no client waits, but not often.
  void keep_up();
  // Makes a mark follow the reads, unless `confirm` is empty.
  void confirm_with(Confirm confirm) { confirm_ = std::move(confirm); }

  // A route is the address of a node that relays the link, or an empty string for a direct connection.
  [[nodiscard]] const std::string& route() const { return route_; }
  // Sets the routes that the link tries in turn when it fails. There must be one at least.
  void set_routes(std::vector<std::string> routes) { routes_ = std::move(routes); }
  [[nodiscard]] const std::string& route_after(const std::string& route) const;
  // Ends the link, and opens it again on another route. Must not be called from a socket's callback.
  void reroute(std::string route, std::string reason);
  // Returns why the link has last left the direct route.
  [[nodiscard]] const std::string& detour_reason() const { return detour_reason_; }
  // Counts the ends and failed attempts that did not come at once, and so may be timeouts.
  [[nodiscard]] std::uint64_t timeouts() const { return timeouts_; }

  // Call these in each event loop iteration, outside the sockets' callbacks: before and after the clients act.
  void step();
  void flush();
  [[nodiscard]] bool has_work() const;
  // Handles timeouts. Returns false if the link has not been needed for a while. `may_pause` lets the heartbeats pause.
  [[nodiscard]] bool advance(std::uint64_t election_timeout_ms, bool may_pause, std::size_t extra_credit_max);

 private:
  void enter(State state);
  void connect();
  void continue_opening();
  void fail(Failure failure);
  void count_timeout();
  void set_route(std::string route, std::string reason);
  [[nodiscard]] bool admits_idle_waiter() const;

  Host& host_;
  Credentials& credentials_;
  const store::ShardId shard_;
  const std::string address_;
  const std::string name_;

  State state_ = State::kDown;
  std::optional<std::uint64_t> entered_ms_;  // when the state began; unset before the first attempt
  std::uint64_t needed_ms_ = host_.now_ms();
  Failure failure_;
  std::uint64_t failed_ms_ = 0;
  bool was_silent_ = false;                // the last open link has ended in silence
  std::optional<std::uint64_t> ended_ms_;  // when the last open link has ended by itself

  std::vector<std::string> routes_{""};
  std::string route_;
  std::string detour_reason_;
  std::uint64_t timeouts_ = 0;

  std::optional<Opening> opening_;                   // while it is kOpening
  std::unique_ptr<multiplex::Multiplexer> streams_;  // while it is kOpen
  std::optional<LinkProof> proof_;                   // of the open link to another process
  std::uint64_t proof_checked_ms_ = 0;

  Confirm confirm_;
  // No follower has been sent this mark or a later one. The start is random, so that no other link has the same marks.
  std::uint64_t mark_ = host_.random_number() / 2 + 1;

  std::list<Waiter*> waiters_;
  std::size_t idle_handshakes_ = 0;
};

}  // namespace redraft::proxy
