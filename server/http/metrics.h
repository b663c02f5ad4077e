#pragma once

#include <string>
#include <vector>

#include "server/http/events.h"
#include "server/http/exposition.h"
#include "server/http/info.h"
#include "server/http/reply.h"

namespace redraft::http {

// Returns the commands whose replies `metrics` takes, in order.
[[nodiscard]] std::vector<Words> metrics_commands();
// Returns the metrics page for Prometheus. If `replies` is empty, the page says that the node does not answer.
// `read_error` is the result of the last readiness read. Error codes that may contain user data are shown only with
// `show_arguments` (http-show-arguments).
[[nodiscard]] std::string metrics(const std::vector<Reply>& replies, const std::string& read_error,
                                  const EventLog& events, bool show_arguments);

// The node's replies, as input for the functions below. Metrics that oliver006/redis_exporter also has use its names
// and labels, so that its dashboards and alerts work here. All other names begin with `redraft_`.
struct NodeReplies {
  Info info;
  Info cluster;  // CLUSTER INFO
  // Each of the following replies is nullptr if the node refused the command.
  const redisReply* config = nullptr;
  const redisReply* spikes = nullptr;
  const redisReply* commands = nullptr;
  const redisReply* stages = nullptr;
  const redisReply* slow_count = nullptr;
  const redisReply* slow = nullptr;
  bool show_arguments = false;
};
// Extracts the buckets of one command from the reply of LATENCY HISTOGRAM. The bounds are in microseconds.
[[nodiscard]] Exposition::Buckets buckets_of(const redisReply* details);
void add_redis_metrics(const NodeReplies& replies, Exposition& page);
void add_raft_metrics(const NodeReplies& replies, Exposition& page);
void add_shard_metrics(const Info& info, Exposition& page);
void add_event_metrics(const Info& info, const EventLog& events, Exposition& page);
void add_health_metrics(const Info& info, const std::string& read_error, Exposition& page);

}  // namespace redraft::http
