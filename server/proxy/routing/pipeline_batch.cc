#include "server/proxy/routing/pipeline_batch.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "resp/reply_scanner.h"
#include "server/proxy_protocol/refusals.h"

namespace redraft::proxy {
namespace {

// A batch is applied in one turn of a leader's event loop.
constexpr std::size_t kBatchCommandsMax = 4096;
constexpr std::size_t kBatchBytesMax = std::size_t{512} << 10;
// Replies are kept until all shards have answered, so the number of reads grows only while their replies are small.
constexpr std::size_t kBatchReadsMax = 1024;
constexpr std::size_t kSmallReplyBytes = std::size_t{512} << 10;
// The time of a round trip to a leader, and of a commit, in the same unit.
constexpr std::size_t kRoundTripCost = 1;
constexpr std::size_t kCommitCost = 4;
constexpr std::size_t kBatchCost = 5 * kCommitCost;
// This many consecutive commands for one shard are faster without the locks of a batch.
constexpr std::size_t kLongRun = 128;

}  // namespace

RequestGroup* PipelineBatch::begin(std::deque<RequestGroup>& groups, std::size_t first, const ShardDirectory& routes) {
  members_.clear();
  if (permission_ == Permission::kDenied) return nullptr;
  std::size_t reads = 0;
  std::size_t bytes = 0;
  std::size_t runs = 0;
  std::size_t cost = 0;
  bool run_writes = false;
  for (std::size_t i = first; i < groups.size() && members_.size() < kBatchCommandsMax && reads < reads_max_; ++i) {
    RequestGroup& group = groups[i];
    bytes += group.bytes.size();
    if (!group.batchable || group.progress != RequestGroup::Progress::kWaiting || bytes > kBatchBytesMax) break;
    if (members_.empty() || routes.owner_of(group.slot) != routes.owner_of(members_.back()->slot)) {
      ++runs;
      cost += kRoundTripCost;
      run_writes = false;
    }
    if (runs == 1 && members_.size() == kLongRun) return nullptr;
    if (group.may_write && !std::exchange(run_writes, true)) cost += kCommitCost - kRoundTripCost;
    reads += group.may_write ? 0 : 1;
    members_.push_back(&group);
  }
  if (cost <= kBatchCost) return nullptr;

  transaction_ = {};
  transaction_.target = RequestGroup::Target::kSlot;
  transaction_.slot = members_.front()->slot;
  transaction_.exclusive = true;
  transaction_.bytes = "*1\r\n$5\r\nMULTI\r\n";
  if (permission_ == Permission::kUnknown) members_.clear();
  for (const RequestGroup* const member : members_) {
    transaction_.bytes += member->bytes;
    transaction_.may_write = transaction_.may_write || member->may_write;
  }
  transaction_.bytes += "*1\r\n$4\r\nEXEC\r\n";
  transaction_.count = members_.size() + 2;
  return &transaction_;
}

void PipelineBatch::adapt_to_reply(std::size_t reply_bytes) {
  const auto reads = static_cast<std::size_t>(std::ranges::count(members_, false, &RequestGroup::may_write));
  reads_max_ = reply_bytes > kSmallReplyBytes ? kReadsMin : std::clamp(2 * reads, reads_max_, kBatchReadsMax);
}

bool PipelineBatch::finish() {
  const RequestGroup transaction = std::exchange(transaction_, {});
  ensure(transaction.replies.size() == transaction.count, "a batch ends when each of its requests has a reply");
  std::string_view reply = transaction.replies.back();
  const bool has_run = reply.starts_with('*');
  if (members_.empty()) {
    permission_ = has_run ? Permission::kGranted : Permission::kDenied;
    return true;
  }
  if (transaction.replies.front() != "+OK\r\n") return false;
  if (has_run) adapt_to_reply(reply.size());
  const bool in_doubt = protocol::is_in_doubt(reply);
  resp::ReplyScanner scanner;
  scanner.split_next_array();
  if (has_run) reply.remove_prefix(scanner.scan(reply));
  for (RequestGroup* const member : members_) {
    if (has_run || (in_doubt && transaction.may_write)) {
      const std::string_view own = has_run ? reply.substr(0, scanner.scan(reply)) : reply;
      if (has_run) reply.remove_prefix(own.size());
      member->replies.assign(1, std::string(own));
      member->progress = RequestGroup::Progress::kAnswered;
    } else if (!protocol::is_misrouted(reply) || member == members_.front()) {
      member->batchable = false;
    }
  }
  return true;
}

}  // namespace redraft::proxy
