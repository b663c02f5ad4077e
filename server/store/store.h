#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/store/access_clock.h"
#include "server/store/audit_range.h"
#include "server/store/breather.h"
#include "server/store/change_history.h"
#include "server/store/database.h"
#include "server/store/field_expiry_report.h"
#include "server/store/hash.h"
#include "server/store/idempotency_table.h"
#include "server/store/journal.h"
#include "server/store/key.h"
#include "server/store/key_hashes.h"
#include "server/store/key_observer.h"
#include "server/store/list.h"
#include "server/store/long_string.h"
#include "server/store/observers.h"
#include "server/store/record_splitter.h"
#include "server/store/script_inputs.h"
#include "server/store/scripts.h"
#include "server/store/session_table.h"
#include "server/store/set.h"
#include "server/store/shard_state.h"
#include "server/store/slot.h"
#include "server/store/sorted_set.h"
#include "server/store/value_types.h"
#include "server/store/waiters.h"
#include "server/store/watch_table.h"

namespace redraft::store {

// The replicated state of one group: databases, logical clock, waiters, what WATCH looks at, cluster-wide settings. A
// function of the entries that were applied and of nothing else (architecture, section 6). Not thread-safe; a store
// that is being restored may belong to another thread until it is handed over.
//
// A key whose deadline is at or before the clock does not exist for any function here but the counts; its memory is
// freed later by `expire_due`, which changes nothing that can be seen. Pointers to keys and values hold until the next
// change.
class Store {
 public:
  explicit Store(Options options);
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // Long work on single strings breathes there from now on; it outlives the store.
  void set_breather(Breather& breather) {
    shared_.breather = &breather;
    waiters_.set_breather(breather);
  }

  // ---- Time
  // Every entry, before its commands: its index and clock, which never go back.
  void begin_entry(std::uint64_t index, std::uint64_t clock_ms);
  // The seed of the hashes, from the first entry that has one, so that it is random for each cluster and the same on
  // all its nodes. Later ones, and those of a store that has keys, change nothing.
  void seed_hashes(std::uint64_t seed);
  [[nodiscard]] std::uint64_t clock_ms() const { return clock_.applied_ms; }
  // Of the newest entry that has one: which behaviours its commands had. Snapshots have it in their header.
  [[nodiscard]] std::uint8_t feature_level() const { return feature_level_; }
  void set_feature_level(std::uint8_t level) { feature_level_ = level; }
  [[nodiscard]] std::uint64_t index() const { return index_; }
  // Around a read: lookups use the later of the clocks. `end_read` tells whether a deadline was met that lies between
  // the last applied clock and that of the read, so that the answer needs an entry with that clock first.
  // `import_source` lets the read see the keys that `pause_expiry` keeps.
  void begin_read(std::uint64_t clock_ms, bool import_source = false);
  [[nodiscard]] bool end_read();
  [[nodiscard]] bool has_passed(std::uint64_t deadline_ms) const { return clock_.has_passed(deadline_ms); }  // 0: never
  // How many lookups of reads found a key, and how many did not: node-local, for INFO.
  // Since the last call.
  [[nodiscard]] std::uint64_t take_read_hits() { return std::exchange(read_hits_, 0); }
  [[nodiscard]] std::uint64_t take_read_misses() { return std::exchange(read_misses_, 0); }

  // ---- Keys
  [[nodiscard]] std::uint32_t database_count() const { return database_count_; }
  // Takes the count from the `databases` setting, which a cluster's first entry sets. Until then a store has the count
  // from its own node's configuration. The count falls only with `may_shrink` and in a store without keys: earlier
  // releases kept a larger count, so their logs may use those databases.
  void adopt_database_count(bool may_shrink);
  [[nodiscard]] const Key* find(std::uint32_t db, std::string_view name) const;
  // As `find`, but also returns a key that has expired, and counts neither as an access nor as a hit or miss.
  [[nodiscard]] const Key* peek(std::uint32_t db, std::string_view name) const;
  // Brings what lookups of these names will read into the processor's caches, for all of them at once; then, where the
  // name is a collection's, what the lookup of its element will. At most kPrefetchMax of them; has no other effect.
  struct KeyName {
    std::uint32_t db = 0;
    std::string_view name;
    bool changes = false;  // the command may change it
    // The first and the last argument behind the key, where a command has some: one of them names an element.
    std::string_view first = {};
    std::string_view last = {};
    KeyHashes* hashes = nullptr;  // if not null, receives the hashes of the name, for KnownKey
  };
  static constexpr std::size_t kPrefetchMax = kApproachesMax;
  static constexpr std::size_t kKeyWithShortValue = 128;  // bytes
  void prefetch(std::span<const KeyName> names) const;
  // While an object of this class exists, lookups that are given this very view use these hashes instead of computing
  // them again, and a second lookup reuses the result of the first. The bytes of `name` must not change meanwhile.
  class KnownKey {
   public:
    KnownKey(Store& store, std::string_view name, const KeyHashes& hashes) : store_(store) {
      if (hashes.seed == 0 || hashes.seed != store.shared_.hash_seed) return;
      store.known_name_ = name;
      store.known_hashes_ = hashes;
    }
    ~KnownKey() {
      store_.known_name_ = {};
      store_.known_place_.database = nullptr;
    }
    KnownKey(const KnownKey&) = delete;
    KnownKey& operator=(const KnownKey&) = delete;

   private:
    Store& store_;
  };
  [[nodiscard]] std::uint32_t slot_of_key(std::string_view name) const {
    return is_known(name) ? known_hashes_.slot : slot_of(name);
  }
  // Before any change of a container in place: its leaf is walked first if a snapshot is being taken.
  [[nodiscard]] Key* find_for_change(std::uint32_t db, std::string_view name);
  [[nodiscard]] bool exists(std::uint32_t db, std::string_view name) const { return find(db, name) != nullptr; }
  // For a key that no lookup has given, one of a snapshot for example.
  [[nodiscard]] bool has_expired(const Key& key) const { return expired(key); }

  // Strings. All replace whatever the key held; `deadline_ms` 0 is none. An integer's exact text is kept as the
  // integer.
  void set_string(std::uint32_t db, std::string_view name, std::string_view bytes, std::uint64_t deadline_ms);
  void set_integer(std::uint32_t db, std::string_view name, std::int64_t value, std::uint64_t deadline_ms);
  // Never kept as an integer or "embstr": what Redis has changed in place.
  void set_raw_string(std::uint32_t db, std::string_view name, std::string_view bytes, std::uint64_t deadline_ms);
  // Changes a string in place and keeps the deadline; a missing key is made. Returns the new length.
  std::size_t append(std::uint32_t db, std::string_view name, std::string_view bytes);
  std::size_t write_range(std::uint32_t db, std::string_view name, std::size_t offset, std::string_view bytes);

  // Containers: for a name that does not exist.
  List& create_list(std::uint32_t db, std::string_view name);
  Set& create_set(std::uint32_t db, std::string_view name);
  Hash& create_hash(std::uint32_t db, std::string_view name);
  SortedSet& create_sorted_set(std::uint32_t db, std::string_view name);

  // A value that no key has yet, to be filled before anybody sees it.
  template <class T>
  [[nodiscard]] std::unique_ptr<T> make_object() {
    return std::make_unique<T>(shared_);
  }
  [[nodiscard]] std::unique_ptr<Object> make_object(const TypeRecord& type) { return type.make(shared_); }
  // In the place of whatever the name held. A short JSON document moves into its key, and its object is destroyed.
  void put_object(std::uint32_t db, std::string_view name, std::unique_ptr<Object> object, std::uint64_t deadline_ms);
  // Replaces whatever the name held with a JSON document. The text must be canonical, as json::parse returns it.
  void set_json(std::uint32_t db, std::string_view name, std::string_view canonical, std::uint64_t deadline_ms);

  // Detaches in O(1). False when it did not exist.
  bool remove(std::uint32_t db, std::string_view name);
  // 0 removes it. The key must exist.
  void set_deadline(std::uint32_t db, std::string_view name, std::uint64_t deadline_ms);
  // After a field of that key's hash got a deadline.
  void fields_expire(std::uint32_t db, std::string_view name);
  // When after `clock_ms` a key that nobody writes to changes: it expires, or a field of it does. 0: never.
  [[nodiscard]] static std::uint64_t next_change_ms(const Key& key, std::uint64_t clock_ms);
  // The value with its deadline takes the place of whatever `to` held. The source must exist and not be the target.
  void rename(std::uint32_t from_db, std::string_view from, std::uint32_t to_db, std::string_view to);
  void copy(std::uint32_t from_db, std::string_view from, std::uint32_t to_db, std::string_view to, Breather& breather);
  void flush(std::uint32_t db);
  void flush_all();
  void swap(std::uint32_t a, std::uint32_t b);

  // ---- Many keys
  [[nodiscard]] DatabaseCounts counts(std::uint32_t db) const;
  // Counts the hashes that have a field with a TTL. Beyond 10,000 the count may include hashes that had one recently.
  [[nodiscard]] std::uint64_t count_keys_with_expiring_fields(std::uint32_t db) const;
  // Visits those hashes, and some that had such a field recently, until `visit` returns false.
  void for_each_with_expiring_fields(std::uint32_t db, const std::function<bool(const Key&)>& visit) const;
  // SCAN: whole leaves until about `count` keys are visited, in bounded work. The order is that of slots and seeded
  // hashes, so a cursor means the same on every node and after a restore. Returns the next cursor, below 2^53; 0 at the
  // end. Lazy expiry notes the expired keys that the scan passes and whose names `selects` accepts.
  std::uint64_t scan(std::uint32_t db, std::uint64_t cursor, std::size_t count,
                     const std::function<void(const Key&)>& visit,
                     const std::function<bool(std::string_view)>& selects = {}) const;
  // As `scan` and `counts`, but the same on every node, whichever expired keys it has freed. Keys come sorted by slot
  // and hash. Both pass over any number of expired keys. The low `zero_bits` bits of the returned cursor are 0.
  std::uint64_t scan_sorted(std::uint32_t db, std::uint64_t cursor, std::size_t count, Breather& breather,
                            const std::function<void(const Key&)>& visit, int zero_bits = 0) const;
  [[nodiscard]] std::uint64_t count_unexpired(std::uint32_t db, Breather& breather) const;
  void for_each_key(std::uint32_t db, Breather& breather, const std::function<void(const Key&)>& visit) const;
  // nullptr when it finds no live key in bounded work.
  [[nodiscard]] const Key* random_key(std::uint32_t db, std::uint64_t random) const;
  [[nodiscard]] std::uint64_t count_keys_in_slot(std::uint32_t db, std::uint32_t slot) const;
  [[nodiscard]] std::vector<std::string> keys_in_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t count) const;

  // ---- Access data, node-local: for OBJECT IDLETIME and FREQ, and for whoever chooses what to evict.
  [[nodiscard]] AccessClock& access_clock() { return access_clock_; }
  [[nodiscard]] const AccessClock& access_clock() const { return access_clock_; }
  // Up to `count` live keys of a database from a random place on; of those with a deadline only, if so wished.
  void sample(std::uint32_t db, std::uint64_t random, std::size_t count, bool with_deadline,
              const std::function<void(const Key&)>& visit) const;
  // Prefetches what `sample` will read for each of up to kPrefetchMax values of `random`.
  void prefetch_samples(std::uint32_t db, std::span<const std::uint64_t> randoms, std::size_t count,
                        bool with_deadline) const;

  // ---- WATCH
  void touch(std::uint32_t db, std::string_view name);
  void touch_database(std::uint32_t db, bool was_flushed = false);  // or else replaced by another
  // Returns true if another shard serves the key, or has served it after the entry `index`.
  [[nodiscard]] bool has_moved_since(std::string_view name, std::uint64_t index) const;
  // May return true for an unchanged key, but never false for a changed one.
  [[nodiscard]] bool changed_since(std::uint32_t db, std::string_view name, std::uint64_t index) const;
  // Tells exactly whether a key has changed after the entry `index`, apart from its expiry. `existed` describes the key
  // at that time. The result is provisional if the function adds to `questions`, which `change_history` answers.
  [[nodiscard]] Change change_since(std::uint32_t db, std::string_view name, std::uint64_t index, bool existed,
                                    std::vector<ChangeHistory::Question>& questions) const;
  [[nodiscard]] const ChangeHistory& change_history() const { return change_history_; }
  void replicate_change_history() { change_history_.begin_replicating(index_); }  // call it before `begin_entry`
  // Counts changes for the `save` directive: each call of `touch`, `touch_database` and `count_change`. Node-local.
  [[nodiscard]] std::uint64_t change_count() const { return change_count_; }
  void count_change() { ++change_count_; }
  // Subtracts one change. LMOVE calls this because it touches two keys, but Redis counts it as one change.
  void discount_change() { --change_count_; }
  [[nodiscard]] std::size_t watch_place(std::uint32_t db, std::string_view name) const;  // equal for keys that collide

  // nullptr: nobody, and it costs one branch.
  void observe_changes(Observer* observer) { changes_ = observer; }
  void observe_watched(Observer* observer) { watched_ = observer; }
  void observe_misses(Observer* observer) { misses_ = observer; }
  // As the changes, for those who wait on this node alone (XREAD BLOCK).
  void observe_for_readers(Observer* observer) { readers_ = observer; }
  // As the changes, for those who repeat them elsewhere (commands/effects.h).
  void observe_effects(Observer* observer) { effects_ = observer; }
  // For search indexes. Unlike the observers above, this one does not depend on commands calling `touch`.
  void observe_keys(KeyObserver* observer) { key_observer_ = observer; }

  [[nodiscard]] Waiters& waiters() { return waiters_; }
  [[nodiscard]] const Waiters& waiters() const { return waiters_; }
  [[nodiscard]] Scripts& scripts() { return scripts_; }
  [[nodiscard]] const Scripts& scripts() const { return scripts_; }
  [[nodiscard]] ScriptInputs& script_inputs() { return script_inputs_; }
  // Returns the journal of the running request, or null if that cannot be undone.
  [[nodiscard]] const Journal* journal() const { return shared_.journal; }
  [[nodiscard]] IdempotencyTable& idempotency_table() { return idempotency_table_; }
  [[nodiscard]] SessionTable& session_table() { return session_table_; }
  [[nodiscard]] const SessionTable& session_table() const { return session_table_; }

  // What clients say and hear of absolute times is wall time, every time in here is the logical clock's. They differ by
  // a replicated number, 0 unless wall clocks were wrong (docs/internals/decisions/0012-clock-lag.md): a setting like
  // the others, under a name that is no directive.
  static constexpr std::string_view kWallOffset = "wall-clock-offset-ms";
  [[nodiscard]] std::int64_t wall_offset_ms() const { return wall_offset_ms_; }
  // Replaces the offset while one command runs on a key that another shard has lent, and returns the previous one.
  std::int64_t exchange_wall_offset(std::int64_t offset_ms) { return std::exchange(wall_offset_ms_, offset_ms); }
  [[nodiscard]] std::int64_t to_wall_ms(std::uint64_t logical_ms) const {
    return static_cast<std::int64_t>(logical_ms) + wall_offset_ms_;
  }
  // Never 0, which is no deadline.
  [[nodiscard]] std::int64_t from_wall_ms(std::int64_t wall_ms) const {
    std::int64_t logical_ms = 0;
    const bool overflows = __builtin_sub_overflow(wall_ms, wall_offset_ms_, &logical_ms);
    return overflows ? wall_ms : std::max<std::int64_t>(logical_ms, 1);
  }

  // ---- Another server's data. While `replicaof` names one, it alone decides what has expired: entries find every key
  // that it has not deleted, reads are told that it is gone, and none goes by this clock (redis.io/commands/replicaof).
  static constexpr std::string_view kSource = "replicaof";
  static constexpr std::string_view kSourcePosition = "replicaof-position";  // what of its stream is here; no directive
  [[nodiscard]] bool follows() const { return clock_.follows; }
  // Whether any database has a key that has not expired; the same on every node.
  [[nodiscard]] bool has_data() const;
  // Its dump comes into a second set of databases, which no client sees. Snapshots have them; digests do not.
  // The number under which keys for database `db` are put there.
  [[nodiscard]] std::uint32_t staged(std::uint32_t db);
  // They take the place of the first set.
  void adopt_staged();
  void drop_staged();

  // ---- Shards. The keys of slots that are being imported lie in the staged databases.

  [[nodiscard]] ShardState& shards() { return shards_; }
  [[nodiscard]] const ShardState& shards() const { return shards_; }
  [[nodiscard]] std::uint64_t hash_seed() const { return shared_.hash_seed; }
  // Takes over the hash seed of the cluster that this group joins. Requires that `has_data` is false.
  void adopt_hash_seed(std::uint64_t seed);
  // Replaces the observer, which may be null, and returns the previous one.
  MutationObserver* observe_mutations(MutationObserver* observer) { return std::exchange(mutations_, observer); }
  void observe_values(ValueObserver* observer) { shared_.observer = observer; }
  // Visits a few live keys of a slot. Start with cursor 0; the result is the next cursor, or 0 at the end.
  std::uint64_t scan_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t cursor,
                          const std::function<void(const Key&)>& visit) const;
  // As `scan_slot`, but also visits the keys that have expired, and advances `cursor` in place.
  void peek_slot(std::uint32_t db, std::uint32_t slot, std::uint64_t& cursor,
                 const std::function<void(const Key&)>& visit) const;
  // Visits the keys that have expired or may have expired fields, and that this node has not freed yet.
  void for_each_due(const std::function<void(std::uint32_t db, const Key&)>& visit) const;
  // Frees and reports the expired keys and fields of these slots now.
  void expire_slots(const SlotSet& slots);
  // The following functions raise no events. Dropped keys are freed by `free_some`.
  // Drops the staged keys and fields of these slots whose expiry time is not after `until_ms`.
  void drop_staged_until(const SlotSet& slots, std::uint64_t until_ms);
  void drop_slots(const SlotSet& slots) { discard_slots(0, slots); }
  void drop_staged_slots(const SlotSet& slots) { discard_slots(database_count(), slots); }
  void adopt_staged_slots(const SlotSet& slots);

  // ---- Cluster-wide settings, by redis.conf's names
  [[nodiscard]] std::optional<std::string> setting(std::string_view name) const;
  [[nodiscard]] std::uint64_t setting_number(std::string_view name, std::uint64_t otherwise) const;
  void set_setting(std::string_view name, std::string_view value);

  // ---- The records of search/registry.h. They are stored as settings whose names begin with kSearchRecord.
  static constexpr std::string_view kSearchRecord = "search:";
  // The view is valid until the next change of a record.
  [[nodiscard]] std::optional<std::string_view> search_record(std::string_view name) const;
  // Visits the records whose names begin with `prefix`, in the order of their names.
  void for_each_search_record(std::string_view prefix,
                              const std::function<void(std::string_view name, std::string_view value)>& visit) const;
  // Deletes the record if there is no `value`.
  void set_search_record(std::string_view name, std::optional<std::string_view> value);
  // Counts the calls of `set_search_record`. Node-local.
  [[nodiscard]] std::uint64_t search_record_changes() const { return search_record_changes_; }

  // ---- ACL users: a number that is never used again and the rules, by name. What they mean is commands/acl.h's.
  struct User {
    std::uint32_t id = 0;
    std::string rules;
  };
  using Users = std::map<std::string, User, std::less<>>;
  [[nodiscard]] const Users& users() const { return users_; }
  [[nodiscard]] std::uint32_t next_user() const { return next_user_; }  // the number of the next new one
  // Keeps the number of a user that exists; "default" is 0. Returns it.
  std::uint32_t set_user(std::string_view name, std::string_view rules);
  bool remove_user(std::string_view name);

  // ---- Memory and expiry
  // The setting that holds commands::MemoryBudget; no directive. It is not data, so `digest` leaves it out.
  static constexpr std::string_view kMemoryBudget = "maxmemory-budget";
  [[nodiscard]] std::uint64_t used_memory() const { return static_cast<std::uint64_t>(shared_.memory); }
  [[nodiscard]] std::uint64_t longest_element() const { return static_cast<std::uint64_t>(shared_.longest_element); }
  // Frees up to so many keys whose deadline the applied clock has passed, or a few fields for each; returns how many.
  // Invisible but for `on_expired` and `on_fields_expired`.
  std::size_t expire_due(std::size_t count);
  // Lazy expiry for reads, which cannot free anything while they run. From `note_expired` on, `find` notes the keys
  // that have expired or have expired fields. `expire_noted` frees them, and ends the noting. With
  // `while_iterating`, `scan` and `random_key` note keys too.
  void note_expired(bool while_iterating = true) {
    notes_expired_ = true;
    notes_while_iterating_ = while_iterating;
  }
  void expire_noted();
  // Lazy expiry of the hash fields that a command names, which are every `stride`-th of `words`. A write frees them at
  // once, which deletes the hash only if it has expired. A read notes them before it looks up the key.
  void expire_named_fields(std::uint32_t db, std::string_view name, std::span<const std::string_view> words,
                           std::size_t stride, LastFieldEvents events);
  void note_named_fields(std::uint32_t db, std::string_view name, std::span<const std::string_view> fields,
                         LastFieldEvents events);
  // Called for each expired key when it goes, by `expire_due` or because a change met it first: so once on each node,
  // at times that differ. It must not touch the store.
  void on_expired(std::function<void(std::uint32_t db, std::string_view name)> call) { on_expired_ = std::move(call); }
  // The same for fields of a hash. `fields` is empty if a command has deleted a large expired hash at once.
  using FieldsExpired = std::function<void(std::uint32_t db, std::string_view name, std::span<const std::string> fields,
                                           const FieldExpiryReport& report)>;
  void on_fields_expired(FieldsExpired call) { on_fields_expired_ = std::move(call); }
  // For import-mode: while expiry is paused, entries still find the keys and fields that expire, and none is freed.
  // Keys that had expired earlier stay expired, because some nodes have freed them. Call it only from an entry.
  void pause_expiry(bool paused);
  static constexpr std::string_view kExpiryPaused = "expiry-paused-ms";  // the setting that records it; no directive
  [[nodiscard]] bool expiry_paused() const { return clock_.paused_ms != 0; }
  // Returns the latest expiry time that counts as passed for an entry.
  [[nodiscard]] std::uint64_t expired_until_ms() const { return clock_.expired_until(); }
  // Until it is called with 0, keys expire by this earlier time. Only keys that a lock has retained since may be used.
  void rewind(std::uint64_t clock_ms) { clock_.rewound_ms = clock_ms; }
  [[nodiscard]] std::uint64_t rewound_ms() const { return clock_.rewound_ms; }
  // The earliest deadline of all, 0 if there is none. `past_retained` ignores the expired keys that locks retain.
  [[nodiscard]] std::uint64_t next_deadline(bool past_retained = false) const;
  // Detached values are freed in slices of about so many elements. What a walk still needs is kept for it.
  void free_some(std::size_t elements);
  [[nodiscard]] std::uint64_t garbage() const { return garbage_objects_.size() + garbage_databases_.size(); }
  // Returns how many values `free_some` has freed since the last call. The count is node-local, for INFO.
  [[nodiscard]] std::uint64_t take_freed_count() { return std::exchange(freed_count_, 0); }

  // ---- Snapshot without fork (architecture, section 5). Between `begin_walk` and the end every part that changes is
  // copied first, so the stream of bytes is the state as it was at `begin_walk`; `Restorer` reads it.
  void begin_walk(std::function<void()> before_copy = {});
  // Appends the next piece of at most kWalkPiece bytes; false when that was the last. Goes on by about `bytes` of what
  // nobody has changed yet, with the default about a millisecond of work; 0: only what is copied ahead is taken.
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes = kWalkSlice);
  void end_walk();
  [[nodiscard]] bool walking() const { return shared_.walking; }
  // Copied for the walk and not yet taken by it, in bytes.
  [[nodiscard]] std::size_t walked_ahead() const { return set_aside_bytes_ + shared_.walked.size() - walked_taken_; }
  [[nodiscard]] std::uint64_t abandoned_bytes() const { return shared_.abandoned_bytes; }
  static constexpr std::size_t kWalkPiece = std::size_t{512} << 10;
  static constexpr std::size_t kWalkSlice = std::size_t{256} << 10;

  // ---- Digest of everything replicated, equal on all nodes at one index: 40 hex digits.
  [[nodiscard]] std::string digest(Breather& breather, OwnRecords counted = {}) const;
  [[nodiscard]] std::string digest_of(std::uint32_t db, std::string_view name) const;

  // ---- Audit: the same a range at a time, in bounded work (architecture, section 6). The ranges of keys from
  // AuditPlace{} to `audit_end`, the parts of the large values in them and the rest are everything.
  static constexpr std::uint64_t kAuditUnitsMax = 1000;  // more in one value, and it has ranges of its own
  [[nodiscard]] AuditPlace audit_end() const { return {database_count(), 0, 0}; }
  // About `units` of work from `from` on. What it answers depends on this node's tables; what it names does not.
  [[nodiscard]] AuditPlan plan_audit(AuditPlace from, std::uint64_t units) const;
  // Of the keys in [from, end). Of a large value only its size counts.
  [[nodiscard]] std::string digest_of_range(AuditPlace from, AuditPlace end, Breather& breather) const;
  // Of the units [first, first + count) of one value, as far as they exist, in the value's own order.
  [[nodiscard]] std::string digest_of_part(std::uint32_t db, std::string_view name, std::uint64_t first,
                                           std::uint64_t count, Breather& breather) const;
  // Of everything but the keys, and of `more`. Nodes of the first feature level count the replies of `answers` in.
  [[nodiscard]] std::string digest_of_rest(std::string_view more, bool with_replies = false) const;

 private:
  friend class Restorer;
  friend class Journal;
  // Where a key lies or would lie.
  struct Place {
    Database* database;
    std::uint32_t slot;
    std::uint64_t hash;
    KeyTrie::Place at;
    explicit operator bool() const { return static_cast<bool>(at); }
    [[nodiscard]] Key* key() const { return at.item(); }
  };
  [[nodiscard]] bool is_known(std::string_view name) const {
    return name.data() == known_name_.data() && name.size() == known_name_.size() && !name.empty();
  }
  [[nodiscard]] Place place(std::uint32_t db, std::string_view name) const;
  [[nodiscard]] bool expired(const Key& key) const;
  [[nodiscard]] Key* first_due(Deadlines& deadlines) const;
  std::size_t expire_fields(std::uint32_t db, std::size_t count);
  std::size_t expire_fields_of(std::uint32_t db, Key& key, std::size_t count);
  void free_fields(std::uint32_t db, Key& key, std::vector<std::string> fields, LastFieldEvents events);
  void relist_fields(const Place& place);
  [[nodiscard]] std::vector<std::string> due_keys(std::uint32_t db, const SlotSet& slots, std::uint64_t until_ms);
  [[nodiscard]] Key* with_due_fields(std::uint32_t db, std::string_view name) const;
  void tell_hash_expired(std::uint32_t db, const Key& key) const;
  void note_if_due(std::uint32_t db, const Key& key) const;
  void prefetch_due(std::uint32_t db) const;
  void before_change(Database& database, std::uint32_t slot, KeyTrie::Leaf& leaf);
  void insert(const Place& place, Key* key);
  void replace(Place& place, Key* key, bool keep_object);
  void erase(const Place& place, bool keep_object);
  void mark_expiring(std::uint64_t after_ms, std::uint64_t clock_ms);
  [[nodiscard]] std::uint64_t watch_hash(std::uint32_t db, std::string_view name) const;
  void put(std::uint32_t db, std::string_view name, const KeyBlock::Value& value, std::uint64_t deadline_ms);
  void discard(Object* object);
  void tell_expired(const Database& database, const Key& key) const;
  void for_each_key(const Database& database, std::uint32_t first_slot, std::uint32_t end_slot, Breather& breather,
                    const std::function<void(const Key&)>& visit) const;
  LongString& lengthen(std::uint32_t db, std::string_view name, std::string_view present, std::uint64_t deadline_ms);
  void free_database(Database& database, std::size_t& elements);
  [[nodiscard]] std::string describe_rest(bool with_replies, bool with_origin, OwnRecords counted) const;
  void write_store_record();
  void write_leaf(const Database& database, std::uint32_t slot, KeyTrie::Leaf& leaf);
  void walk_leaves(std::size_t bytes);
  void set_aside();
  void take_walked(std::string& to);
  void walked_object();
  void walked_database();
  void adopt_settings();
  void discard_database(std::unique_ptr<Database> database);
  void announce_key(std::uint32_t db, std::string_view name);
  void announce_database(std::uint32_t db, bool was_flushed);
  void save_key(std::uint32_t db, std::string_view name, const Place& place) const;
  void move_slot(Database& from, Database& to, std::uint32_t slot, bool index_expiry);
  void discard_slots(std::uint32_t first_db, const SlotSet& slots);
  void note_mutation(std::uint32_t db, std::string_view name, bool touched = false) const {
    if (mutations_ != nullptr) mutations_->key_mutated(db, name, touched);
  }
  void report_key(const Database& database, const Key& key) const {
    if (key_observer_ != nullptr && &database == databases_[0].get()) [[unlikely]] {
      key_observer_->key_changes(key);
    }
  }

  Shared shared_;
  ExpiryClock& clock_ = shared_.clock;
  std::uint32_t database_count_;
  std::vector<std::unique_ptr<Database>> databases_;  // twice as many once something was staged
  std::int64_t wall_offset_ms_ = 0;
  std::uint64_t index_ = 0;
  std::uint8_t feature_level_ = 1;
  mutable AccessClock access_clock_;
  mutable std::uint64_t read_hits_ = 0;
  mutable std::uint64_t read_misses_ = 0;
  std::uint64_t change_count_ = 0;
  WatchTable watch_table_;
  ChangeHistory change_history_;
  Waiters waiters_;
  Scripts scripts_;
  ScriptInputs script_inputs_;
  IdempotencyTable idempotency_table_;
  SessionTable session_table_;
  std::string_view known_name_;  // see KnownKey
  KeyHashes known_hashes_;
  mutable Place known_place_{};  // its database is null unless the place was looked up since keys last moved
  std::function<void(std::uint32_t, std::string_view)> on_expired_;
  FieldsExpired on_fields_expired_;
  std::map<std::string, std::string, std::less<>> settings_;
  Users users_;
  std::uint32_t next_user_ = 1;
  ShardState shards_;
  std::uint64_t lock_changes_ = 0;  // when `expire_due` last ran
  bool rehearses_ = false;          // see Journal
  MutationObserver* mutations_ = nullptr;
  KeyObserver* key_observer_ = nullptr;
  std::uint64_t search_record_changes_ = 0;
  Observer* changes_ = nullptr;
  Observer* watched_ = nullptr;
  Observer* misses_ = nullptr;
  // Lazy expiry handles at most this many keys, and fields of one hash, at a time. Active expiry frees the rest.
  static constexpr std::size_t kNotedMax = 1000;
  struct NotedKey {
    std::uint32_t db = 0;
    std::string name;
    std::vector<std::string> fields = {};  // empty if the read named none
    LastFieldEvents events = LastFieldEvents::kHexpiredAndDel;
  };
  bool notes_expired_ = false;
  bool notes_while_iterating_ = false;
  mutable std::vector<NotedKey> noted_expired_;
  Observer* readers_ = nullptr;
  Observer* effects_ = nullptr;

  std::deque<std::unique_ptr<Object>> garbage_objects_;
  std::deque<std::unique_ptr<Database>> garbage_databases_;
  std::uint64_t freed_count_ = 0;

  // The walk: the databases as they were numbered when it began, its position, and the objects that it has yet to walk.
  std::vector<Database*> walk_databases_;
  std::size_t walk_database_ = 0;
  std::uint32_t walk_slot_ = 0;
  std::uint64_t walk_hash_ = 0;
  std::deque<Object*> walk_objects_;
  std::vector<std::unique_ptr<Database>> walk_flushed_;  // flushed, with leaves not yet walked
  // What was copied ahead, in strings of a piece each, oldest first; shared_.walked is the newest. One string alone
  // would be copied whole whenever it grows.
  std::deque<std::string> set_aside_;
  std::size_t set_aside_bytes_ = 0;
  std::size_t walked_taken_ = 0;  // of the oldest
  bool walk_ended_ = false;
};

}  // namespace redraft::store
