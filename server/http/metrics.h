#pragma once

#include <string>
#include <vector>

#include "server/http/exposition.h"
#include "server/http/info.h"
#include "server/http/reply.h"

namespace redraft::http {

// What `metrics` needs to know of the node, in the order of its replies.
[[nodiscard]] std::vector<Words> metrics_questions();
// The page for Prometheus. Without replies it says that the node does not answer. `read_error` is the result of the
// last readiness read. Error codes that look like data are shown only with `show_arguments` (http-show-arguments).
[[nodiscard]] std::string metrics(const std::vector<Reply>& replies, const std::string& read_error,
                                  bool show_arguments);

// Its parts. What oliver006/redis_exporter shows too has that exporter's names and labels, so that its dashboards
// and alerts work here; the rest begins with `redraft_`.
struct Facts {
  Info info;
  Info cluster;                        // CLUSTER INFO
  const redisReply* config = nullptr;  // nullptr here and below: refused
  const redisReply* spikes = nullptr;
  const redisReply* commands = nullptr;
  const redisReply* stages = nullptr;
  const redisReply* slow_count = nullptr;
  const redisReply* slow = nullptr;
  bool show_arguments = false;
};
// Out of what LATENCY HISTOGRAM says of one command; bounds in microseconds.
[[nodiscard]] Exposition::Buckets buckets_of(const redisReply* details);
void add_redis_metrics(const Facts& facts, Exposition& page);
void add_raft_metrics(const Facts& facts, Exposition& page);
void add_health_metrics(const Info& info, const std::string& read_error, Exposition& page);

}  // namespace redraft::http
