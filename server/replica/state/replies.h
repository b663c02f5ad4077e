#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/context.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/once.h"
#include "server/store/answers.h"

namespace redraft::replica {

// As a replica of Redis says it; for clients, while the cluster's data are another server's.
inline constexpr std::string_view kReadOnlyError = "READONLY You can't write against a read only replica.";

// Who asked, as the log entry says it: node, connection, number of the request. The address of every reply.
using Caller = commands::Origin;

// A command out of a committed entry.
struct Applied {
  std::uint64_t node = 0;  // where the entry came from
  const CommandHeader& header;
  std::span<const std::string_view> arguments;
  std::uint64_t seed = 0;
  std::uint64_t clock_ms = 0;
  std::uint8_t level = 1;  // commands/feature_level.h
  Once once = {};

  [[nodiscard]] Caller caller() const { return {node, header.connection, header.number}; }
};

// What has become of it.
struct Ran {
  bool waits = false;                     // no reply was written: its client waits
  std::uint64_t timeout_ms = 0;           // for so long; 0: for ever
  bool refused = false;                   // it may not run, and would be asked again if it came again
  std::optional<std::uint32_t> selected;  // the database of whatever follows a transaction on its connection
  std::string whole;                      // the command whose last piece this was, encoded
  std::uint64_t earlier_index = 0;        // not 0: it had run in that entry, and was only answered again
  std::optional<store::Answers::Id> id;   // the command's CLIENT ONCE id
};

// Where the replies of applied commands go, and who is told of what they do. The state machine does not know which
// clients are connected here; this does. All calls come from inside `StateMachine::apply`, those of the surroundings
// and about transactions also from reads.
class Replies : public commands::Surroundings {
 public:
  // The next command of the entry: its reply is written there, whether or not anybody reads it. Then `close`.
  virtual resp::Writer& open(const Applied& command) = 0;
  virtual void close(const Applied& command, const Ran& ran) = 0;

  // A command that a transaction had queued has written `reply`.
  virtual void queued_ran(const commands::Context& transaction, const commands::Command& command,
                          std::span<const std::string_view> arguments, std::string_view reply) = 0;
  // One that only the client's own node runs (Where::kLocal).
  virtual void run_on_node(const commands::Command& command, std::span<const std::string_view> arguments,
                           resp::Writer& reply) = 0;
  // The user may not run that any more. `where`: ACL LOG's context.
  virtual void denied(const commands::Command& command, std::span<const std::string_view> arguments,
                      std::string_view where) = 0;
  // The user of that name is new, different or gone.
  virtual void user_changed(std::string_view name) = 0;
  // ACL LOAD has replaced these users by others of the same name, or by none.
  virtual void users_replaced(const std::set<std::string>& names) = 0;
  // A client's own node had sent this change to the leader (Context::arguments[0] is that node), and has it now.
  virtual void change_came(const commands::Context& context, std::string_view reply) = 0;
  // DEBUG POISON is being applied, with these arguments. Returns only if this node survives it.
  virtual void poisoned(std::span<const std::string_view> /*arguments*/) {}
};

}  // namespace redraft::replica
