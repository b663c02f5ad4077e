#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/client/client_side.h"
#include "server/proxy/client/handshake.h"
#include "server/proxy_protocol/notes.h"

namespace redraft::proxy {

// Where one client stands with the leaders of a shard: whether one has accepted it, how it left the last one, and
// which node to try next. From that, the class decides whether the requests of a client that has closed may still run.
//
//     kFirstContact --accept--> kOpen --leave--> kLeft --begin--> kSearching --accept--> kOpen
//
// A handshake that fails also leads to kLeft.
class Attachment {
 public:
  explicit Attachment(ClientOrigin origin) : handshake_(std::move(origin)) {}

  // ---- Arriving
  // Sets the term of the leader that is known when the client arrives, or 0 if none is.
  void expect_term(std::uint64_t term) { expected_term_ = term; }
  // Returns the first request of a new stream.
  [[nodiscard]] std::string begin(std::optional<Handshake::InterruptedWait> wait);
  // Call it when the handshake has succeeded. Returns false if this leader must not get the client's requests.
  [[nodiscard]] bool accept(const ClientSide& client);
  // Records that the leader has the connection's state.
  void note_restored();

  // ---- What the node says
  void note_heard(std::uint64_t time_ms) { heard_ms_ = std::max(heard_ms_, time_ms); }
  void on_note(const protocol::Note& note);
  void note_unpaused() { notices_.paused = false; }
  // Takes the next node to try from a refusal, or else from the note `moved`.
  void note_refusal(std::string_view refusal);
  void follow_successor() { leader_ = notices_.successor.value(); }
  void forget_successor() { notices_.successor.reset(); }
  // Records that the leader has named another shard, of which the proxy is about to learn. For a while the client's
  // requests are then kept for the router.
  void await_router(std::uint64_t now_ms);
  void note_router() { awaits_router_until_ms_ = 0; }

  // ---- Leaving
  // Records that the last known leader could not be reached.
  void note_unreachable();
  // Records that the link to the leader is failing.
  void note_cut_off();
  // Records that the stream has broken or timed out. `leave` must follow.
  void note_lost();
  // `is_restored` says whether the node had the connection's state.
  void leave(bool is_restored);

  [[nodiscard]] auto& handshake(this auto& self) { return self.handshake_; }
  [[nodiscard]] bool open() const { return phase_ == Phase::kOpen; }
  [[nodiscard]] bool searching() const { return phase_ == Phase::kLeft || phase_ == Phase::kSearching; }
  // Returns true if the proxy must reconnect: to `leader()`, or to its own node if that address is empty.
  [[nodiscard]] bool wants_another() const { return phase_ == Phase::kLeft; }
  [[nodiscard]] const std::string& leader() const { return leader_; }
  [[nodiscard]] std::uint64_t term() const { return open() ? handshake_.term() : 0; }
  // Returns the last time at which everything that a node had for the client is known to have arrived.
  [[nodiscard]] std::uint64_t heard_ms() const { return heard_ms_; }
  // Returns true if the node has announced a leadership transfer, and so is expected to answer all requests.
  [[nodiscard]] bool transferring() const { return notices_.transferring; }
  [[nodiscard]] bool has_successor() const { return notices_.successor.has_value(); }
  // Returns true if CLIENT PAUSE holds the oldest request.
  [[nodiscard]] bool paused() const { return notices_.paused; }
  [[nodiscard]] bool follows_transfer() const { return searching() && departure_ == Departure::kPlanned; }
  [[nodiscard]] bool awaits_router(std::uint64_t now_ms) const { return now_ms < awaits_router_until_ms_; }

  // Returns true if no other leader may get the client's requests, because a client that has given up on a write may
  // have made a newer one elsewhere. One that closed right after sending is still served after a planned transfer.
  [[nodiscard]] bool is_too_late_for(const ClientSide& client) const;
  // Returns true if the client has closed, and its oldest request must not run any more.
  [[nodiscard]] bool is_abandoned_by(const ClientSide& client) const;

 private:
  enum class Phase : std::uint8_t {
    kFirstContact,  // no node has accepted, refused or failed yet
    kOpen,          // the node has accepted the handshake
    kLeft,          // the proxy has to connect to another node
    kSearching,     // a node has refused or failed, and the proxy tries the next one
  };
  // How the stream to the last leader has ended.
  enum class Departure : std::uint8_t {
    kUnplanned,
    kPlanned,  // the leader had announced a transfer
    kLost,     // it broke, timed out or could not be made, and no leader has the connection's state yet
  };
  // The notes of the present node.
  struct Notices {
    bool transferring = false;
    bool paused = false;
    std::optional<std::string> successor;
  };

  Phase phase_ = Phase::kFirstContact;
  Departure departure_ = Departure::kUnplanned;
  Handshake handshake_;
  Notices notices_;
  std::string leader_;
  std::uint64_t expected_term_ = 0;
  std::uint64_t heard_ms_ = 0;
  std::uint64_t awaits_router_until_ms_ = 0;
};

}  // namespace redraft::proxy
