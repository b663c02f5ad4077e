#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/commands/context.h"
#include "server/commands/letter_case.h"
#include "server/commands/memory/memory_budget.h"
#include "server/store/idempotency_table.h"
#include "server/store/session_table.h"

namespace redraft::commands {

// Bounds for memory that a command needs only while it runs. The machines bound every reply and all working memory.
// maxmemory also bounds the commands that can name one value many times, such as MGET or SORT with GET.

inline constexpr std::string_view kOverFreeMemory =
    "OOM the reply or the working memory of this command is too large for the free memory.";
inline constexpr std::string_view kOverTransientMax =
    "OOM the reply or the working memory of this command is too large for 'maxmemory'.";
// Only entries without kMachineBudget get this error. It is not -OOM, because clients take -OOM to mean that nothing
// has changed.
inline constexpr std::string_view kReplyDropped =
    "ERR The command was executed, but its reply is too large for 'maxmemory'.";

// Returns true if the reply can be much larger than the request.
[[nodiscard]] [[gnu::always_inline]] inline bool may_return_values(const Command& command,
                                                                   std::span<const std::string_view> arguments) {
  if (command.id != CommandId::kSet) {
    return command.has(kReturnsValues) || (command.is(kReadonly) && !command.has(kCostsItsArguments));
  }
  return arguments.size() > 3 && std::ranges::any_of(arguments.subspan(3), [](std::string_view option) {
           return equals_ignoring_case(option, "get");
         });
}

// Returns what one logged request may take for its reply and as working memory.
[[nodiscard]] inline std::uint64_t request_memory_max(const Context& context) {
  return context.budget != nullptr && context.has(Feature::kMachineBudget) ? context.budget->request_bytes()
                                                                           : kNoTransientMax;
}

// Calls `run` for the context's command, and replies with -OOM instead if it needs more than `bytes`. A write announces
// its needs before it changes anything (Context::need). The reply of a read is measured while it is written.
void run_within(Context& context, std::uint64_t bytes, auto run) {
  const resp::Writer::Deferred start = context.reply.defer();
  const bool is_read = context.command->is(kReadonly);
  const std::uint64_t outer = std::exchange(context.memory_left, bytes);
  bool fits = false;
  if (is_read) context.reply.set_limit(bytes);
  try {
    run(context);
    fits = !is_read || context.reply.nominal_size(start) <= bytes;
  } catch (const MemoryShortage&) {  // answered below
  }
  if (is_read) context.reply.set_limit(kNoTransientMax);
  context.memory_left = outer;
  if (fits) return;
  context.reply.rollback(start);
  context.reply.error(kOverFreeMemory);
}

// A reply that every node stores for a CLIENT ONCE id or a session, and that is then passed on to `client`.
struct StoredReply {
  StoredReply(const resp::Writer& client, bool resp3)
      : writer(buffer, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2) {
    // Whether an id keeps its reply must not depend on this node's memory.
    writer.set_gate([&gate = client.gate()](std::size_t size, std::size_t more) {
      return size <= store::IdempotencyTable::kReplyMax || !gate || gate(size, more);
    });
  }
  [[nodiscard]] std::optional<std::string_view> text_for_id() const {
    return writer.text_since(start, store::IdempotencyTable::kReplyMax);
  }

  std::string buffer;
  resp::Writer writer;
  resp::Writer::Deferred start = writer.defer();
};

// The gate for replies that no client of this node reads. It keeps only those that a session may store.
[[nodiscard]] inline bool is_storable_size(std::size_t size, std::size_t /*more*/) {
  return size <= store::SessionTable::kReplyMax;
}

[[nodiscard]] inline std::uint64_t transient_max(const Context& context) {
  const bool limited = context.budget != nullptr && context.budget->limit().bytes != 0 &&
                       (!context.applying || context.has(Feature::kTransientMemoryLimit));
  return limited ? context.budget->limit().transient_max() : kNoTransientMax;
}

// Counts the bytes that a command copies before it changes data or replies, and enforces a limit on them.
class WorkingMemory {
 public:
  explicit WorkingMemory(Context& context) : context_(context), bytes_max_(transient_max(context)) {}

  // Counts `bytes` and returns false once the limit is exceeded. The first call that fails replies with an error.
  [[nodiscard]] bool add(std::uint64_t bytes) {
    if (exceeded()) return false;
    bytes_ += bytes;
    exceeded() ? context_.reply.error(kOverTransientMax) : context_.need(bytes);
    return !exceeded();
  }
  [[nodiscard]] bool exceeded() const { return bytes_ > bytes_max_; }

 private:
  Context& context_;
  std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
};

// Replaces a reply that has grown too large for maxmemory with an error. It has no effect on a write that announces its
// reply (kMachineBudget). Below that level, a write makes all of its changes whatever happens to its reply.
class ReplyBound {
 public:
  // Construct it before the first byte of the reply is written.
  explicit ReplyBound(Context& context, bool is_announced = false)
      : reply_(context.reply),
        start_(context.reply.defer()),
        begin_(context.reply.size()),
        bytes_max_(is_announced && context.has(Feature::kMachineBudget) ? kNoTransientMax : transient_max(context)) {}

  // Returns false, and discards the reply written so far, once the reply has grown too large. Call it before writing
  // each element.
  bool check() {
    dropped_ = dropped_ || reply_.size() - begin_ > bytes_max_;
    if (dropped_) reply_.rollback(start_);
    return !dropped_;
  }
  // Replies with the error for a reply that is too large. A read calls this and stops when `check` returns false.
  void refuse() { reply_.error(kOverTransientMax); }
  // If the reply was discarded, replies with an error and returns true. A write calls this after all its changes.
  bool replace_if_dropped() {
    if (!dropped_) return false;
    reply_.rollback(start_);
    reply_.error(kReplyDropped);
    return true;
  }

 private:
  resp::Writer& reply_;
  resp::Writer::Deferred start_;
  std::size_t begin_;
  std::uint64_t bytes_max_;
  bool dropped_ = false;
};

}  // namespace redraft::commands
