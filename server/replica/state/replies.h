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
#include "server/replica/state/shards/message_outbox.h"
#include "server/store/idempotency_table.h"
#include "server/store/session_table.h"
#include "server/store/slot_set.h"

namespace redraft::replica {

// The error that clients get while the cluster replicates from a Redis. The text is that of a Redis replica.
inline constexpr std::string_view kReadOnlyError = "READONLY You can't write against a read only replica.";

// The origin of a command as the log records it: node, connection and request number. Every reply is addressed by it.
using Caller = commands::Origin;

// A command from a committed entry.
struct Applied {
  std::uint64_t node = 0;  // the node that proposed the entry
  const CommandHeader& header;
  std::span<const std::string_view> arguments;
  std::uint64_t seed = 0;
  std::uint64_t clock_ms = 0;
  std::uint8_t level = 1;  // the entry's feature level (commands/feature_level.h)
  Once once = {};
  const commands::Command* command = nullptr;  // may be null even if the table has the command
  bool is_measured = false;                    // a read that is deferred, after it has begun, if it is not short

  [[nodiscard]] Caller caller() const { return {node, header.connection, header.number}; }
};

// The outcome of applying a command.
struct Ran {
  bool waits = false;            // the client is blocked, and no reply was written
  std::uint64_t timeout_ms = 0;  // how long the client may block; 0 means forever
  bool refused = false;          // the command was refused; its id is not recorded, so a retry is evaluated again
  std::optional<std::uint32_t> selected;  // after a transaction, the database that its connection has selected
  std::string whole;                      // the reassembled command, encoded, if this was its last fragment
  std::uint64_t earlier_index = 0;  // if not 0, the command already ran in that entry and only its reply was repeated
  std::optional<store::IdempotencyTable::Id> id;  // the command's CLIENT ONCE id
  bool reply_follows = false;  // the command has committed, and its reply still needs those of other shards
  std::optional<store::SessionTable::Request> request;  // set if the command belongs to a proxy's session
  bool is_read = false;                                 // a read that was logged because a write of its session follows
  bool is_deferred = false;   // it has not run, no reply was written, and its proxy will send it again
  bool is_misplaced = false;  // it was refused because its keys are locked, or belong to another shard

  // Returns true if every node must store the reply.
  [[nodiscard]] bool stores_reply() const { return id || request; }
};

// How a message of an applied command reaches the proxied subscribers, which are at the home shard.
enum class MessageRoute : std::uint8_t {
  kDirect,          // this is the home shard, or the message is only relayed there
  kToHomeShard,     // it has entered the MessageOutbox
  kFromOtherShard,  // it comes from another shard's outbox; the other subscribers get that shard's relayed copy
};

// Receives the replies of applied commands and notifications of their effects. The state machine does not know which
// clients are connected to this node; the implementation of this interface does. All calls come from
// `StateMachine::apply`, except that reads also call the Surroundings methods and those about transactions.
class Replies : public commands::Surroundings {
 public:
  // Returns the writer for the reply of the entry's next command, even if no client will read it. `close` follows.
  virtual resp::Writer& open(const Applied& command) = 0;
  virtual void close(const Applied& command, const Ran& ran) = 0;

  // A command queued in a transaction has run and written `reply`.
  virtual void queued_ran(const commands::Context& transaction, const commands::Command& command,
                          std::span<const std::string_view> arguments, std::string_view reply) = 0;
  // Runs a queued command that only the client's own node executes (Where::kLocal).
  virtual void run_on_node(const commands::Command& command, std::span<const std::string_view> arguments,
                           resp::Writer& reply) = 0;
  // The outbox is replicated state, so it gets the messages whichever class implements this interface.
  void use_outbox(MessageOutbox& outbox) { outbox_ = &outbox; }
  std::uint64_t publish_applied(std::string_view channel, std::string_view message, bool sharded) final {
    const bool is_forwarded = outbox_->add(channel, message, sharded);
    return deliver(channel, message, sharded, is_forwarded ? MessageRoute::kToHomeShard : MessageRoute::kDirect);
  }
  // Sends a message to this node's subscribers, and returns their number.
  virtual std::uint64_t deliver(std::string_view /*channel*/, std::string_view /*message*/, bool /*sharded*/,
                                MessageRoute /*route*/) {
    return 0;
  }
  // Returns what `deliver` would return, without sending anything.
  virtual std::uint64_t count_receivers(std::string_view /*channel*/, bool /*sharded*/) { return 0; }
  // Returns false if the command's client, or some of the subscribers that it can see, may be at another node.
  [[nodiscard]] virtual bool knows_receivers() const { return true; }
  // That shard's outbox has dropped messages before they arrived here.
  virtual void forwarded_messages_lost(store::ShardId /*shard*/) {}
  // The user no longer has permission to run the command. `where` is the context for ACL LOG.
  virtual void denied(std::uint32_t db, const commands::Command& command, std::span<const std::string_view> arguments,
                      std::string_view where) = 0;
  // The user with this name was created, modified or deleted.
  virtual void user_changed(std::string_view name) = 0;
  // ACL LOAD has replaced or deleted these users.
  virtual void users_replaced(const std::set<std::string>& names) = 0;
  // A change of settings or users was applied. Context::arguments[0] is the node that forwarded it to the leader for
  // one of its clients.
  virtual void change_applied(const commands::Context& context, std::string_view reply) = 0;
  // Redirects a command that did not run to the shard that serves `slot`.
  virtual void redirect_to_slot(const Caller& /*caller*/, std::uint32_t /*slot*/, resp::Writer& reply) {
    reply.error("CLUSTERDOWN Hash slot not served");
  }
  // These slots have moved to another shard.
  virtual void slots_left(const store::SlotSet& /*slots*/) {}
  // DEBUG POISON is being applied, with these arguments. Returns only if this node survives it.
  virtual void poisoned(std::span<const std::string_view> /*arguments*/) {}

 private:
  MessageOutbox* outbox_ = nullptr;
};

}  // namespace redraft::replica
