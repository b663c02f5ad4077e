#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/commands/context.h"
#include "server/commands/refusal.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/shards/mixed_steps.h"

namespace redraft::replica {

class StateMachine;

inline constexpr std::uint64_t kCopiesOfPartReplies = 8;  // on their way to the coordinator and to its client

// Returns the memory that the context's command may take, after replies of the nominal size `reply_bytes` on its shard.
[[nodiscard]] std::uint64_t step_memory_max(const commands::Context& context, std::uint64_t reply_bytes);

// Runs one shard's steps of a request in the mixed form, and collects their replies. It serves no blocked clients.
class PartRunner {
 public:
  PartRunner(StateMachine& state, Replies& node, const commands::Context& outer, bool resp3);

  // Call it first if the steps were rehearsed. None of them is then refused for its size.
  void trust_rehearsal();
  // Runs any step but kValues. With `shown`, MONITOR, the statistics and client-side caching see its command.
  void run(const PartStep& step, bool shown);
  // Runs a command with the surroundings of borrowed keys.
  void run_borrowed(const PartStep& step, commands::Surroundings& surroundings, bool shown);
  // Adds the reply of a command that the coordinator has decided.
  void add_reply(std::string_view reply);
  // Shows a command as if it had run here with this reply.
  void show(const PartStep& step, std::string_view reply);
  // Passes the values of the keys that have changed without a command of their own to the Redis replicas.
  void replicate_values();

  // Between these calls all commands run in `undoable`, and nothing reaches the Redis replicas.
  void begin_trial(commands::Surroundings& undoable) { trial_ = &undoable; }
  void end_trial();

  [[nodiscard]] resp::Writer::Protocol protocol() const { return writer_.protocol(); }
  // Returns the database that the last command has left selected.
  [[nodiscard]] std::uint32_t db() const { return db_; }
  // Records the reply for `failure`, if it is -OOM.
  void note_shortage(std::string_view reply);
  // Records the refusal of the context's command for `failure`.
  void collect_refusal(commands::Context& context) { commands::collect_refusal(context, failure_); }
  // Returns the error of a command that has lacked memory or was refused (refusal.h), or an empty string.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  // Returns the replies as an array.
  [[nodiscard]] std::string take_replies();

 private:
  void run_in(commands::Surroundings& surroundings, const PartStep& step, bool shown);

  StateMachine& state_;
  Replies& node_;
  const commands::Context& outer_;
  std::string replies_;
  resp::Writer writer_;
  resp::Writer::Deferred first_ = writer_.defer();
  std::string failure_;
  std::size_t count_ = 0;
  std::uint32_t db_;
  bool was_rehearsed_ = false;
  commands::Surroundings* trial_ = nullptr;
};

}  // namespace redraft::replica
