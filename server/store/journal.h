#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "server/store/database.h"
#include "server/store/key.h"

namespace redraft::store {

class Store;

// Lets the changes of one request be undone, at a cost that depends on the changes and not on the size of the values.
// The store reports each key before it changes. A small value is copied, so it gets back its encoding and the order of
// its elements. A large one records a step that reverses each change (Object::remember). Deleted values and flushed
// databases stay alive. WATCH and client-side caches learn of the changes only when they are kept.
//
// A store has at most one journal, which must end within the entry that began it. A legacy journal must also end
// before a flush, a swap or a change of index definitions.
class Journal {
 public:
  using Step = std::function<void(Object&)>;

  struct Options {
    bool is_rehearsal = false;  // the changes must be undone, and no observer or blocked client learns of them
    bool is_legacy = false;     // below feature level 6: only `legacy_save` saves keys, and WATCH sees changes at once
    std::function<std::uint64_t(const Key&)> measure = {};  // for `for_each_key` and `legacy_save`
  };

  Journal(Store& store, Options options);
  // Keeps the changes, unless they were undone.
  ~Journal();
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Restores the store. The journal records nothing afterwards.
  void undo();
  // Visits the saved keys with their sizes when they were first saved.
  void for_each_key(
      const std::function<void(std::uint32_t db, std::string_view name, std::uint64_t bytes)>& visit) const;
  // Estimates the memory that the journal holds. This and the next result are the same on every node.
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // Counts the saved keys that existed before the request.
  [[nodiscard]] std::uint64_t old_key_count() const { return old_key_count_; }
  [[nodiscard]] bool is_legacy() const { return options_.is_legacy; }
  // Call it before each command that may change the key.
  void legacy_save(std::uint32_t db, std::string_view name);

  // ---- For the store and its values, before each change
  // `key` is what the database has under that name, or null.
  void save(std::uint32_t db, std::string_view name, const Key* key);
  void save_value(Object& object);
  void save_search_record(std::string_view name);
  void swap(std::uint32_t a, std::uint32_t b);
  // Takes over the database, and leaves a null pointer in its place.
  void flush(std::uint32_t db);
  void add_step(const Object& object, std::size_t bytes, Step step);
  // Copies the value, which then records no more steps.
  void copy(Object& object);
  // Takes over a value that has lost its key, and returns true, if `undo` needs it.
  [[nodiscard]] bool keep(Object& object);
  // Returns true if the journal will announce the change when it ends.
  [[nodiscard]] bool defer_touch(std::uint32_t db, std::string_view name);
  void defer_database_touch(std::uint32_t db, bool was_flushed);

 private:
  static constexpr std::uint32_t kNoDatabase = ~std::uint32_t{0};

  struct SavedKey {
    using Order = std::tuple<std::uint64_t, std::string_view>;
    std::uint64_t hash_and_db = 0;  // the low half is the number that the database had before the request
    Key* before = nullptr;          // a copy of the key's block, or only its name
    std::uint64_t bytes = 0;
    mutable std::uint32_t touched_in = kNoDatabase;
    bool existed = false;
    bool was_due = false;  // the key or one of its fields had expired, but this node had not freed it

    [[nodiscard]] std::uint32_t db() const { return static_cast<std::uint32_t>(hash_and_db); }
    friend bool operator<(const SavedKey& key, const Order& other) {
      const auto& [number, name] = other;
      return key.hash_and_db != number ? key.hash_and_db < number : key.before->name() < name;
    }
    bool operator<(const SavedKey& other) const { return *this < Order(other.hash_and_db, other.before->name()); }
  };
  struct SavedValue {
    std::unique_ptr<Object> copy = {};  // as it was after the last step was recorded
    std::vector<Step> steps = {};
    std::uint64_t step_bytes = 0;
    std::uint64_t legacy_bytes = 0;
  };
  struct Touch {
    const SavedKey* key = nullptr;  // null for the whole database
    std::uint32_t db = 0;
    bool was_flushed = false;
  };

  const SavedKey& find_or_save(std::uint32_t db, std::string_view name, const Key* key);
  std::uint32_t& origin_of(std::uint32_t db);
  void restore_databases();
  [[nodiscard]] Object* restore(Object& original);
  void release(Object& original);
  void end();

  Store& store_;
  Options options_;
  std::uint64_t change_count_before_;
  std::set<SavedKey, std::less<>> keys_;
  std::map<const Object*, SavedValue> values_;  // those that change in place; only looked up
  std::vector<Touch> touches_;
  // After a flush or swap: the number that each database had before the request, or kNoDatabase for a new one.
  std::vector<std::uint32_t> origins_;
  std::map<std::uint32_t, std::unique_ptr<Database>> flushed_;  // by those numbers
  std::map<std::string, std::optional<std::string>> search_records_;
  std::uint64_t bytes_ = 0;
  std::uint64_t old_key_count_ = 0;
};

}  // namespace redraft::store
