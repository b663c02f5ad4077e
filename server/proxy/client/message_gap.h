#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

// The time during which messages could not reach a client. The next leader uses it to guess whether a subscriber has
// missed a message that has no position: with `proxy-publish relay`, or while the disk is full.
class MessageGap {
 public:
  void received(std::size_t bytes) { stream_bytes_ += bytes; }
  // While the proxy does not read for a subscriber, the node may hold messages that a crash would lose. The reply to a
  // later request proves that they have all arrived.
  void set_unread(bool unread) { lag_ = unread ? Lag::kPossible : Lag::kBeingChecked; }
  void on_later_reply() {
    if (lag_ == Lag::kBeingChecked) lag_ = Lag::kNone;
  }
  [[nodiscard]] bool may_lag() const { return lag_ != Lag::kNone; }

  // The gap lasts from the first call of either function until `end`. With `begin_in_stream`, the node may have sent
  // more than the proxy has received.
  void begin(std::uint64_t time_ms) { began_ms_ = began_ms_.value_or(time_ms); }
  void begin_in_stream(std::uint64_t time_ms) {
    if (!began_ms_) lost_stream_bytes_ = stream_bytes_;
    begin(time_ms);
  }
  void end() { began_ms_.reset(); }
  [[nodiscard]] bool has_begun() const { return began_ms_.has_value(); }
  void on_stream_end() {
    stream_bytes_ = 0;
    lag_ = Lag::kNone;
  }

  // Only the first leader that is asked learns how much has arrived on the lost stream.
  [[nodiscard]] std::optional<protocol::CheckMissed> take_question(std::uint64_t now_ms) {
    if (!began_ms_) return std::nullopt;
    return protocol::CheckMissed{now_ms - *began_ms_, std::exchange(lost_stream_bytes_, std::nullopt)};
  }

 private:
  enum class Lag : std::uint8_t { kNone, kPossible, kBeingChecked };

  Lag lag_ = Lag::kNone;
  std::uint64_t stream_bytes_ = 0;
  std::optional<std::uint64_t> began_ms_;
  std::optional<std::uint64_t> lost_stream_bytes_;
};

}  // namespace redraft::proxy
