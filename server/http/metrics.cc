#include "server/http/metrics.h"

#include "base/check.h"

namespace redraft::http {
namespace {

enum Command : std::size_t { kInfo, kCluster, kConfig, kSpikes, kCommands, kStages, kSlowCount, kSlow, kCommandCount };

}  // namespace

std::vector<Words> metrics_commands() {
  return {{"INFO", "EVERYTHING"},
          {"CLUSTER", "INFO"},
          {"CONFIG", "GET", "maxclients", "maxmemory", "io-threads", "repl-backlog-size", "client-output-buffer-limit"},
          {"LATENCY", "LATEST"},
          {"LATENCY", "HISTOGRAM"},
          {"LATENCY", "HISTOGRAM", "log-sync", "log-commit", "log-apply"},
          {"SLOWLOG", "LEN"},
          {"SLOWLOG", "GET", "1"}};
}

std::string metrics(const std::vector<Reply>& replies, const std::string& read_error, const EventLog& events,
                    bool show_arguments) {
  ensure(replies.empty() || replies.size() == kCommandCount, "the node answers all commands for the metrics or none");
  Exposition page;
  const bool up = !replies.empty() && !is_error(replies[kInfo].get());
  page.family("redis_up", "gauge", "Whether the node answers.");
  page.sample(up ? 1 : 0);
  if (!up) {
    add_health_metrics(Info(), read_error, page);
    return page.result();
  }
  const auto reply_to = [&](Command command) {
    return is_error(replies[command].get()) ? nullptr : replies[command].get();
  };
  const NodeReplies node{.info = Info(text_of(reply_to(kInfo))),
                         .cluster = Info(text_of(reply_to(kCluster))),
                         .config = reply_to(kConfig),
                         .spikes = reply_to(kSpikes),
                         .commands = reply_to(kCommands),
                         .stages = reply_to(kStages),
                         .slow_count = reply_to(kSlowCount),
                         .slow = reply_to(kSlow),
                         .show_arguments = show_arguments};
  add_redis_metrics(node, page);
  add_raft_metrics(node, page);
  add_shard_metrics(node.info, page);
  add_event_metrics(node.info, events, page);
  add_health_metrics(node.info, read_error, page);
  return page.result();
}

}  // namespace redraft::http
