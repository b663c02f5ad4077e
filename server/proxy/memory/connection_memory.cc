#include "server/proxy/memory/connection_memory.h"

#include <algorithm>

#include "base/check.h"
#include "server/proxy/client/request_kinds.h"

namespace redraft::proxy {
namespace {

bool begins_with_many_short_requests(std::string_view input) {
  constexpr std::size_t kMany = 64;
  constexpr std::size_t kShortRequest = 256;
  input = input.substr(0, kMany * kShortRequest);
  auto parser = resp::RequestParser::without_limits();
  for (std::size_t i = 0; i < kMany; ++i) {
    if (!begins_with_request(parser, input)) return false;
    input.remove_prefix(parser.consumed());
  }
  return true;
}

}  // namespace

void ConnectionMemory::set_limits(const Limits& limits) {
  RequestWriter& writer = connection_.writer();
  const bool gets_turn = limits.requests.forwards_long_request && !writer.limits().forwards_long_request;
  writer.set_limits(limits.requests);
  connection_.reader().set_whole_reply_max(limits.whole_reply_max);
  if (gets_turn) connection_.send_requests();
  // A buffer that doubles is copied each time, and leaves freed blocks of all sizes, which the allocator keeps.
  if (limits.has_reply_turn) connection_.reader().reserve(expected_reply());
}

bool ConnectionMemory::full(std::size_t bytes_max, bool knows_leader) const {
  const Attachment& attachment = connection_.attachment();
  const Replier::Outage& outage = connection_.replier().outage();
  const RequestWriter& writer = connection_.writer();
  const std::string_view unanswered = connection_.requests().unanswered();
  // After the first error, a client that disconnects resets the connection, which needs no reading to be seen.
  const std::size_t ahead_max = outage.has_refused ? Replier::kLeaderlessMax : protocol::kLeaderlessReadAheadMax;
  if (!attachment.open() && (attachment.searching() || !knows_leader) && unanswered.size() > ahead_max) {
    if (begins_with_many_short_requests(unanswered)) return true;
  }
  if (writer.output().size() > bytes_max) return true;
  if (unanswered.size() <= std::max(bytes_max, std::min(outage.read_to_refuse, kLongMessage))) return false;
  return !connection_.may_send() || connection_.requests().any_in_flight() || writer.is_held_back() ||
         writer.is_throttled();
}

// Returns the least size to which the buffer of the incomplete reply will grow.
std::size_t ConnectionMemory::expected_reply() const {
  const ReplyReader& reader = connection_.reader();
  if (!reader.collects_long_reply()) return reader.partial().size();
  return std::max(reader.partial().size(), std::min(reader.expected_size(), connection_.collected_max()));
}

// Returns the least size of the incomplete request if that is long, and nothing else keeps it from being sent or
// refused.
std::size_t ConnectionMemory::size_of_long_request() const {
  const RequestQueue& requests = connection_.requests();
  if (requests.buffer_size() == 0 || requests.any_in_flight() || connection_.writer().is_held_back()) return 0;
  if (connection_.replier().routed() != nullptr) return 0;  // the router counts it
  if (!connection_.may_send()) {
    const std::size_t wanted = connection_.replier().outage().read_to_refuse;
    return wanted > std::max(requests.unsent().size(), kLongMessage) ? wanted : 0;
  }
  const std::size_t size = std::max(requests.unsent().size(), connection_.writer().expected_size());
  return size > kLongMessage ? size : 0;
}

void ConnectionMemory::trim_and_count(std::size_t kept, MemoryUse& use) {
  RequestQueue& requests = connection_.requests();
  const RestorableState& state = connection_.state();
  const std::size_t long_request = size_of_long_request();
  // Both copies of the state keep the requests of a transaction.
  const std::size_t copies = state.sent().in_transaction() ? 2 : 0;
  if (long_request != 0) {
    ensure(long_request >= requests.unsent().size(), "a request is at least as long as what has arrived of it");
    use.expected_request += (1 + copies) * long_request;
    use.missing += long_request - requests.unsent().size();
  }
  (long_request != 0 ? use.partial_request : use.requests) += requests.buffer_size();
  use.requests += connection_.to_leader().size();
  use.to_copy += copies * std::min(requests.buffer_size(), ConnectionState::kTransactionMax);

  const std::size_t partial_reply = connection_.reader().partial().size();
  use.partial_replies += partial_reply;
  use.expected_replies += expected_reply();
  use.replies += connection_.client().output().size();
  const RoutedReplies* const routed = connection_.replier().routed();
  if (routed != nullptr && !routed->allows_parts()) use.to_copy += partial_reply;

  const std::size_t state_size = state.sent().memory() + state.answered().memory();
  use.state += state_size;
  use.to_copy += state_size;
  use.idle += requests.trim(kept) + trim_buffer(connection_.to_leader(), kept) +
              trim_buffer(connection_.client().output(), kept);
}

}  // namespace redraft::proxy
