// This file reads private members of the store and is compiled with -fno-access-control. That keeps test hooks out of
// the store's headers.
#include "tests/generator/invariants.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "server/json/parse.h"
#include "server/store/array.h"
#include "server/store/bloom.h"
#include "server/store/json.h"
#include "server/store/listpack_size.h"
#include "server/store/stream.h"

namespace redraft::generator {
namespace {

using namespace store;

struct Violation {
  const char* invariant;
};

void require(bool holds, const char* invariant) {
  if (!holds) throw Violation{invariant};
}

// ---- Tables

// Checks a subtree of a hash table and returns its number of items. The hashes of all items below `node` must start
// with the `depth` bits of `prefix`.
template <class Traits, class Visit>
std::uint64_t check_trie_node(TrieNode node, std::uint32_t depth, std::uint64_t prefix, const Shared& shared,
                              Visit& visit) {
  if (node == 0) return 0;
  if (is_inner(node)) {
    const TrieInner& inner = *inner_of(node);
    const std::uint64_t count = check_trie_node<Traits>(inner.child[0], depth + 1, prefix << 1, shared, visit) +
                                check_trie_node<Traits>(inner.child[1], depth + 1, prefix << 1 | 1, shared, visit);
    require(count == inner.count, "an inner trie node counts the items below it");
    return count;
  }
  auto& leaf = *reinterpret_cast<typename HashTrie<Traits>::Leaf*>(node);
  require(leaf.count <= leaf.capacity, "a trie leaf holds no more than its capacity");
  require(leaf.epoch <= shared.epoch, "no trie leaf belongs to a future snapshot");
  for (std::uint32_t i = 0; i < leaf.count; ++i) {
    const auto item = leaf.items()[i];
    const std::uint64_t hash = Traits::hash(shared.hash_seed, item);
    require(depth == 0 || hash >> (64 - depth) == prefix, "an item is in the trie leaf for its hash");
    require(leaf.tags()[i] == TrieLeaf::tag(hash), "an item's tag matches its hash");
    for (std::uint32_t j = 0; j < i; ++j) {
      require(leaf.tags()[j] != leaf.tags()[i] || Traits::key(leaf.items()[j]) != Traits::key(item),
              "a table has no duplicate");
    }
    visit(item);
  }
  return leaf.count;
}

template <class Traits, class Visit>
void check_trie(const HashTrie<Traits>& trie, const Shared& shared, Visit visit) {
  check_trie_node<Traits>(trie.root_, 0, 0, shared, visit);
}

template <class Traits, class Table>
void check_table(const Collection<Traits, Table>& collection) {
  std::int64_t bytes = 0;
  check_trie(collection.table_->trie, collection.shared_, [&](auto item) { bytes += Traits::bytes(item); });
  require(bytes == collection.table_->bytes, "a table counts the bytes of its items");
}

// Checks a packed collection. Each element consists of `stride` items, the first of which is the element's name.
void check_packed(const Packed& packed, std::size_t stride) {
  require(packed.bytes() <= Packed::kBytesMax, "a packed block is within its size limit");
  std::vector<std::uint64_t> names;
  names.reserve(packed.count());
  std::size_t count = 0;
  std::size_t at = 0;
  for (; at < packed.bytes(); at += packed.size_at(at), ++count) {
    if (count % stride == 0) names.push_back(hash_of(0, {packed.block_->items() + at, packed.size_at(at)}));
  }
  require(at == packed.bytes() && count == packed.count() && count % stride == 0, "a packed block has whole elements");
  std::ranges::sort(names);
  require(std::ranges::adjacent_find(names) == names.end(), "a packed block has no duplicate");
}

// Checks the nodes of a B+-tree from left to right.
struct RankingChecker {
  const Ranking::Leaf* previous = nullptr;
  const Scored* last = nullptr;

  std::uint64_t check(const Ranking::Node& node) {
    require(node.count > 0, "no node of a ranking is empty");
    return node.is_leaf ? check_leaf(static_cast<const Ranking::Leaf&>(node))
                        : check_inner(static_cast<const Ranking::Inner&>(node));
  }
  std::uint64_t check_leaf(const Ranking::Leaf& leaf) {
    require(leaf.previous == previous && (previous == nullptr || previous->next == &leaf), "ranking leaves are linked");
    previous = &leaf;
    for (std::size_t i = 0; i < leaf.count; ++i) {
      require(!std::isnan(leaf.items[i]->score), "no score is NaN");
      require(last == nullptr || ranks_before(last->score, last->member(), *leaf.items[i]), "a ranking is sorted");
      last = leaf.items[i];
    }
    return leaf.count;
  }
  std::uint64_t check_inner(const Ranking::Inner& inner) {
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < inner.count; ++i) {
      require(check(*inner.children[i]) == inner.counts[i], "a ranking node counts the members below each child");
      require(inner.firsts[i] == Ranking::first_below(*inner.children[i]), "a ranking node knows each first member");
      count += inner.counts[i];
    }
    return count;
  }
};

void check_ranking(const Ranking& ranking) {
  RankingChecker checker;
  require((ranking.root_ == nullptr ? 0 : checker.check(*ranking.root_)) == ranking.size(), "a ranking knows its size");
  require(checker.previous == nullptr || checker.previous->next == nullptr, "the last ranking leaf has no successor");
}

// ---- Values

void check_long_string(const LongString& string) {
  std::size_t size = 0;
  for (const LongString::Page& page : string.pages_) {
    require(size % LongString::kPageSize == 0 && page.bytes.size() <= LongString::kPageSize,
            "only the last page of a string is partly filled");
    size += page.bytes.size();
  }
  require(size == string.size(), "a string's pages add up to its size");
}

void check_list(const List& list) {
  List::Totals sum;
  for (const ListChunk& chunk : list.chunks()) {
    require(chunk && chunk.count() > 0, "no list chunk is empty");
    require(chunk.block_->begin + chunk.bytes() <= chunk.block_->capacity, "a list chunk fits its allocation");
    std::size_t count = 0;
    std::size_t listpack = 0;
    for (std::size_t at = 0; at < chunk.bytes(); ++count) {
      const ListChunk::Element element = chunk.at(at);
      require(chunk.before(at + element.size) == at, "a list chunk reads the same in both directions");
      listpack += listpack_size(element.bytes);
      at += element.size;
    }
    require(count == chunk.count() && listpack == chunk.listpack(), "a list chunk counts its elements");
    sum = {sum.count + count, sum.bytes + chunk.bytes(), sum.listpack + listpack};
  }
  const List::Totals totals = list.totals();
  require(sum.count == totals.count && sum.bytes == totals.bytes && sum.listpack == totals.listpack,
          "a list's totals are the sums over its chunks");
}

void check_set(const Set& set) {
  if (set.form_ == Set::Form::kTable) return check_table(set);
  if (set.form_ == Set::Form::kPacked) return check_packed(set.packed_, 1);
  require(set.integers_.size() <= Integers::kCountMax, "an integer set is within its size limit");
  for (std::size_t i = 1; i < set.integers_.size(); ++i) {
    require(set.integers_[i - 1] < set.integers_[i], "an integer set is sorted");
  }
}

void check_hash(const Hash& hash) {
  hash.in_block() ? check_packed(hash.packed_, 2) : check_table(hash);
  if (!hash.expires()) return;
  const ExpiringFields& fields = hash.expiring();
  check_trie(fields.trie_, hash.shared_, [&](const Scored* field) {
    const std::string_view name = field->member();
    const bool also_persistent = hash.in_block()
                                     ? hash.packed_.find(PackedItem::of_text(name), 2) < hash.packed_.bytes()
                                     : static_cast<bool>(hash.find_in_table(name));
    require(!also_persistent, "a field is stored either with a TTL or without");
  });
  require(fields.order_.size() == fields.held(), "the expiry order has as many fields as the table");
  if (fields.order_.many_ != nullptr) check_ranking(*fields.order_.many_);
  const Scored* last = nullptr;
  fields.order_.visit_from(0, [&](const Scored& field) {
    require(deadline_of(field) != 0, "an expiring field has an expiry time");
    require(last == nullptr || ranks_before(last->score, last->member(), field), "fields are sorted by expiry time");
    const auto found = fields.trie_.find(ExpiringFieldTraits::hash(hash.shared_.hash_seed, &field), field.member());
    require(found && found.item() == &field, "every field in the expiry order is in the table");
    last = &field;
  });
}

void check_sorted_set(const SortedSet& set) {
  if (!set.in_block()) {
    check_table(set);
    check_ranking(set.table_->ranking);
    require(set.table_->ranking.size() == set.size(), "a sorted set's ranking has as many members as its table");
    set.table_->ranking.visit(0, set.size(), false, [&](const Scored& member) {
      const auto found = set.find_in_table(member.member());
      require(found && found.item() == &member, "every ranked member is in the table");
      return true;
    });
    return;
  }
  check_packed(set.packed_, 2);
  std::optional<double> last_score;
  std::string last_member;
  set.for_each([&](std::string_view member, double score) {
    require(!std::isnan(score), "no score is NaN");
    require(!last_score || *last_score < score || (*last_score == score && last_member < member),
            "a packed sorted set is sorted");
    last_score = score;
    last_member = member;
  });
}

template <class Item, class Visit>
void check_id_list(const IdList<Item>& list, Visit visit) {
  std::size_t count = 0;
  std::optional<StreamId> last;
  for (const auto& [first, chunk] : list.chunks()) {
    require(!chunk.items.empty(), "no chunk of an ID list is empty");
    require(!last || (*last < first && first <= chunk.items.front().id), "an ID is in the chunk that covers it");
    for (const Item& item : chunk.items) {
      require(!last || *last < item.id, "an ID list is sorted");
      last = item.id;
      visit(item);
    }
    count += chunk.items.size();
  }
  require(count == list.size(), "an ID list knows its size");
}

void check_group(const ConsumerGroup& group) {
  std::size_t owned = 0;
  for (const auto& [name, pointer] : group.consumers()) {
    const Consumer* const consumer = pointer.get();
    require(name.data() == consumer->name.data(), "a consumer is stored under its name");
    require(consumer->number < group.next_consumer_, "a consumer's number is not given out again");
    check_id_list(consumer->owned, [&](const Consumer::Owned& entry) {
      const Delivery* const delivery = group.pending().find(entry.id);
      require(delivery != nullptr && delivery->consumer == consumer, "a consumer's entry is pending for that consumer");
    });
    owned += consumer->owned.size();
  }
  std::size_t released = 0;
  check_id_list(group.pending(), [&](const Delivery& delivery) { released += delivery.consumer == nullptr ? 1 : 0; });
  require(released == group.released(), "a group counts the entries that XNACK has released");
  require(owned + released == group.pending().size(), "every other pending entry belongs to one consumer");
}

void check_stream(const Stream& stream) {
  std::uint64_t length = 0;
  std::optional<StreamId> last;
  StreamId first;
  std::vector<StreamNode::Place> places;
  for (const auto& [id, node] : stream.nodes_) {
    require(id == node.first() && (!last || *last < id), "stream nodes are stored under their first ID");
    require(node.check().ok(), "a stream node is well-formed");
    node.places(places);
    require(places.size() == node.count(), "a stream node counts its entries");
    for (const StreamNode::Place& place : places) {
      require((!last || *last < place.id) && id <= place.id && place.id <= node.last(), "stream IDs increase");
      if (!last) first = place.id;
      last = place.id;
    }
    length += places.size();
  }
  require(length == stream.size() && first == stream.first_entry(), "a stream knows its length and its first entry");
  require(!last || *last <= stream.last_id(), "no entry is above the stream's last ID");
  for (const auto& [name, group] : stream.groups()) {
    require(name == group->name() && &group->stream_ == &stream, "a group is stored under its name in its stream");
    require(group->number_ < stream.next_group_, "a group's number is not given out again");
    check_group(*group);
  }
}

void check_array(const Array& array) {
  std::size_t size = 0;
  std::size_t memory = 0;
  std::uint64_t following = 0;
  for (const auto& [first, chunk] : array.chunks_) {
    require(chunk.count() > 0 && chunk.first() == first, "an array chunk is stored under its first index");
    require(chunk.count() <= ArrayChunk::kCountMax && (chunk.count() == 1 || chunk.bytes() <= ArrayChunk::kBytesMax),
            "an array chunk is within its limits");
    require(chunk.starts_.size() == chunk.count() && chunk.starts_.front() == 0 &&
                std::ranges::is_sorted(chunk.starts_) && chunk.starts_.back() <= chunk.bytes(),
            "the elements of an array chunk lie back to back");
    for (const std::uint64_t index : chunk.indexes_) {
      require(index >= following && index <= Array::kIndexMax, "the indexes of an array ascend");
      following = index + 1;
    }
    size += chunk.count();
    memory += chunk.memory();
  }
  require(size == array.size() && std::cmp_equal(memory, array.bytes_), "an array knows its size and its memory");
}

void check_json(JsonView document) {
  std::string pages;
  const std::string_view text = document.text(pages);
  require(document.object() == nullptr ? text.size() <= Key::kInlineMax : text.size() > Key::kInlineMax / 2,
          "a short JSON document lies in its key, and a long one in pages");
  std::string scratch;
  const Result<json::Parsed> parsed = json::parse(text, scratch);
  require(parsed.ok() && parsed->text == text, "a JSON document is canonical text within the limits");
  require(text.size() == document.size(), "a JSON document knows its size");
  require(document.root().text() == text, "the root of a JSON document spans its text");
}

void check_bloom(const Bloom& filter) {
  const BloomShape& shape = filter.shape();
  require(shape.is_valid() && shape.total(&BloomLayer::bytes) == filter.size(), "a Bloom filter has a valid shape");
  require(filter.first_pages_.size() == shape.layers.size(), "each layer of a Bloom filter has a first page");
  std::size_t page = 0;
  for (std::size_t i = 0; i < shape.layers.size(); ++i) {
    require(filter.first_pages_[i] == page, "the layers of a Bloom filter lie back to back");
    for (std::uint64_t left = shape.layers[i].bytes; left > 0; left -= filter.pages_[page++].size) {
      require(page < filter.pages_.size() && filter.pages_[page].epoch != 0 &&
                  filter.pages_[page].size == std::min<std::uint64_t>(left, Bloom::kPageBytes),
              "the pages of a Bloom filter cover its layers");
    }
  }
  require(page == filter.pages_.size(), "a Bloom filter has no other pages");
}

// The memory budget is charged by this count, so a count that drifts would differ after a restart.
void check_content_bytes(const Object& object) {
  std::uint64_t bytes = 0;
  if (object.type() == Type::kHash) {
    static_cast<const Hash&>(object).for_each(
        [&](std::string_view field, std::string_view value) { bytes += field.size() + value.size(); });
  } else if (object.type() == Type::kArray) {
    for (Array::Cursor at(static_cast<const Array&>(object)); at.next();) bytes += at.value().size();
  } else if (object.type() == Type::kStream) {
    const auto& stream = static_cast<const Stream&>(object);
    for (const auto& [first, node] : stream.nodes_) bytes += node.bytes();
    for (const auto& [name, group] : stream.groups()) {
      bytes += name.size();
      for (const auto& consumer : group->consumers()) bytes += consumer.first.size();
    }
  } else {
    return;  // the checks of tables and lists cover the other types
  }
  require(bytes == object.content_bytes(), "a value counts the bytes of its contents");
}

void check_value(const Object& object) {
  check_content_bytes(object);
  switch (object.type()) {
    case Type::kString:
      return check_long_string(static_cast<const LongString&>(object));
    case Type::kList:
      return check_list(static_cast<const List&>(object));
    case Type::kSet:
      return check_set(static_cast<const Set&>(object));
    case Type::kHash:
      return check_hash(static_cast<const Hash&>(object));
    case Type::kSortedSet:
      return check_sorted_set(static_cast<const SortedSet&>(object));
    case Type::kStream:
      return check_stream(static_cast<const Stream&>(object));
    case Type::kArray:
      return check_array(static_cast<const Array&>(object));
    case Type::kJson:
      return;  // check_json takes the key, because a short document has no object
    case Type::kBloom:
      return check_bloom(static_cast<const Bloom&>(object));
  }
}

// ---- Keys and indexes

// Like Key::fields_listed_ms, but does not fill in a missing time, which would hide that it was missing.
std::uint64_t field_index_time(const Key& key) {
  return key.fields_expire() ? static_cast<const Hash*>(key.object())->expiring().listed_ms_ : 0;
}

// Runs those checks of a key that take constant time.
void check_key(const Key& key, const Shared& shared) {
  const Object* const object = key.object();
  require(key.has_deadline() == (key.deadline_ms() != 0), "a key's TTL flag matches its expiry time");
  require(key.fields_expire() == (object != nullptr && object->expires()), "a key's field TTL flag matches its hash");
  if (object == nullptr) return;
  require(!object->abandoned && (!object->in_parts || shared.walking), "only a running snapshot holds on to a value");
  const Type type = object->type();
  require(type == Type::kStream || type == Type::kString || object->held() > 0, "no empty collection has a key");
  if (!key.fields_expire()) return;
  require(shared.expiring_fields.contains(object), "a hash with field TTLs has its set of expiring fields");
  const std::uint64_t earliest = static_cast<const Hash*>(object)->expiring().earliest_ms();
  require(field_index_time(key) != 0, "a hash in the field expiry index has a time there");
  require(earliest == 0 || field_index_time(key) <= earliest, "a hash is due no later than its first field");
}

// Checks an expiry index. `time_of` returns 0 for the keys that do not belong in the index.
template <class TimeOf>
void check_expiry_index(const Deadlines& index, const std::vector<const Key*>& keys, TimeOf time_of) {
  std::size_t count = 0;
  const Deadlines::Entry* last = nullptr;
  for (const Deadlines::Run& run : index.runs_) {
    require(!run.entries.empty() && run.first.tagged == run.entries.front().tagged &&
                run.first.deadline_ms == run.entries.front().deadline_ms,
            "a run of an expiry index knows its first entry");
    for (const Deadlines::Entry& entry : run.entries) {
      require(std::ranges::find(keys, &entry.key()) != keys.end(), "an expiry index only has keys of its database");
      require(entry.deadline_ms != 0 && entry.deadline_ms == time_of(entry.key()),
              "an expiry index has the key's time");
      require(last == nullptr || Deadlines::earlier(*last, entry), "an expiry index is sorted");
      last = &entry;
      ++count;
    }
  }
  const auto expected = std::ranges::count_if(keys, [&](const Key* key) { return time_of(*key) != 0; });
  require(count == index.size() && count == static_cast<std::size_t>(expected), "an expiry index has every key once");
}

void check_waiters(const Waiters& waiters) {
  require(waiters.by_id_.size() == waiters.size(), "every blocked client is indexed by its ID");
  decltype(waiters.on_every_change_) on_every_change;
  for (const auto& [position, waiter] : waiters.waiting_) {
    require(waiters.find(waiter.id) == &waiter, "a blocked client is found by its ID");
    for (const std::string& key : waiter.keys) {
      const auto found = waiters.by_key_.find(Waiters::Place(waiter.db, key));
      require(found != waiters.by_key_.end() && found->second.contains(position), "a blocked client is found by key");
    }
    if (!waiter.on_every_change) continue;
    for (const std::string& key : std::set(waiter.keys.begin(), waiter.keys.end())) ++on_every_change[{waiter.db, key}];
  }
  require(on_every_change == waiters.on_every_change_, "the blocked stream readers are counted");
  for (const auto& [key, positions] : waiters.by_key_) {
    require(!positions.empty(), "a key in the index of blocked clients has a client");
    for (const std::uint64_t position : positions) {
      require(waiters.waiting_.contains(position), "the index by key only has clients that are blocked");
    }
  }
  require(waiters.ready_.size() == waiters.marked_.size(), "a ready key is queued once");
}

}  // namespace

void InvariantChecker::mark_changed(std::string_view name) {
  if (std::ranges::find(changed_, name) != changed_.end()) return;
  changed_.emplace_back(name);
  remember_slot(slot_of(name));
}

void InvariantChecker::remember_slot(std::uint32_t slot) {
  if (!known_slots_[slot]) slots_.push_back(slot);
  known_slots_[slot] = true;
}

std::string InvariantChecker::run(const Store& store, bool all_values) {
  try {
    check_store(store, all_values);
  } catch (const Violation& violation) {
    return violation.invariant + (current_key_.empty() ? "" : " (key " + std::string(current_key_) + ")");
  }
  changed_.clear();
  return {};
}

void InvariantChecker::check_store(const Store& store, bool all_values) {
  std::int64_t memory = 0;
  for (const auto& database : store.databases_) memory += check_database(store, *database, all_values);
  // The store's memory count includes values that wait to be freed, or that a snapshot or journal still needs.
  const bool has_detached = store.shared_.journal != nullptr || store.garbage() > 0 || !store.walk_objects_.empty() ||
                            !store.walk_flushed_.empty();
  require(has_detached ? memory <= store.shared_.memory : memory == store.shared_.memory,
          "the used memory is the sum over all keys and values");
  if (all_values || store.waiters().any_ready() || store.waiters().size() == 0) check_waiters(store.waiters());
}

void InvariantChecker::collect_keys(const Database& database) {
  keys_.clear();
  for (const std::uint32_t slot : slots_) {
    const KeyTrie& trie = database.slot(slot);
    if (trie.empty()) continue;
    TrieParts<KeyTraits>::for_each(trie, [&](const Key* key) { keys_.push_back(key); });
  }
}

std::int64_t InvariantChecker::check_database(const Store& store, const Database& database, bool all_values) {
  current_key_ = {};
  keys_.clear();
  if (database.keys > 0 || all_values) collect_keys(database);
  if (keys_.size() != database.keys) {
    for (std::uint32_t slot = 0; slot < kSlotCount; ++slot) {
      if (!database.slot(slot).empty()) remember_slot(slot);
    }
    collect_keys(database);
  }
  require(keys_.size() == database.keys, "a database counts its keys");

  std::int64_t memory = 0;
  for (const Key* key : keys_) {
    current_key_ = key->name();
    check_key(*key, store.shared_);
    const Object* const object = key->object();
    memory += static_cast<std::int64_t>(key->memory() + (object == nullptr ? 0 : object->memory()));
    if (!all_values && std::ranges::find(changed_, key->name()) == changed_.end()) continue;
    const auto found =
        database.slot(slot_of(key->name())).find(KeyTraits::hash(store.shared_.hash_seed, key), key->name());
    require(found && found.item() == key, "a key is found by its name");
    if (object != nullptr) check_value(*object);
    if (key->type() == Type::kJson) check_json(JsonView(*key));
  }
  current_key_ = {};
  if (all_values) {
    for (const std::uint32_t slot : slots_) check_trie(database.slot(slot), store.shared_, [](const Key*) {});
  }
  check_expiry_index(database.deadlines, keys_, [](const Key& key) { return key.deadline_ms(); });
  check_expiry_index(database.field_deadlines, keys_, field_index_time);
  return memory;
}

std::uint64_t work_of(const scripting::Machine& machine) {
  return machine.work_;
}

}  // namespace redraft::generator
