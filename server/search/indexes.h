#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/search/index/index.h"
#include "server/search/indexing_record.h"
#include "server/store/breather.h"
#include "server/store/key_observer.h"
#include "server/store/slot_set.h"

namespace redraft::search {

// This node's search indexes, one for each definition in the store's registry. They are derived from the store, and
// nothing replicated depends on them. The store's hook only notes the names of changed keys, and `catch_up` indexes
// them. Work that grows with the keyspace, such as building and freeing an index, is left to `work`.
class Indexes final : private store::KeyObserver {
 public:
  // An index as of the last call of `catch_up`. The pointer is valid until the next call of a non-const function.
  struct View {
    Index* index = nullptr;
    std::uint64_t definition_id = 0;  // changes when the index is altered or created again
    std::uint64_t index_id = 0;       // also changes when the index is rebuilt
    bool complete = false;            // it is built and no change is deferred; only then may it be scanned
  };

  // Changes whenever an index is created, rebuilt or dropped.
  using Version = std::pair<std::uint64_t, std::size_t>;

  // Returns the bytes of memory that the process can use, or 0 if it is not known.
  using MachineMemory = std::function<std::uint64_t()>;

  // `breather` must outlive this object.
  explicit Indexes(store::Breather& breather, MachineMemory machine_memory = nullptr)
      : breather_(breather), machine_memory_(std::move(machine_memory)) {}

  // `record` must outlive this object.
  void use_record(IndexingRecord& record) { record_ = &record; }

  // Starts to follow `store`, and rebuilds all indexes. The previous store is not touched, and must not change again.
  // `store` must not change after this object is destroyed.
  void attach(store::Store& store);
  // Adopts the changes of the registry and of single keys. Call it between commands. It yields to the breather.
  void catch_up();
  // While `lazy`, `catch_up` defers the newest changed keys, so that a key that is soon written again is indexed once.
  // Their size and age are bounded. Afterwards `work` indexes them in slices. Call this in each event loop iteration.
  void set_lazy(bool lazy, std::uint64_t now_us);

  [[nodiscard]] bool work_is_left() const { return building() || !garbage_.empty() || deferred_is_due(); }
  [[nodiscard]] bool building() const { return pass_at_ < pass_slots_.size() || pass_is_wanted_ || !departed_.empty(); }
  // Builds and frees for about `steps` steps (request.h).
  void work(std::size_t steps);
  // Builds until the index is complete, and yields to the breather meanwhile.
  void complete(std::string_view name);

  // `name` is no alias. Fails if there is no such index, if this release cannot read its definition, if the index did
  // not fit into this node's memory, or if it is suspended after crashes of the indexer.
  [[nodiscard]] Result<View> find(std::string_view name) const;
  [[nodiscard]] std::size_t count() const { return entries_.size(); }
  [[nodiscard]] std::vector<std::string_view> names() const {
    std::vector<std::string_view> all;
    for (const auto& [name, entry] : entries_) all.push_back(name);
    return all;
  }
  [[nodiscard]] Version version() const { return {last_id_, entries_.size()}; }
  [[nodiscard]] std::size_t incomplete_count() const;
  [[nodiscard]] std::size_t suspended_count() const;
  // Returns the number of indexes that did not fit into this node's memory.
  [[nodiscard]] std::size_t abandoned_count() const;
  // Returns an estimate in bytes, which includes the indexes that are being freed.
  [[nodiscard]] std::size_t memory() const;
  // The same without the indexes that are being freed.
  [[nodiscard]] std::size_t live_memory() const;
  // Returns the size above which the largest index is abandoned. It is the largest number if the machine's memory is
  // not known.
  [[nodiscard]] std::uint64_t memory_max() const;
  // Returns true if an index would hold a key of database 0 with this name, and with this type if one is given.
  [[nodiscard]] bool covers(std::string_view name, std::optional<store::Type> type) const;

 private:
  struct Entry {
    std::string stored;            // the definition as the registry has it
    std::unique_ptr<Index> index;  // null if the definition is unreadable
    std::uint64_t definition_id = 0;
    std::uint64_t index_id = 0;
    bool abandoned = false;  // it did not fit or is suspended, and stays empty until it is rebuilt
    std::optional<std::string> poison_key;
    store::SlotSet in_pass;  // the slots whose keys the current pass adds to this index
    store::SlotSet wanted;   // the same for the next pass
  };
  // The hash is seeded, so that clients cannot choose names that collide.
  struct NameHash {
    std::uint64_t seed;
    std::size_t operator()(const std::string& name) const;
  };
  // The set is never iterated.
  using Names = std::unordered_set<std::string, NameHash>;
  struct Change {
    const std::string* name = nullptr;  // an element of `changed_`
    // These are set when the change is deferred.
    std::size_t steps = 0;
    std::uint64_t since_us = 0;
  };

  void key_changes(const store::Key& key) override;
  void slots_change(const store::SlotSet& slots) override;
  void database_changes() override { all_keys_changed_ = true; }

  void adopt_registry();
  void list_prefixes();
  void rebuild_all();
  void abandon(Entry& entry);
  void resume_suspended();
  void begin_index(Entry& entry, Definition definition);
  [[nodiscard]] bool is_complete(const Entry& entry) const;
  // Calls `visit` with each entry that has a prefix of `name` and is not abandoned.
  template <class Visit>
  void for_each_covering(std::string_view name, Visit visit) const;
  [[nodiscard]] bool is_covered(const store::Key& key) const;
  void forget_changes();
  void index_changes();
  [[nodiscard]] bool deferred_is_due() const;
  std::size_t index_oldest_change();
  void update(std::string_view name);
  void update_entry(Entry& entry, std::string_view name, const store::Key* key);
  void enforce_memory_max();
  void begin_pass();
  [[nodiscard]] std::size_t continue_pass();

  store::Breather& breather_;
  store::Steps update_steps_{breather_};
  MachineMemory machine_memory_;
  IndexingRecord unshared_record_;  // used until `use_record` is called
  IndexingRecord* record_ = &unshared_record_;
  bool has_suspended_ = false;  // an entry may have a poison key
  bool all_suspended_ = false;  // IndexingRecord::suspends_all, as of the last `rebuild_all`
  store::Store* store_ = nullptr;
  std::map<std::string, Entry, std::less<>> entries_;
  std::map<std::string, std::vector<Entry*>, std::less<>> by_prefix_;
  std::vector<std::size_t> prefix_sizes_;  // sorted, without duplicates
  std::uint64_t registry_changes_ = 0;     // the store's count when the registry was last adopted
  std::uint64_t last_id_ = 0;

  Names changed_ = Names(0, NameHash{0});
  std::deque<Change> change_order_;
  std::size_t deferred_count_ = 0;  // at the front of `change_order_`
  std::size_t deferred_steps_ = 0;
  bool lazy_ = false;
  std::uint64_t now_us_ = 0;
  bool all_keys_changed_ = false;
  std::deque<std::string> departed_;  // the indexed keys of slots that were dropped

  // One pass over the keyspace serves all indexes that lacked keys when it began.
  std::vector<std::uint32_t> pass_slots_;
  std::size_t pass_at_ = 0;
  std::uint64_t pass_cursor_ = 0;  // within the slot at `pass_at_`
  bool pass_is_wanted_ = false;

  std::deque<std::unique_ptr<Index>> garbage_;
  std::uint64_t counted_bytes_ = 0;   // `memory` as of the last check, plus the changes of updates since then
  std::uint64_t check_at_bytes_ = 0;  // the count at which the limit is checked next
};

}  // namespace redraft::search
