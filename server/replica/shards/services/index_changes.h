#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/shards/commit/commit_protocol.h"
#include "server/replica/shards/link/shard_calls.h"

namespace redraft::replica {

// Runs FT.CREATE and the other changes of search definitions on all shards (docs/internals/shards.md, "Searches"). Any
// node sends the command to the home shard's leader. That leader runs one change at a time, as a split command that
// locks the definitions of every shard. Keys are locked only for a drop that deletes documents.
class IndexChanges {
 public:
  // Both references must outlive this object.
  IndexChanges(ShardCalls& calls, CommitProtocol& protocol);

  // Runs a whole command, from any node. `finish` gets the encoded reply for the client.
  void change(std::span<const std::string_view> command, std::function<void(std::string_view reply)> finish);
  // Call it in each event loop iteration, after committed entries were applied.
  void turn();

 private:
  struct Request;
  struct Change {
    std::vector<std::string> command;
    ShardCalls::Answer finish;
    std::uint64_t term = 0;
    std::uint64_t round = 0;  // the read barrier after which the change may be refused without locks
    std::uint64_t give_up_us = 0;
    std::optional<AttemptId> attempt = {};
  };

  void serve(const Request& request, const ShardCalls::Answer& finish);
  // These functions return the outcome once the change has ended.
  [[nodiscard]] std::optional<CallReply> advance(Change& change);
  [[nodiscard]] std::optional<CallReply> begin_attempt(Change& change);
  [[nodiscard]] std::optional<CallReply> follow_commit(const Change& change, const Attempts::Attempt& attempt) const;
  [[nodiscard]] bool may_commit(const Attempts::Attempt& attempt) const;
  void commit(Change& change);
  void end_attempt(Change& change);

  ShardCalls& calls_;
  CommitProtocol& protocol_;
  std::deque<Change> changes_;  // on the home shard's leader; only the first is in progress
};

}  // namespace redraft::replica
