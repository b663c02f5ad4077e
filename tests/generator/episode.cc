#include "tests/generator/episode.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/commands/scripts.h"
#include "server/store/restorer.h"
#include "tests/generator/checked_node.h"

namespace redraft::generator {
namespace {

constexpr std::size_t kEverything = ~std::size_t{0};
constexpr std::uint64_t kCommandsPerDigest = 1000;
constexpr std::uint64_t kCommandsPerRedisCheck = 100;

struct PropertyFailure {
  std::string message;
};

std::unique_ptr<CheckedNode> make_empty_node(std::uint64_t log_end, CheckedNode::Checks checks) {
  auto store = std::make_unique<store::Store>(store::Options{.databases = Workload::kDatabases});
  return std::make_unique<CheckedNode>(std::move(store), 0, log_end, checks);
}

bool goes_through_log(const commands::Command& command) {
  if (command.handler == commands::migrate) return false;  // MIGRATE starts as a read of its keys
  return command.is(commands::kWrite) || commands::changes_scripts(command) ||
         (commands::is_script_call(command) && !command.is(commands::kReadonly));
}

Family families_end(const EpisodeOptions& options) {
  if (options.redis != nullptr) return options.redis->has_arrays() ? Family::kJson : Family::kArray;
  return options.with_modules ? Family::kAny : Family::kJson;
}

class Episode {
 public:
  Episode(Choices& choices, const EpisodeOptions& options, EpisodeResult& result)
      : choices_(choices),
        options_(options),
        result_(result),
        values_(choices, options.redis == nullptr),
        generator_(choices, values_, families_end(options)),
        workload_(choices, values_, generator_, options.listener),
        expiry_rarity_(choices.pick(std::array<std::uint64_t, 3>{1, 4, 64})) {
    idle_->on_reply([this](const commands::Command& command, std::string_view reply) {
      ++result_.commands;
      values_.learn(command, reply);
      if (options_.on_reply) options_.on_reply(command, reply);
      trace("reply", reply);
    });
    if (options.redis == nullptr) return;
    workload_.restrict_to_replication_stream();
    options.redis->reset();
    busy_->replicate([this](std::string_view stream) {
      options_.redis->feed(stream);
      trace("to Redis", stream);
    });
  }

  void run() {
    workload_.add_settings();
    apply_entry();
    std::uint64_t next_digest = kCommandsPerDigest;
    std::uint64_t next_redis_check = kCommandsPerRedisCheck;
    while (result_.commands < options_.commands && !choices_.exhausted()) {
      step();
      if (result_.commands >= next_digest) {
        compare_digests();
        next_digest += kCommandsPerDigest;
      }
      if (result_.commands >= next_redis_check) {
        compare_with_redis();
        next_redis_check += kCommandsPerRedisCheck;
      } else if (options_.trace && nothing_is_due()) {
        compare_with_redis();  // compare often when tracing, so that the trace ends close to the cause of a difference
      }
    }
    while (restorer_) continue_snapshot(store::Store::kWalkSlice);
    compare_digests();
    compare_with_redis();
    replay_log();
    free_everything();
  }

 private:
  // Runs one batch of commands, and the background work that follows it.
  void step() {
    workload_.advance_clock();
    bool logged = choices_.one_in(16);  // an entry without commands only moves the clock
    for (std::uint64_t left = choices_.one_in(3) ? 2 + choices_.below(10) : 1; left > 0; --left) {
      logged = add_request(logged) || logged;
    }
    if (logged) apply_entry();
    if (options_.dooms_requests && choices_.one_in(100) && workload_.prepare_doomed_request()) run_doomed_request();
    run_background_work();
  }

  // The digest covers WATCH and blocked clients too. The usual checks then compare snapshots, replays, indexes and the
  // Redis replica with this state.
  void run_doomed_request() {
    apply_entry();
    const std::string before = idle_->digest();
    std::string events;
    bool has_evicted = false;
    idle_->on_event([&](std::uint32_t, std::string_view name, std::string_view) {
      has_evicted = has_evicted || name == "evicted";
      if (name != "evicted") events.append(name) += ' ';
    });
    workload_.add_doomed_request();
    apply_entry();
    idle_->on_event({});
    if (!idle_->reply().starts_with('-')) throw PropertyFailure{"a request survives its limits: " + idle_->reply()};
    // An eviction and a new term precede the request, and change the state by themselves.
    if (has_evicted || log_.back().type == raft::EntryType::kTermStart) return;
    if (!events.empty()) throw PropertyFailure{"an undone request raises events: " + events};
    if (idle_->digest() != before) throw PropertyFailure{"an undone request changes the digest"};
  }

  // Generates one request, and returns true if it added something to the batch that must be applied. A read runs at
  // once, before the open batch is applied, as a read from another client would.
  bool add_request(bool batch_is_open) {
    const std::uint64_t which = choices_.below(32);
    if (which == 31) return workload_.add_leader_command(idle_->store()), true;
    if (which == 30) return workload_.add_transaction(idle_->store()), true;
    const Request request = generator_.next();
    const std::uint32_t db = workload_.pick_database();
    const bool is_script = commands::is_script_call(*request.command);
    const bool is_logged = goes_through_log(*request.command);
    if (!is_logged) workload_.announce(db, request.words);
    if (!is_logged && batch_is_open) trace("that read runs before the open batch");
    commands::Migration migration;
    // The leader tries a script as a read first, unless the script is known to write.
    if (!is_logged || (is_script && choices_.one_in(4))) read(request, db, migration);
    if (is_logged) workload_.add_command(request, db);
    if (!migration.keys.empty()) workload_.add_migration_result(migration, db);
    return is_logged || !migration.keys.empty();
  }

  void read(const Request& request, std::uint32_t db, commands::Migration& migration) {
    commands::Migration ignored;
    Read read{request, db, workload_.clock_ms(), mix(result_.commands), choices_.one_in(2), &migration};
    idle_->read(read);
    read.migration = &ignored;
    busy_->store().note_expired();
    busy_->read(read);
    busy_->expire_noted();
    // Each node also caches the scripts that it ran as reads, so a script's SHA1 may be known on only one of the nodes.
    const bool uses_script_cache = request.command->name.starts_with("evalsha");
    check_nodes(!uses_script_cache);
  }

  void apply_entry() {
    log_.push_back(workload_.finish_entry());
    idle_->apply(log_.back());
    busy_->apply(log_.back());
    check_nodes(true);
  }

  void run_background_work() {
    if (choices_.one_in(expiry_rarity_)) {
      trace("active expiry");
      busy_->expire(choices_.one_in(2) ? 100 : 1);
      check_nodes(false);
    }
    if (choices_.one_in(4)) busy_->store().free_some(choices_.one_in(2) ? 1000 : 10);
    if (choices_.one_in(4)) busy_->work_on_indexes(choices_.one_in(2) ? 1000 : 10);
    if (restorer_) {
      if (choices_.one_in(4)) continue_snapshot(choices_.pick(std::array<std::size_t, 4>{1, 1, 0, 20000}));
    } else if (choices_.one_in(200)) {
      trace("snapshot starts");
      busy_->store().begin_walk();
      restorer_.emplace();
      snapshot_index_ = log_.size();
      snapshot_level_ = busy_->store().feature_level();
    }
  }

  void continue_snapshot(std::size_t bytes) {
    std::string piece;
    const bool more = busy_->store().walk(piece, bytes);
    const Status added = restorer_->add(piece);
    if (!added) throw PropertyFailure{"a snapshot cannot be read: " + added.error().message};
    if (!more) return restore_snapshot();
    if (!choices_.one_in(200)) return;
    trace("snapshot is cancelled");
    busy_->store().end_walk();
    restorer_.reset();
  }

  void restore_snapshot() {
    Result<std::unique_ptr<store::Store>> store = restorer_->finish();
    restorer_.reset();
    if (!store) throw PropertyFailure{"a snapshot cannot be restored: " + store.error().message};
    (*store)->set_feature_level(snapshot_level_);
    auto restored =
        std::make_unique<CheckedNode>(std::move(*store), snapshot_index_, log_.size(), CheckedNode::Checks::kNone);
    restored->check_all();
    for (std::size_t i = snapshot_index_; i < log_.size(); ++i) restored->apply(log_[i]);
    require_same_state(*restored, "a snapshot plus the rest of the log");
    ++result_.snapshots;
    // Sometimes keep the old node instead of the restored one, so that the same values go through several snapshots.
    const bool replaces = options_.redis == nullptr && choices_.one_in(2);
    trace(replaces ? "snapshot is restored and replaces the node" : "snapshot is restored");
    if (!replaces) return;
    busy_ = std::move(restored);
    busy_->set_checks(CheckedNode::Checks::kAfterEveryCommand);
  }

  void replay_log() {
    const std::unique_ptr<CheckedNode> restarted = make_empty_node(log_.size(), CheckedNode::Checks::kNone);
    for (const raft::Entry& entry : log_) restarted->apply(entry);
    require_same_state(*restarted, "replaying the log");
  }

  void compare_digests() {
    idle_->check_all();
    check_nodes(false);
    require_same_state(*busy_, "background work");
  }

  [[nodiscard]] bool nothing_is_due() const {
    const store::Store& store = busy_->store();
    return store.next_deadline() == 0 || store.next_deadline() > store.clock_ms();
  }

  void compare_with_redis() {
    if (options_.redis == nullptr) return;
    busy_->expire(kEverything);
    std::string difference = options_.redis->compare(Workload::kDatabases, *busy_);
    if (!difference.empty()) throw PropertyFailure{std::move(difference)};
  }

  void free_everything() {
    store::Store& store = busy_->store();
    store.flush_all();
    store.drop_staged();
    while (store.garbage() > 0) store.free_some(kEverything);
    if (store.used_memory() == 0) return;
    throw PropertyFailure{"an empty store still counts " + std::to_string(store.used_memory()) + " bytes"};
  }

  void check_nodes(bool compare_replies) const {
    if (!idle_->violation().empty()) throw PropertyFailure{idle_->violation()};
    if (!busy_->violation().empty()) throw PropertyFailure{busy_->violation() + " (with background work)"};
    const std::string_view idle = idle_->transcript();
    const std::string_view busy = busy_->transcript();
    if (!compare_replies || idle == busy) return;
    auto at = static_cast<std::size_t>(std::ranges::mismatch(idle, busy).in1 - idle.begin());
    at -= std::min<std::size_t>(at, 60);
    throw PropertyFailure{"background work or a snapshot changes a reply: " +
                          quote_words(std::array{idle.substr(at), std::string_view("became"), busy.substr(at)})};
  }

  void require_same_state(CheckedNode& node, const std::string& cause) {
    node.check_all();
    if (!node.violation().empty()) throw PropertyFailure{node.violation() + " (with " + cause + ")"};
    if (idle_digest_index_ != log_.size()) idle_digest_ = idle_->digest();
    idle_digest_index_ = log_.size();
    if (node.digest() != idle_digest_) throw PropertyFailure{cause + " gives another digest" + differing_keys(node)};
  }

  [[nodiscard]] std::string differing_keys(CheckedNode& node) const {
    std::string names;
    store::NoBreather none;
    for (std::uint32_t db = 0; db < Workload::kDatabases; ++db) {
      idle_->store().for_each_key(db, none, [&](const store::Key& key) {
        if (idle_->store().digest_of(db, key.name()) == node.store().digest_of(db, key.name())) return;
        names += "; key " + std::string(key.name()) + " in database " + std::to_string(db) + " differs";
      });
    }
    return names;
  }

  void trace(std::string_view what, std::optional<std::string_view> detail = {}) const {
    if (!options_.trace) return;
    const std::array words{what, detail.value_or("")};
    options_.listener(std::span(words).first(detail ? 2 : 1), true);
  }

  Choices& choices_;
  const EpisodeOptions& options_;
  EpisodeResult& result_;
  Values values_;
  Generator generator_;
  Workload workload_;
  std::uint64_t expiry_rarity_;  // active expiry runs after one step in this many
  std::vector<raft::Entry> log_;

  // Both nodes run every command. Only busy_ does background work and is replaced by nodes restored from its snapshots.
  std::unique_ptr<CheckedNode> idle_ = make_empty_node(0, CheckedNode::Checks::kAfterEveryCommand);
  std::unique_ptr<CheckedNode> busy_ = make_empty_node(0, CheckedNode::Checks::kAfterEveryCommand);
  std::string idle_digest_;
  std::uint64_t idle_digest_index_ = 0;

  std::optional<store::Restorer> restorer_;  // present while a snapshot is being taken
  std::uint64_t snapshot_index_ = 0;
  std::uint8_t snapshot_level_ = 0;
};

}  // namespace

EpisodeResult run_episode(Choices& choices, const EpisodeOptions& options) {
  EpisodeResult result;
  try {
    Episode(choices, options, result).run();
  } catch (PropertyFailure& failure) {
    result.failure = std::move(failure.message);
  }
  return result;
}

}  // namespace redraft::generator
