#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/proxy_protocol/positions.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

// How far a subscriber has got in the messages of one shard's log. The next leader continues from there
// (docs/internals/proxy-protocol.md#subscribers).
class SubscriberPosition {
 public:
  void on_line(std::string_view line) {
    const protocol::MessagePosition position = protocol::parse_position(line);
    if (position.is_between_entries()) {
      progress_ = {position, 0};
    } else {
      announced_ = position;
    }
  }
  // Returns true if the next reply is the message whose position the leader has just sent.
  [[nodiscard]] bool expects_message() const { return announced_.has_value(); }
  // Call it for each push message that the client gets.
  void on_push() {
    if (!announced_) return;
    progress_ = {*announced_, *announced_ == progress_.position ? progress_.copies + 1 : 1};
    announced_.reset();
  }
  void on_stream_end() {
    announced_.reset();
    replay_is_paused_ = false;
  }
  // Says whether the leader holds older messages back for the changes of subscriptions that have waited for it.
  void set_replay_paused(bool paused) { replay_is_paused_ = paused; }
  [[nodiscard]] bool has_paused_replay() const { return replay_is_paused_; }

  // Records that the client counts as subscribed from this time on, although no leader of the shard knows that yet.
  void begin_at(std::uint64_t time_ms) { subscribed_ms_ = subscribed_ms_.value_or(time_ms); }

  [[nodiscard]] bool is_known() const { return progress_.position.index != 0 || subscribed_ms_; }
  [[nodiscard]] std::string request(std::uint64_t now_ms) const {
    return protocol::encode(
        protocol::SetPosition{progress_, now_ms - std::min(now_ms, subscribed_ms_.value_or(now_ms))});
  }

 private:
  protocol::MessageProgress progress_;
  std::optional<protocol::MessagePosition> announced_;
  std::optional<std::uint64_t> subscribed_ms_;
  bool replay_is_paused_ = false;
};

}  // namespace redraft::proxy
