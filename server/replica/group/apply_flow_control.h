#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "raft/message.h"

namespace redraft::replica {

// Flow control that limits a leader to the speed at which its followers apply. A follower with too large a backlog
// acknowledges nothing new beyond a given index, which closes the leader's send window. Its newest acknowledgement
// is held here until it has caught up.
class ApplyFlowControl {
 public:
  // Returns the AppendEntriesReply to send in place of `envelope`. While `slow` is true, its match index may be
  // lowered to `limit`.
  [[nodiscard]] raft::Envelope pass(raft::Envelope envelope, raft::LogIndex limit, bool slow) {
    auto& reply = std::get<raft::AppendEntriesReply>(envelope.message);
    if (reply.term != term_) acknowledged_ = raft::LogIndex{};
    term_ = reply.term;
    const raft::LogIndex allowed = std::max(acknowledged_, limit);
    if (slow && reply.match_index > allowed) {
      held_back_ = envelope;
      reply.match_index = allowed;
    }
    acknowledged_ = std::max(acknowledged_, reply.match_index);
    return envelope;
  }
  // Returns the acknowledgement that was held back, unless the term has changed since.
  [[nodiscard]] std::optional<raft::Envelope> release(raft::Term term) {
    std::optional<raft::Envelope> envelope = std::exchange(held_back_, std::nullopt);
    return term == term_ ? envelope : std::nullopt;
  }

 private:
  std::optional<raft::Envelope> held_back_;
  raft::Term term_;
  raft::LogIndex acknowledged_;  // the highest match index sent in term_
};

}  // namespace redraft::replica
