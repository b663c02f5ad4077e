#include "server/proxy/watch/shard_log.h"

namespace redraft::proxy {
namespace {

// The nodes need a moment to notice that the leader has failed, and that is no fault of the proxy.
constexpr std::uint32_t kFailingTicksMax = 5;

}  // namespace

void ShardLog::note_leader(std::uint64_t term, const std::string& address) {
  if (term == 0 || std::exchange(term_, term) == term) return;
  host_.log(LogLevel::kNotice,
            "The leader" + of_shard_ + " is the node at " + address + ", in term " + std::to_string(term));
}

void ShardLog::note_error(const std::string& error) {
  if (failing_ticks_ == 0) failing_since_ms_ = host_.now_ms();
  failing_ticks_ = error.empty() ? 0 : failing_ticks_ + 1;
  const std::string previous = std::exchange(outage_, failing_ticks_ < kFailingTicksMax ? std::string() : error);
  if (outage_ == previous) return;
  if (!outage_.empty()) return host_.log(LogLevel::kWarning, "Outage" + of_shard_ + ": " + subject_ + ' ' + outage_);
  const std::string duration = std::to_string(host_.now_ms() - failing_since_ms_);
  host_.log(LogLevel::kNotice, "The outage" + of_shard_ + " has ended after " + duration + " ms");
}

}  // namespace redraft::proxy
