#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/command_id.h"
#include "server/commands/context.h"
#include "server/store/shard_state.h"

namespace redraft::replica {

// The messages and log entries of the two-phase commit between shards (docs/internals/shards.md). The enumerators'
// numbers are part of the log format and the peer protocol.

using store::AttemptId;
using store::ShardId;

inline constexpr std::string_view kLockedError = "TRYAGAIN A key is locked by a cross-shard command or a slot move";
inline constexpr std::string_view kUndeliveredError =
    "INDOUBT The command has committed, but a shard has not delivered its reply";

// How a participant answers a request.
enum class StepOutcome : std::uint8_t {
  kOk,
  kBusy,         // another attempt holds a conflicting lock, or a piece of an import is missing
  kForeign,      // the shard does not serve a key
  kChanged,      // a watched key has changed, or if `data` is not empty, that is not known
  kOutOfMemory,  // the shard has reached maxmemory
  kTooLarge,     // the values exceed the request's `max_bytes`; if the answer's is greater, it estimates their size
  // The shard can never accept this import, and `data` says why. For a lock with LockConditions, `data` is the client's
  // reply.
  kUnacceptable,
};

// The scope of a lock: only the keys in its request, or more of the shard as well.
enum class LockScope : std::uint8_t {
  kKeys,
  kScripts,     // scripts, functions and search indexes, against other locks of this scope or the next
  kWholeShard,  // all slots that the shard serves, and its scripts and functions
};

// The wider scopes also lock this reserved key name, so that they exclude each other even on a shard without slots.
inline constexpr std::string_view kWiderScopeKey = "\xff(scripts and functions)";
// Returns whether a lock of a wider scope that was taken at or before the log index is still held.
[[nodiscard]] bool has_wider_lock(const store::LockTable& locks, std::uint64_t until_index);

// Two last fields of a record, which are left out as far as they have their default values.
template <class First, class Second>
struct BothIfSet {
  First& first;
  Second& second;

  void encode(store::Encoder& to) const { second != Second{} ? to(first, second) : to(store::if_set(first)); }
  void decode(store::Decoder& from) { from(store::if_set(first), store::if_set(second)); }
};

// The conditions that a participant checks before it grants a lock, because it can refuse nothing afterwards. They
// travel in a field that release 0.3.0 ignores in a kLock.
struct LockConditions {
  std::uint64_t fingerprint = 0;            // of the client's request (skipped_commands.h)
  bool writes = false;                      // the request may change keys of this shard
  std::uint64_t bytes = 0;                  // the memory that it is expected to add here
  std::uint64_t required_bytes = 0;         // the part of `bytes` without which it is refused
  bool replaces = false;                    // it frees the present values of the locked keys
  std::string once_id = {};                 // its CLIENT ONCE id, if this shard keeps that id for the coordinator
  bool resp3 = false;                       // the client's protocol
  std::vector<std::string> functions = {};  // that this shard's part calls
  std::string rehearsal = {};               // an encoded PartWork with scripts, which the Lock entry runs and undoes

  void fields(auto& codec) {
    codec(fingerprint, writes, bytes, required_bytes, replaces, once_id, resp3, functions, rehearsal);
  }
};

// The result of a participant's checks. It is part of the grant at feature level 4, if the coordinator can read it.
struct Consent {
  static constexpr std::uint64_t kUnlimited = ~std::uint64_t{0};

  bool given = false;
  std::int64_t clock_lead_ms = 0;  // an upper bound of its logical clock minus the coordinator's
  std::int64_t wall_offset_ms = 0;
  std::uint64_t free_bytes = 0;  // how much the request may add to the shard
  bool rejects_scripts = false;  // one of LockConditions::functions is not loaded, or the rehearsal has not run

  void fields(auto& codec) { codec(given, clock_lead_ms, wall_offset_ms, free_bytes, rejects_scripts); }
  friend bool operator==(const Consent&, const Consent&) = default;
};

// One message between the leaders of two shards. A leader logs the requests that change its shard's state, and the log
// entry has the same form. Each type uses only the fields that its comment names, besides `id`.
struct ShardStep {
  enum class Type : std::uint8_t {
    // Requests that a participant logs
    kLock,    // scope, keys, slots, watched, wait, fetch, max_bytes, needs_memory, probes,
              // data: a FetchRequest, last: the attempt will never commit
    kImport,  // piece, last, slots (in piece 0), data: keys, once_ids, shift_ms, wait: the source sets shift_ms
    kUnlock,  // index, token, data: a PartWork, shift_ms, wait: its entry may be deferred, once_ids: the other shards'
              // replies, if the receiver keeps the request's CLIENT ONCE id
    kAbort,   // index, or 0 for whichever lock the attempt holds
    // Entries that a coordinator logs
    kHandOver,  // job, index: the target's lock, wait: all pieces had the same shift_ms, which is given
    kFailJob,   // job, data: the reason
    kDone,      // data: the other shards' replies, if the decision has an unjoined reply
    // Messages that are never logged
    kGrant,  // answers kLock and kImport: outcome, index, token, piece, slots, readiness, data: values, or for a
             // wider scope the shards that the sender knows, consent. With kBusy, wait: the conflicting lock is stuck.
             // last: all keys are strings without an expiry time. max_bytes: the size of the rehearsed replies
    kFinished,   // answers kUnlock: data: the replies of the part's commands, if they are still known
    kAsk,        // index: a participant asks for the decision on its lock
    kRead,       // db, keys, fetch, max_bytes, watched: a state of the receiver from before the read began,
                 // data: a FetchRequest, wait: max_bytes also limits the replies of its commands
    kValues,     // answers kRead and the last three types: outcome, watched, data: values, last: they are confirmed
    kConfirm,    // watched, last: it belongs to the second round. With a wider scope, see remote_queries.h
    kConfirmed,  // answers kConfirm: outcome, last: as in the request
    kQuery,      // db, probes: one command without keys. The answer has slots, index: the key count, data: the reply.
                 // See remote_queries.h for last, fetch, readiness and keys
    kPoll,       // probes, index: a state from before the poll. The answer has outcome and readiness
    kAwait,      // probes. The answer is kChanged once a command would not block, or kOk after a while
  };

  Type type = Type::kLock;
  AttemptId id = {};
  StepOutcome outcome = StepOutcome::kOk;
  LockScope scope = LockScope::kKeys;
  bool wait = false;
  bool fetch = false;
  bool needs_memory = false;
  bool last = false;
  std::uint32_t db = 0;
  std::uint64_t index = 0;  // of the log entry that took a lock
  std::uint64_t token = 0;  // a fencing token
  std::uint64_t piece = 0;
  std::uint64_t job = 0;
  std::uint64_t max_bytes = 0;
  std::int64_t shift_ms = 0;  // set by the receiver: converts the sender's expiry times to its own clock
  std::vector<std::string> keys = {};
  store::SlotSet slots = {};
  std::string watched = {};  // encoded as in a logged EXEC
  std::string data = {};
  std::string once_ids = {};
  std::string probes = {};     // commands that the receiver only inspects or reads with, encoded as in a logged EXEC
  std::string readiness = {};  // for each probe, whether it would block (shards/commit/key_readiness.h)
  Consent consent = {};
  // Set by the receiver and not encoded: an upper bound of its logical clock minus the sender's.
  std::int64_t clock_lead_ms = 0;

  // Returns the lock that a kLock asks for, without its index, in an entry of this feature level.
  [[nodiscard]] store::Lock lock(std::uint32_t level) const;
  // A kLock may have conditions. They use the field `readiness`.
  void set_conditions(const LockConditions& conditions) { readiness = store::encode(conditions); }
  [[nodiscard]] std::optional<LockConditions> conditions() const { return store::decode<LockConditions>(readiness); }
  // Returns the step's name, which is the first argument of its log entry.
  [[nodiscard]] std::string_view name() const;
  void fields(auto& codec) {
    codec(store::at_most(type, Type::kAwait), id, store::at_most(outcome, StepOutcome::kUnacceptable),
          store::at_most(scope, LockScope::kWholeShard), wait, fetch, needs_memory, last, db, index, token, piece, job,
          max_bytes, shift_ms, keys, slots, watched, data, once_ids, probes, readiness, store::if_set(consent));
  }
  [[nodiscard]] bool well_formed() const;
};

// Reads the type, id and index of a logged kShardStep from the first bytes of that encoded command. Returns nothing for
// another command.
[[nodiscard]] std::optional<ShardStep> read_step_head(std::string_view command);

// The fields of PartWork that only a participant gets which has given a Consent.
struct PartExtension {
  bool given = false;
  std::uint64_t fingerprint = 0;  // as in LockConditions
  std::string user = {};          // kCommands: whose permissions apply to scripts
  std::int64_t shift_ms = 0;      // kValues: undoes the shift with which the values were borrowed
  // The time of the commit by this shard's clock, at which the part runs. With 0 it runs at the time of its lock.
  std::uint64_t clock_ms = 0;
  std::uint64_t expired_until_ms = 0;  // kSlots: the source has raised the expiry events up to this time
  std::string once = {};               // an UnjoinedReply, if the participant keeps the request's CLIENT ONCE id

  void fields(auto& codec) { codec(given, fingerprint, user, shift_ms, clock_ms, expired_until_ms, once); }
  friend bool operator==(const PartExtension&, const PartExtension&) = default;
};

// What a participant does when it learns that an attempt has committed.
struct PartWork {
  enum class Kind : std::uint8_t {
    kCommands,  // runs `commands`
    kValues,    // stores `values`, and raises `events`
    kSlots,     // starts serving the imported slots, with `epochs`; `values` has the source's search definitions
    kSteps,     // runs the PartSteps in `values` (mixed_steps.h)
  };
  struct Event {
    commands::Event event = commands::Event::kGeneric;
    std::string name;
    std::uint32_t db = 0;
    std::string key;

    void fields(auto& codec) { codec(store::at_most(event, commands::Event::kTypeChanged), name, db, key); }
  };

  Kind kind = Kind::kCommands;
  bool resp3 = false;
  std::uint32_t db = 0;
  std::string commands = {};  // encoded as the queued commands of a logged EXEC
  std::string values = {};
  std::vector<std::pair<std::uint32_t, std::string>> touched = {};  // the keys that count as changed for WATCH
  std::vector<Event> events = {};
  std::vector<std::uint32_t> epochs = {};  // one for each slot, in ascending order of the slots
  bool drops_indexes = false;              // as in CommitPlan
  PartExtension extension = {};

  void fields(auto& codec) {
    codec(store::at_most(kind, Kind::kSteps), resp3, db, commands, values, touched, events, epochs,
          BothIfSet<bool, PartExtension>{drops_indexes, extension});
  }
  [[nodiscard]] bool well_formed() const;
};

// The coordinator's record of a shard that has sent a Consent.
struct RecordedConsent {
  std::int64_t wall_offset_ms = 0;
  std::int64_t uncertainty_ms = 0;  // by how much the part's shift_ms may exceed the difference of the clocks
  std::uint64_t free_bytes = 0;

  void fields(auto& codec) { codec(wall_offset_ms, uncertainty_ms, free_bytes); }
  friend bool operator==(const RecordedConsent&, const RecordedConsent&) = default;
};

// The fields of CommitPlan that entries below feature level 4 lack.
struct PlanExtension {
  bool given = false;
  std::uint64_t fingerprint = 0;  // as in LockConditions
  std::map<ShardId, RecordedConsent> consents = {};
  ShardId id_shard = store::kNoShard;  // another shard that keeps the request's CLIENT ONCE id
  bool undoable = false;               // the request may have to be refused after it has run

  void fields(auto& codec) { codec(given, fingerprint, consents, id_shard, undoable); }
  friend bool operator==(const PlanExtension&, const PlanExtension&) = default;
};

// The second argument of the entry kShardCommit. In the gather form, the client's command follows as further arguments.
struct CommitPlan {
  enum class Form : std::uint8_t {
    kGather,     // the coordinator runs the command on borrowed values, and replies
    kSplit,      // each shard runs some commands, and the leader joins their replies later
    kSplitMset,  // as kSplit, but the reply is known to be OK
    kMixed,      // the coordinator's part is a MixedProgram, and the others hold what it borrows (mixed_steps.h)
  };
  struct Part {
    std::uint64_t lock_index = 0;
    std::uint64_t token = 0;
    std::int64_t shift_ms = 0;
    std::vector<std::string> keys = {};  // in the gather form
    std::string data = {};               // the values of these keys, or the part's commands

    void fields(auto& codec) { codec(lock_index, token, shift_ms, keys, data); }
  };

  AttemptId id = {};
  Form form = Form::kGather;
  commands::CommandId command = commands::CommandId::kNone;
  bool resp3 = false;
  std::map<ShardId, Part> parts = {};  // including the coordinator's
  std::string reply_layout = {};       // in the split form, if the reply is stored: an encoded ReplyLayout
  bool drops_indexes = false;          // in the split form: each shard also drops all search indexes
  PlanExtension extension = {};

  void fields(auto& codec) {
    codec(id, store::at_most(form, Form::kMixed),
          store::at_most(command, commands::CommandId{commands::kCommandIdsEnd}), resp3, parts, reply_layout,
          BothIfSet<bool, PlanExtension>{drops_indexes, extension});
  }
};

// Is told what the entries of the commit protocol have done. The calls come from `StateMachine::apply` on every node.
class ShardStepListener {
 public:
  virtual ~ShardStepListener() = default;
  // `result` holds the replies of an Unlock's commands, or the reason why a step has failed.
  virtual void step_applied(const ShardStep& step, StepOutcome outcome, std::string_view result) = 0;
  // A cross-shard command has committed. In the split form, `replies` are those of this shard's part.
  virtual void committed(const AttemptId& id, std::string_view replies) = 0;
};

}  // namespace redraft::replica
