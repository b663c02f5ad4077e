#include "server/http/metrics.h"

#include "base/check.h"

namespace redraft::http {
namespace {

enum Question : std::size_t { kInfo, kCluster, kConfig, kSpikes, kCommands, kStages, kSlowCount, kSlow, kQuestions };

}  // namespace

std::vector<Words> metrics_questions() {
  return {{"INFO", "EVERYTHING"},
          {"CLUSTER", "INFO"},
          {"CONFIG", "GET", "maxclients", "maxmemory", "io-threads", "repl-backlog-size", "client-output-buffer-limit"},
          {"LATENCY", "LATEST"},
          {"LATENCY", "HISTOGRAM"},
          {"LATENCY", "HISTOGRAM", "log-sync", "log-commit", "log-apply"},
          {"SLOWLOG", "LEN"},
          {"SLOWLOG", "GET", "1"}};
}

std::string metrics(const std::vector<Reply>& replies, const std::string& read_error, bool show_arguments) {
  ensure(replies.empty() || replies.size() == kQuestions, "the node answers all questions for the metrics or none");
  Exposition page;
  const bool up = !replies.empty() && !is_error(replies[kInfo].get());
  page.family("redis_up", "gauge", "Whether the node answers.");
  page.sample(up ? 1 : 0);
  if (!up) {
    add_health_metrics(Info(), read_error, page);
    return page.result();
  }
  const auto said = [&](Question question) {
    return is_error(replies[question].get()) ? nullptr : replies[question].get();
  };
  const Facts facts{.info = Info(text_of(said(kInfo))),
                    .cluster = Info(text_of(said(kCluster))),
                    .config = said(kConfig),
                    .spikes = said(kSpikes),
                    .commands = said(kCommands),
                    .stages = said(kStages),
                    .slow_count = said(kSlowCount),
                    .slow = said(kSlow),
                    .show_arguments = show_arguments};
  add_redis_metrics(facts, page);
  add_raft_metrics(facts, page);
  add_health_metrics(facts.info, read_error, page);
  return page.result();
}

}  // namespace redraft::http
