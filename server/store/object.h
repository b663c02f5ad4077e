#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/result.h"
#include "server/store/breather.h"
#include "server/store/expiry_clock.h"
#include "server/store/part.h"
#include "server/store/record_body.h"
#include "server/store/trie_approach.h"
#include "server/store/value_observer.h"

namespace redraft::store {

class ExpiringFields;
class Journal;
class Object;

enum class Type : std::uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kHash = 3,
  kSortedSet = 4,
  kStream = 5,
  kArray = 6,
  kJson = 7,
  kBloom = 8,
};
[[nodiscard]] std::string_view type_name(Type type);

// What all values of one store share: its memory count and the walk under way.
struct Shared {
  // Bytes of keys and values, approximately.
  std::int64_t memory = 0;
  // At least the size of the longest element of any collection. Each complete walk corrects it, and counts names too.
  std::int64_t longest_element = 0;
  std::int64_t longest_since_walk_began = 0;
  void note_element(std::int64_t bytes) {
    if (bytes <= longest_since_walk_began) return;
    longest_since_walk_began = bytes;
    longest_element = std::max(longest_element, bytes);
  }
  std::uint64_t hash_seed = 0;
  ExpiryClock clock;

  // The walk. While it is active, parts of an earlier epoch have not been walked: `before_change` first.
  bool walking = false;
  Epoch epoch = 1;
  std::string walked;  // records not yet taken by the walk's owner
  std::uint64_t abandoned_bytes = 0;  // of the values that are deleted, but that the walk still needs
  // Called before a copy, and within a long one. The walk's owner may take the earlier copies, or end the walk.
  std::function<void()> before_copy;
  // The numbers of objects in parts, by which their parts name them. Looked up, never iterated; an object carries none
  // of its own, since a million small ones would carry it for nothing.
  std::map<const Object*, std::uint64_t> object_numbers;
  std::uint64_t next_object_number = 1;
  // The same for hashes whose fields expire, which own them.
  std::unordered_map<const Object*, ExpiringFields*> expiring_fields;  // never walked

  ValueObserver* observer = nullptr;  // set while slots move away
  Journal* journal = nullptr;         // set while a request may be undone

  // Served by long work on single strings; null for a store that nobody waits for.
  Breather* breather = nullptr;
  void breathe() {
    if (breather != nullptr) breather->breathe();
  }

  // Thresholds of the small encodings, replicated settings by redis.conf's names.
  std::uint32_t set_max_intset_entries = 512;
  std::uint32_t set_max_listpack_entries = 128;
  std::uint32_t set_max_listpack_value = 64;
  std::int32_t list_max_listpack_size = -2;
  std::uint32_t hash_max_listpack_entries = 512;
  std::uint32_t hash_max_listpack_value = 64;
  std::uint32_t zset_max_listpack_entries = 128;
  std::uint32_t zset_max_listpack_value = 64;
  std::uint64_t stream_node_max_bytes = 4096;
  std::uint64_t stream_node_max_entries = 100;
};

// A value that is more than a short string: the one interface of container types. An object is walked either whole,
// with the leaf of its key (`encode`), or part by part: then `begin_walk` writes its header and `walk` its parts, and
// each of its own changes copies the part first.
class Object {
 public:
  explicit Object(Shared& shared) : shared_(shared) {}
  virtual ~Object() = default;
  Object(const Object&) = delete;
  Object& operator=(const Object&) = delete;

  [[nodiscard]] virtual Type type() const = 0;
  [[nodiscard]] virtual std::string_view encoding() const = 0;  // as OBJECT ENCODING names it
  [[nodiscard]] virtual std::size_t size() const = 0;           // elements; of a string, bytes
  [[nodiscard]] virtual std::size_t memory() const = 0;         // bytes, approximately
  // The bytes of the live elements' contents, without visiting all elements. Unlike `memory`, the result is the same on
  // every node. It is 0 for a value whose `size` counts bytes.
  [[nodiscard]] virtual std::uint64_t content_bytes() const { return 0; }
  // The number of separately allocated layers, each of which has a fixed overhead.
  [[nodiscard]] virtual std::size_t layer_count() const { return 0; }
  // Elements in memory, those that have expired too.
  [[nodiscard]] virtual std::size_t held() const { return size(); }
  // Elements may expire by themselves: it is a hash (Hash::expires).
  [[nodiscard]] virtual bool expires() const { return false; }

  // Small enough to travel whole with its key.
  [[nodiscard]] virtual bool small() const = 0;
  // All of it, for small objects and tests; `decode` makes it again, in the same order and encoding.
  virtual void encode(std::string& to) const = 0;
  [[nodiscard]] virtual Status decode(std::string_view from) = 0;

  // Part by part. `begin_walk` writes what `restore_header` needs; `walk` writes unwalked parts until about `bytes_max`
  // are written and says whether it is done.
  virtual void begin_walk(std::string& to) = 0;
  [[nodiscard]] virtual bool walk(std::string& to, std::size_t bytes_max) = 0;
  [[nodiscard]] virtual Status restore_header(std::string_view from) = 0;
  [[nodiscard]] virtual Status restore_part(std::string_view from) = 0;
  [[nodiscard]] virtual Status restore_end() = 0;  // all parts are there

  // Of the logical content alone: equal on nodes whatever the order of unordered members.
  [[nodiscard]] virtual std::uint64_t digest(Breather& breather) const = 0;
  // For audits, which take a large value in parts: how many units it has (elements, of a string pages), and the digest
  // of some of them, which exist, in the object's own order.
  [[nodiscard]] virtual std::uint64_t units() const { return size(); }
  [[nodiscard]] virtual std::uint64_t digest_part(std::uint64_t first, std::uint64_t count,
                                                  Breather& breather) const = 0;
  [[nodiscard]] virtual std::unique_ptr<Object> copy(Breather& breather) const = 0;
  // The search for the element that a command with these arguments behind the key, the first and the last of them, asks
  // for first; see Store::prefetch. A guess: the wrong one costs a little time.
  [[nodiscard]] virtual TrieApproach approach(std::string_view /*first*/, std::string_view /*last*/) const {
    return {};
  }
  // Gives memory back and takes what that cost off `elements`, about; true when nothing is left.
  [[nodiscard]] virtual bool free_some(std::size_t& elements) = 0;

  // Gives a new value the least content with which it can exist, if its type sends no elements in a stand-in.
  virtual void fill_as_stand_in() {}
  // Called when the value becomes `journaled`. It remembers the fields whose changes record no step of their own.
  virtual void remember_header() const {}
  // Returns the size of a value that lies in one small block and is cheap to copy, and otherwise 0. Unlike `small`, the
  // result is the same on every node.
  [[nodiscard]] virtual std::size_t block_bytes() const { return 0; }

  // Its number while it is in parts.
  [[nodiscard]] std::uint64_t id() const {
    const auto [place, is_new] = shared_.object_numbers.try_emplace(this, shared_.next_object_number);
    if (is_new) ++shared_.next_object_number;
    return place->second;
  }

 protected:
  // True when a part of that epoch must be copied before it changes.
  [[nodiscard]] bool must_copy(Epoch part) const {
    if (!shared_.walking || !in_parts || part >= shared_.epoch) return false;
    if (shared_.before_copy) shared_.before_copy();
    return shared_.walking;
  }

  // Calls a function of the store's ValueObserver, if it has one.
  template <class Event, class... Arguments>
  void report(Event event, Arguments... arguments) const {
    if (shared_.observer != nullptr) [[unlikely]] {
      (shared_.observer->*event)(*this, arguments...);
    }
  }

  // Gives the journal a step that reverses the next change and holds about `bytes`. The step may be applied to a copy
  // of this value. Requires `journaled`.
  template <class Value, class Step>
  void remember(std::size_t bytes, Step step) const {
    add_step(bytes, [reverse = std::move(step)](Object& value) { reverse(static_cast<Value&>(value)); });
  }
  void add_step(std::size_t bytes, std::function<void(Object&)> step) const;

  // In this order, so that a derived class's first bytes fill up a word.
  Shared& shared_;

 public:
  // Parts of it may still have to be walked: set with `begin_walk`, ends with the last part.
  bool in_parts = false;
  // Deleted, overwritten or flushed while in parts: the walk owns it until it has the last part.
  bool abandoned = false;
  // Each change must first call `remember` (journal.h).
  bool journaled = false;
  // The journal needs this value to restore a key. It owns the value while no key has it.
  enum class Custody : std::uint8_t { kNone, kSaved, kDetached };
  Custody custody = Custody::kNone;
};

// Records of the walk's stream; never renumbered.
enum class Record : std::uint8_t {
  kStore = 1,   // everything beside the keyspace
  kLeaf = 2,    // of the keyspace
  kObject = 3,  // header of an object whose parts follow
  kPart = 4,    // of such an object
  kEnd = 5,
};
// Appends a record to `shared.walked`. A long one is appended in slices, with a call of `before_copy` after each.
void put_record(Shared& shared, Record kind, const RecordBody& body, std::string_view prefix = {});
void put_part(Shared& shared, std::uint64_t object, const RecordBody& body);

[[nodiscard]] inline Error malformed(std::string_view what) {
  return {ErrorCode::kCorrupt, "the snapshot is corrupt: malformed " + std::string(what)};
}

}  // namespace redraft::store
