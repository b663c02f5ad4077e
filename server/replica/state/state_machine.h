#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "raft/types.h"
#include "server/commands/acl.h"
#include "server/commands/memory/memory_budget.h"
#include "server/commands/script_host.h"
#include "server/replica/apply_record.h"
#include "server/replica/host.h"
#include "server/replica/state/audit_range.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/fragments.h"
#include "server/replica/state/lookahead.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/session_marks.h"
#include "server/replica/state/shards/shard_entries.h"
#include "server/replica/state/skipped_commands.h"
#include "server/store/breather.h"
#include "server/store/store.h"

namespace redraft::replica {

// The replicated state and all code that changes it. The state is a function of the applied entries and is the same on
// every node. This class knows nothing of roles, peers, disks or clients.
class StateMachine {
 public:
  using Arguments = std::span<const std::string_view>;

  // Both arguments must outlive the state machine.
  StateMachine(Replies& replies, store::Breather& breather) : replies_(replies), breather_(breather) {}

  // From now on, the command being applied is noted in `record`, which must outlive the state machine.
  void use_record(ApplyRecord& record) { record_ = &record; }
  [[nodiscard]] ApplyRecord& record() { return *record_; }

  // Takes the state recovered from the data directory. Entries up to `log_end` were already in the log, so their events
  // were announced before the restart.
  void start(std::unique_ptr<store::Store> store, Fragments fragments, raft::LogIndex applied, raft::Term term,
             raft::LogIndex log_end);
  // Replaces the state with a snapshot's. Returns the old store, because freeing it can take seconds.
  [[nodiscard]] std::unique_ptr<store::Store> become(std::unique_ptr<store::Store> store, Fragments fragments,
                                                     raft::LogIndex applied, raft::Term term);
  // Gives up the store. Nothing may be applied or read afterwards.
  [[nodiscard]] std::unique_ptr<store::Store> take_store() { return std::move(store_); }

  // The effects of an entry other than changes to data.
  struct Effects {
    struct Digest {
      std::uint64_t from = 0;  // the leader that requested the digest
      AuditRange range;
      std::string digest;
    };
    struct Verdict {
      std::uint64_t from = 0;
      AuditVerdict verdict;
      bool disputed = false;  // this verdict starts a dispute: writes are refused from now on
      bool settled = false;   // this verdict ends the dispute: writes are accepted again
    };
    struct Skipped {
      SkipDecision decision;
      commands::CommandId id = commands::CommandId::kNone;
      std::string encoded;  // the command, encoded as in an entry
    };
    bool new_settings = false;
    std::uint64_t evicted_keys = 0;
    std::uint64_t evicted_bytes = 0;  // as counted by the leader
    std::vector<Digest> digests;
    std::vector<Verdict> verdicts;
    std::vector<Skipped> skipped;
  };
  // Applies an entry. Entries must come in order, without gaps, and once each (pitfall G2). `payload` is null if the
  // entry has no commands. The result is valid until the next call. `skips` lists, in order, the commands of this entry
  // that must not run.
  Effects& apply(const raft::Entry& entry, const Payload* payload, std::span<const SkipDecision> skips = {});

  // Returns a context for running a read against the state as currently applied.
  [[nodiscard]] commands::Context context(resp::Writer& reply, Random& random, commands::ReadMeter* meter = nullptr);
  // Runs EXEC. Afterwards `context.db` is the database that the transaction left selected. Returns false if the
  // transaction was undone.
  bool run_transaction(commands::Context& context);
  // Runs a client's command or transaction without checking that this shard serves its keys.
  void run_unchecked(commands::Context& context, commands::CommandId id, Ran& ran);
  // Takes the place of `run_unchecked` while the memory budget is overdrawn.
  void run_overdrawn(commands::Context& context, commands::CommandId id, Ran& ran);
  // Runs the queued commands of a transaction, starting in `db`, without checking the user's permissions.
  void run_permitted_commands(commands::Context& context, std::uint32_t db);
  // Runs the context's command as one of those, and serves no blocked clients. The transaction's reply begins at offset
  // 0. The command gets -OOM if it needs more than `bytes_max`.
  void run_permitted_command(commands::Context& context, std::uint64_t bytes_max);
  // Calls `run`, whose transaction leaves out the node-local commands, and undoes it with `log`, which has begun.
  void rehearse(UndoLog& log, const std::function<void()>& run);
  // Returns whether any key in `seen`, the first argument of a logged EXEC, may have changed since it was watched.
  [[nodiscard]] bool watched_changed(std::string_view seen) const;
  // Returns whether one has changed. An entry without kExactWatch takes every key that may have changed for changed.
  [[nodiscard]] store::Change check_watched(const commands::Context& context, std::string_view seen) const;

  // Looks up a CLIENT ONCE id in the applied state. `answer` is filled in if the id's command has run.
  [[nodiscard]] store::IdempotencyTable::Use look_up_id(const store::IdempotencyTable::Id& id,
                                                        store::IdempotencyTable::Answer& answer) const;

  // Returns the complete error text if the user may not run the command, and otherwise an empty string.
  [[nodiscard]] std::string refusal(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                    Arguments arguments) const;
  // Returns whether the user may run the command and also read every key.
  [[nodiscard]] bool reads_every_key(std::uint32_t user, std::uint32_t db, const commands::Command& command,
                                     Arguments arguments) const;
  // Returns the argument for an ACL check of a command that runs in `db`. Without a store, every number is checked.
  [[nodiscard]] commands::AclDatabases acl_databases(std::uint32_t db) const {
    return {db, store_ == nullptr ? ~std::size_t{0} : store_->database_count()};
  }
  [[nodiscard]] const commands::AclUsers& users() const { return users_; }

  [[nodiscard]] store::Store* store() { return store_.get(); }  // nullptr before `start`
  [[nodiscard]] const store::Store* store() const { return store_.get(); }
  [[nodiscard]] ShardEntries& shard_entries() { return shard_entries_; }
  [[nodiscard]] MessageOutbox& outbox() { return outbox_; }
  [[nodiscard]] const Fragments& fragments() const { return fragments_; }
  [[nodiscard]] commands::ScriptHost& scripts() { return scripts_; }
  [[nodiscard]] const commands::ScriptHost& scripts() const { return scripts_; }
  [[nodiscard]] const commands::MemoryBudget& memory_budget() const { return memory_budget_; }
  [[nodiscard]] store::Breather& breather() { return breather_; }

  [[nodiscard]] raft::LogIndex applied() const { return applied_; }
  // Returns the fencing token of a write in the newest applied entry.
  [[nodiscard]] std::uint64_t token() const { return applied_.value + store_->shards().token_base; }
  [[nodiscard]] raft::Term applied_term() const { return applied_term_; }
  // Returns the feature level of the newest applied entry that has one.
  [[nodiscard]] std::uint8_t applied_level() const {
    return store_ == nullptr ? std::uint8_t{commands::kFirstLevel} : store_->feature_level();
  }
  [[nodiscard]] bool has(Feature feature) const { return redraft::has(feature, applied_level()); }
  // Returns how many commands of the current entry have been applied, or ReadPlace::kWhole between two entries.
  [[nodiscard]] std::uint64_t applied_commands() const { return applied_commands_; }
  [[nodiscard]] raft::LogIndex log_end() const { return log_end_; }
  // Returns true while applying entries that were in the log at startup. Their events are not raised again (pitfall
  // G5).
  [[nodiscard]] bool replaying() const { return applied_ <= log_end_; }
  // Returns the range in which the nodes differ with no majority agreeing. Writes are refused while there is one.
  [[nodiscard]] const std::optional<AuditRange>& disputed() const { return disputed_; }
  [[nodiscard]] const SkippedCommands& skipped() const { return skipped_; }

 private:
  void apply_commands(const Payload& payload, std::span<const SkipDecision> skips);
  void skip(const Applied& command, const SkipDecision& decision, resp::Writer& reply, Ran& ran);
  [[nodiscard]] bool refuse_skipped(const Applied& command, resp::Writer& reply, Ran& ran);
  void confirm_skip(const commands::Context& context);
  void poison(commands::Context& context, Arguments arguments);
  void serve_expired(const Payload& payload);
  void execute(const Applied& command, resp::Writer& reply, Ran& ran, commands::ReadMeter* meter = nullptr);
  [[nodiscard]] std::uint64_t wall_ms() const;
  [[nodiscard]] store::IdempotencyTable::Policy id_policy() const;
  void execute_once(const Applied& command, resp::Writer& reply, Ran& ran);
  void execute_in_session(const Applied& command, const SessionMark& mark, resp::Writer& reply, Ran& ran);
  void end_session(commands::Context& context);
  [[nodiscard]] bool execute_if_short(const Applied& read, resp::Writer& reply, Ran& ran);
  void execute_for_client(commands::Context& context, commands::CommandId id, Ran& ran);
  void run_on_any_node(const commands::Command& command, Arguments arguments, resp::Writer& reply);
  struct TransactionPlan;
  [[nodiscard]] TransactionPlan plan_transaction(const commands::Context& context, std::uint32_t db, bool lacks_memory);
  bool run_queued_commands(commands::Context& context, std::uint32_t db, bool lacks_memory);
  bool run_with_undo_log(commands::Context& context, TransactionPlan& plan);
  bool run_after_rehearsal(commands::Context& context, TransactionPlan& plan);
  bool run_in_order(commands::Context& context, TransactionPlan& plan);
  void run_queued(commands::Context& context, const commands::Command& command, Arguments arguments,
                  std::uint64_t bytes_max);
  void publish(commands::Context& context, const commands::Command& command, Arguments arguments);
  [[nodiscard]] std::uint64_t transaction_memory_max(const commands::Context& context) const;
  void run_change_for_all(commands::Context& context, const commands::Command& command, Arguments arguments);
  bool refuse_queued(commands::Context& context, const commands::Command& command, Arguments arguments);
  void add_fragment(commands::Context& context, const Applied& command, Ran& ran);
  void change_settings(commands::Context& context);
  [[nodiscard]] bool follow(commands::Context& context, std::string_view source);
  [[nodiscard]] bool is_read_only(const commands::Command& command) const;
  void change_users(commands::Context& context);
  void note_change_times(const commands::Context& context, std::span<const std::string> names);
  [[nodiscard]] bool change_record(const commands::Context& context, std::string_view name, std::string_view value);
  [[nodiscard]] Result<std::int64_t> apply_user_change(Arguments change, std::uint8_t level);
  void set_default_password(std::string_view password);
  void digest(const commands::Context& context, std::uint64_t from);
  [[nodiscard]] std::string digest_of(const AuditRange& range);
  void judge(const commands::Context& context, std::uint64_t from);
  void adopt_dispute();

  Replies& replies_;
  store::Breather& breather_;
  std::unique_ptr<store::Store> store_;
  Fragments fragments_;
  commands::AclUsers users_;
  commands::MemoryBudget memory_budget_;
  commands::ScriptHost scripts_{&breather_};
  bool replicating_ = false;  // the running transaction is a batch from the source of REPLICAOF
  bool rehearses_ = false;    // the running transaction is going to be undone
  bool permitted_ = false;    // the running transaction is part of a cross-shard command that has committed
  ShardEntries shard_entries_{*this, replies_};
  MessageOutbox outbox_;
  std::optional<AuditRange> disputed_;
  SkippedCommands skipped_;
  ApplyRecord unshared_record_;  // used until `use_record` is called
  ApplyRecord* record_ = &unshared_record_;
  raft::LogIndex applied_;
  raft::Term applied_term_;
  std::uint64_t applied_commands_ = ReadPlace::kWhole;
  raft::LogIndex log_end_;
  Effects effects_;
  Lookahead lookahead_;
};

}  // namespace redraft::replica
