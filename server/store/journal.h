#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/store/key.h"

namespace redraft::store {

class Store;

// Lets the changes of one request be undone, at a cost that depends on the changes and not on the size of the values.
// A small value is copied. A large one records a step that reverses each change (Object::remember), and stays alive
// when its key is deleted or overwritten. Whether a value is copied is the same on every node.
//
// A store has at most one journal, which must end within the entry that began it, and before a flush or SWAPDB.
class Journal {
 public:
  using Step = std::function<void(Object&)>;

  // A value up to this size is copied. `undo` then also restores its encoding and the order of its elements.
  static constexpr std::uint64_t kCopiedBytesMax = 4096;

  // The changes of a rehearsal must be undone. WATCH, blocked clients and `Observer`s do not hear of them.
  Journal(Store& store, bool is_rehearsal);
  // Keeps the changes, unless they were undone.
  ~Journal();
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Call it before each command that may change the key. `measure` returns the size of an existing key, which must be
  // the same on every node.
  void save(std::uint32_t db, std::string_view name, const std::function<std::uint64_t(const Key&)>& measure);
  // Visits the saved keys with their sizes when they were first saved.
  void for_each_key(
      const std::function<void(std::uint32_t db, std::string_view name, std::uint64_t bytes)>& visit) const;
  // Restores the saved keys. The journal records nothing afterwards.
  void undo();

  // ---- For the store and its values
  void add_step(const Object& object, std::size_t bytes, Step step);
  // Copies the value, which then records no more steps.
  void copy(const Object& object);
  // Takes over a value that has lost its key, and returns true, if `undo` needs it.
  [[nodiscard]] bool keep(Object* object);

 private:
  struct SavedValue {
    Object* original = nullptr;
    std::unique_ptr<Object> detached = {};  // owns `original` once it has no key
    std::unique_ptr<Object> copy = {};      // as it was after the last step was recorded
    std::vector<Step> steps = {};
    std::uint64_t step_bytes = 0;
    std::uint64_t bytes = 0;
  };
  struct SavedKey {
    std::optional<KeyBlock::Value> value = {};  // not set if the key was missing; the bytes are in `text`
    std::string text = {};
    std::uint64_t deadline_ms = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] Object* restore(SavedValue& saved);
  void end();

  Store& store_;
  std::map<std::pair<std::uint32_t, std::string>, SavedKey> keys_;
  std::map<const Object*, SavedValue> values_;  // only looked up
};

}  // namespace redraft::store
