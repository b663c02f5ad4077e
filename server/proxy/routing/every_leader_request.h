#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/proxy/routing/request_groups.h"

namespace redraft::proxy {

// A command that the proxy sends to the leader of every shard, such as CLIENT LIST or SLOWLOG GET. The class merges the
// replies into the one that a single Redis would give.
//
// A proxied client has a connection to each shard that it uses, but only one of them may be subscribed, blocked or
// active. CLIENT LIST and CLIENT KILL with a filter therefore begin with a survey, which lists all connections. The
// command then leaves out all but the most active connection of each client.
class EveryLeaderRequest {
 public:
  // Call it each time before the group is sent.
  void begin(const RequestGroup& group);
  // Returns what to send to this shard in place of the client's request.
  [[nodiscard]] std::string request_for(ShardId shard, std::string_view request) const;
  void add(ShardId shard, std::string reply) { replies_[shard] = std::move(reply); }
  // Call it when all shards have answered. Returns true if that was the survey, and the group has to be sent again.
  [[nodiscard]] bool finish_survey(const RequestGroup& group);

  [[nodiscard]] bool has_reply() const { return step_ != Step::kSurvey && !replies_.empty(); }
  // Returns the client's reply. Requires `has_reply`.
  [[nodiscard]] std::string merge(const RequestGroup& group) const;

 private:
  enum class Step : std::uint8_t { kCommand, kSurvey, kSurveyed };

  Step step_ = Step::kCommand;
  bool lists_each_client_once_ = false;                   // the survey has succeeded
  std::map<ShardId, std::vector<std::string>> left_out_;  // client ids
  std::map<ShardId, std::string> replies_;
};

}  // namespace redraft::proxy
