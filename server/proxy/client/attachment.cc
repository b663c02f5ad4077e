#include "server/proxy/client/attachment.h"

#include "base/check.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {

std::string Attachment::begin(std::optional<Handshake::InterruptedWait> wait) {
  ensure(!open() && !handshake_.pending(), "a stream is opened only after the previous one was left");
  if (phase_ == Phase::kLeft) phase_ = Phase::kSearching;
  return handshake_.begin(wait);
}

bool Attachment::accept(const ClientSide& client) {
  ensure(!open() && !wants_another(), "a node accepts a client once, on a stream that has not been left");
  // A node holds a handshake during an election. If it wins, only its term shows that the leader has changed.
  if (client.gave_up() && phase_ == Phase::kFirstContact && handshake_.term() > expected_term_) return false;
  phase_ = Phase::kOpen;
  return true;
}

void Attachment::note_restored() {
  ensure(open(), "only a leader that has accepted the client gets its state");
  if (departure_ == Departure::kLost) departure_ = Departure::kUnplanned;
}

void Attachment::on_note(const protocol::Note& note) {
  if (note.as<protocol::note::Transfer>()) notices_.transferring = true;
  if (note.as<protocol::note::Paused>()) notices_.paused = true;
  if (const auto moved = note.as<protocol::note::Moved>()) notices_.successor = moved->leader;
}

void Attachment::note_refusal(std::string_view refusal) {
  const std::optional<protocol::Moved> moved = protocol::Moved::parse(refusal);
  leader_ = moved ? moved->address : notices_.successor.value_or("");
}

void Attachment::await_router(std::uint64_t now_ms) {
  constexpr std::uint64_t kRouterWait_ms = 1000;
  awaits_router_until_ms_ = now_ms + kRouterWait_ms;
}

void Attachment::note_unreachable() {
  if (phase_ == Phase::kFirstContact) phase_ = Phase::kSearching;
}

void Attachment::note_cut_off() {
  note_unreachable();
  departure_ = Departure::kLost;
}

void Attachment::note_lost() {
  departure_ = open() || departure_ == Departure::kLost ? Departure::kLost : Departure::kUnplanned;
  leader_.clear();
}

void Attachment::leave(bool is_restored) {
  if (open() && is_restored && departure_ != Departure::kLost) {
    departure_ = notices_.transferring ? Departure::kPlanned : Departure::kUnplanned;
  }
  notices_ = {};
  handshake_.abandon();
  phase_ = Phase::kLeft;
}

bool Attachment::is_too_late_for(const ClientSide& client) const {
  return client.half_closed() && (client.gave_up() || departure_ != Departure::kPlanned);
}

bool Attachment::is_abandoned_by(const ClientSide& client) const {
  if (!client.half_closed()) return false;
  return searching() ? client.gave_up() || departure_ == Departure::kLost : client.gave_up() && paused();
}

}  // namespace redraft::proxy
