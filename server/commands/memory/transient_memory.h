#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/memory/memory_budget.h"

namespace redraft::commands {

// Bounds for memory that a command needs only while it runs. Most replies are no larger than the data they show, and
// need no bound. The bounds are for commands that can name one value many times, such as MGET or SORT with GET.

inline constexpr std::string_view kOverTransientMax =
    "OOM the reply or the working memory of this command is too large for 'maxmemory'.";
// This error is not -OOM, because clients take -OOM to mean that nothing has changed.
inline constexpr std::string_view kReplyDropped =
    "ERR The command was executed, but its reply is too large for 'maxmemory'.";

inline constexpr std::uint64_t kNoTransientMax = std::numeric_limits<std::uint64_t>::max();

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
    if (exceeded()) context_.reply.error(kOverTransientMax);
    return !exceeded();
  }
  [[nodiscard]] bool exceeded() const { return bytes_ > bytes_max_; }

 private:
  Context& context_;
  std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
};

// Replaces a reply that has grown too large with an error. The size of a reply depends on the client's protocol, which
// only one node knows, so a write must make all of its changes whatever happens to its reply.
class ReplyBound {
 public:
  // Construct it before the first byte of the reply is written.
  explicit ReplyBound(Context& context)
      : reply_(context.reply),
        start_(context.reply.defer()),
        begin_(context.reply.out().size()),
        bytes_max_(transient_max(context)) {}

  // Returns false, and discards the reply written so far, once the reply has grown too large. Call it before writing
  // each element.
  bool check() {
    dropped_ = dropped_ || reply_.out().size() - begin_ > bytes_max_;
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
