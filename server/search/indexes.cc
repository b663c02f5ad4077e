#include "server/search/indexes.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/out_of_memory.h"
#include "server/search/registry.h"
#include "server/search/syntax.h"
#include "server/store/store.h"

namespace redraft::search {
namespace {

// The nominal cost of indexing a key, in steps: a fixed part, and one step for this many bytes of its value.
constexpr std::size_t kStepsPerUpdate = 20;
constexpr std::size_t kBytesPerBuildStep = 32;
constexpr std::size_t kStepsPerBreath = 20'000;
// The set of changed names is replaced when it has more buckets than this, because clearing it visits all of them.
constexpr std::size_t kBucketsKept = 4096;
// A deferred change counts one step for each byte of its key and value, which is about the cost of text.
constexpr std::size_t kDeferredStepsMax = std::size_t{4} << 20;
constexpr std::uint64_t kDeferredMax_us = 2'000'000;
constexpr std::uint64_t kBytesBetweenChecks = std::uint64_t{16} << 20;

std::size_t value_size_of(const store::Key* key) {
  return key == nullptr ? 0 : key->object() == nullptr ? key->size() : key->object()->memory();
}

// The size stands in for the value, whose hash would cost as much as indexing it.
IndexingRecord::Fingerprint fingerprint_of(std::string_view name, const store::Key* key) {
  return store::hash_of(value_size_of(key), name) | 1;
}

}  // namespace

std::size_t Indexes::NameHash::operator()(const std::string& name) const {
  return store::hash_of(seed, name);
}

void Indexes::attach(store::Store& store) {
  store_ = &store;
  adopt_registry();
  rebuild_all();
}

// ---- The registry

void Indexes::adopt_registry() {
  registry_changes_ = store_->search_record_changes();
  std::map<std::string, Entry, std::less<>> before = std::exchange(entries_, {});
  for_each_index(*store_, [&](std::string_view name, std::string_view stored) {
    if (const auto same = before.find(name); same != before.end() && same->second.stored == stored) {
      entries_.insert(before.extract(same));
      return;
    }
    Entry& entry = entries_[std::string(name)];
    entry.stored = stored;
    entry.definition_id = ++last_id_;
    if (Result<Definition> definition = decode_definition(stored)) begin_index(entry, *std::move(definition));
  });
  for (auto& [name, entry] : before) {
    if (entry.index != nullptr) garbage_.push_back(std::move(entry.index));
  }
  const auto is_in_pass = [](const auto& entry) { return !entry.second.in_pass.empty(); };
  if (std::ranges::none_of(entries_, is_in_pass)) pass_slots_.clear();
  if (changed_.empty()) changed_ = Names(0, NameHash{store_->hash_seed()});
  list_prefixes();
  store_->observe_keys(by_prefix_.empty() ? nullptr : this);
}

void Indexes::list_prefixes() {
  by_prefix_.clear();
  prefix_sizes_.clear();
  for (auto& [name, entry] : entries_) {
    if (entry.index == nullptr) continue;
    const std::vector<std::string>& given = entry.index->definition().prefixes;
    std::vector<std::string_view> prefixes(given.begin(), given.end());
    std::ranges::sort(prefixes);
    std::optional<std::string_view> listed;
    for (const std::string_view prefix : prefixes) {
      if (listed && prefix.starts_with(*listed)) continue;  // its keys would be indexed twice
      listed = prefix;
      by_prefix_[std::string(prefix)].push_back(&entry);
      prefix_sizes_.push_back(prefix.size());
    }
  }
  std::ranges::sort(prefix_sizes_);
  prefix_sizes_.erase(std::unique(prefix_sizes_.begin(), prefix_sizes_.end()), prefix_sizes_.end());
}

// Gives the entry an empty index, which the next pass fills.
void Indexes::begin_index(Entry& entry, Definition definition) {
  if (entry.index != nullptr) garbage_.push_back(std::move(entry.index));
  entry.index = std::make_unique<Index>(std::move(definition), breather_);
  entry.index_id = ++last_id_;
  entry.abandoned = all_suspended_;
  entry.poison_key.reset();
  entry.in_pass = entry.wanted = {};
  counted_bytes_ += entry.index->memory();
  if (all_suspended_ || store_->counts(0).keys == 0) return;
  entry.wanted.add({0, store::kSlotCount - 1});
  pass_is_wanted_ = true;
}

void Indexes::rebuild_all() {
  all_keys_changed_ = false;
  all_suspended_ = record_->suspends_all();
  forget_changes();
  departed_.clear();
  pass_slots_.clear();
  for (auto& [name, entry] : entries_) {
    if (entry.index != nullptr) begin_index(entry, entry.index->definition());
  }
}

void Indexes::abandon(Entry& entry) {
  begin_index(entry, entry.index->definition());
  entry.abandoned = true;
  entry.wanted = {};
}

// Rebuilds the indexes whose poison value has been deleted or replaced.
void Indexes::resume_suspended() {
  has_suspended_ = false;
  for (auto& [name, entry] : entries_) {
    if (!entry.poison_key) continue;
    const store::Key* const key = store_->peek(0, *entry.poison_key);
    if (key != nullptr && record_->is_poison(fingerprint_of(*entry.poison_key, key))) {
      has_suspended_ = true;
    } else {
      begin_index(entry, entry.index->definition());
    }
  }
}

// ---- Changed keys

template <class Visit>
void Indexes::for_each_covering(std::string_view name, Visit visit) const {
  for (const std::size_t size : prefix_sizes_) {
    if (size > name.size()) return;
    const auto found = by_prefix_.find(name.substr(0, size));
    if (found == by_prefix_.end()) continue;
    for (Entry* const entry : found->second) {
      if (!entry->abandoned) visit(*entry);
    }
  }
}

bool Indexes::covers(std::string_view name, std::optional<store::Type> type) const {
  bool covered = false;
  for_each_covering(name, [&](Entry& entry) { covered = covered || !type || entry.index->definition().type == type; });
  return covered;
}

bool Indexes::is_covered(const store::Key& key) const {
  const store::Type type = key.type();
  return (type == store::Type::kHash || type == store::Type::kJson) && covers(key.name(), type);
}

void Indexes::key_changes(const store::Key& key) {
  // A command often reports its key several times.
  if (!is_covered(key) || (!change_order_.empty() && *change_order_.back().name == key.name())) return;
  const auto [name, is_new] = changed_.emplace(key.name());
  if (is_new) change_order_.push_back({&*name});
}

void Indexes::forget_changes() {
  change_order_.clear();
  changed_.clear();
  deferred_count_ = deferred_steps_ = 0;
  if (changed_.bucket_count() <= kBucketsKept) return;
  change_order_.shrink_to_fit();
  changed_ = Names(0, NameHash{store_->hash_seed()});
}

// After a crash of the indexer, the node must reach the same value again before it forgets the crash.
void Indexes::set_lazy(bool lazy, std::uint64_t now_us) {
  lazy_ = lazy && !record_->has_crashes();
  now_us_ = now_us;
}

// New changes queue behind the deferred ones. Unless the node is lazy, it indexes as much as has arrived, so that
// `work` empties the queue under any load.
void Indexes::index_changes() {
  if (!lazy_ && deferred_count_ == 0) {
    for (const Change& change : change_order_) update(*change.name);
    return forget_changes();
  }
  const std::size_t steps_max = lazy_ ? kDeferredStepsMax : deferred_steps_;
  for (; deferred_count_ < change_order_.size(); ++deferred_count_) {
    update_steps_.step();
    Change& change = change_order_[deferred_count_];
    const std::size_t steps = kStepsPerUpdate + change.name->size() + value_size_of(store_->peek(0, *change.name));
    for_each_covering(*change.name, [&](Entry&) { change.steps += steps; });
    change.since_us = now_us_;
    deferred_steps_ += change.steps;
  }
  while (deferred_steps_ > steps_max) index_oldest_change();
}

bool Indexes::deferred_is_due() const {
  return deferred_count_ != 0 && (!lazy_ || now_us_ >= change_order_.front().since_us + kDeferredMax_us);
}

// Requires a deferred change. Returns the steps that it was estimated at.
std::size_t Indexes::index_oldest_change() {
  const Change change = change_order_.front();
  update(*change.name);
  changed_.erase(changed_.find(*change.name));
  change_order_.pop_front();
  --deferred_count_;
  deferred_steps_ -= change.steps;
  if (change_order_.empty()) forget_changes();
  return change.steps;
}

// The store still has the keys that leave, and does not have those that arrive yet.
void Indexes::slots_change(const store::SlotSet& slots) {
  store::Steps steps(breather_);
  for (const std::uint32_t slot : slots.slots()) {
    std::uint64_t cursor = 0;
    do {
      store_->peek_slot(0, slot, cursor, [&](const store::Key& key) {
        steps.step();
        if (is_covered(key)) departed_.emplace_back(key.name());
      });
    } while (cursor != 0);
  }
  for (auto& [name, entry] : entries_) {
    if (entry.index != nullptr) entry.wanted.add(slots);
  }
  pass_is_wanted_ = true;
}

void Indexes::update(std::string_view name) {
  const store::Key* const key = store_->peek(0, name);
  for_each_covering(name, [&](Entry& entry) { update_entry(entry, name, key); });
}

void Indexes::update_entry(Entry& entry, std::string_view name, const store::Key* key) {
  // Indexing a key takes longer than visiting an element, and thousands of indexes may cover it.
  update_steps_.step(4096);
  const IndexingRecord::Fingerprint fingerprint = fingerprint_of(name, key);
  if (record_->is_poison(fingerprint)) {
    // An index that only left the key out would give wrong answers without an error.
    abandon(entry);
    entry.poison_key = name;
    has_suspended_ = true;
    return;
  }
  counted_bytes_ -= entry.index->memory();
  record_->begin_value(fingerprint);
  entry.index->update(*store_, name, key);
  record_->end_value();
  counted_bytes_ += entry.index->memory();
  if (counted_bytes_ > check_at_bytes_) enforce_memory_max();
}

// ---- The limit for memory

std::uint64_t Indexes::memory_max() const {
  const std::uint64_t machine = machine_memory_ ? machine_memory_() : 0;
  if (machine == 0) return std::numeric_limits<std::uint64_t>::max();
  return std::max(machine - std::min(machine, store_->used_memory()), machine / 8) / 4 * 3;
}

// A node that ran out of memory here would do so again after each restart, before anybody could drop the index. It
// therefore frees the indexes that are no longer used, and then abandons the largest ones.
void Indexes::enforce_memory_max() {
  const std::uint64_t bytes_max = memory_max();
  for (counted_bytes_ = memory(); counted_bytes_ > bytes_max; counted_bytes_ = memory()) {
    if (garbage_.empty()) {
      const auto bytes_of = [](const auto& named) {
        return named.second.index == nullptr || named.second.abandoned ? 0 : named.second.index->memory();
      };
      const auto largest = std::ranges::max_element(entries_, {}, bytes_of);
      if (bytes_of(*largest) == 0) break;
      abandon(largest->second);
    }
    for (; !garbage_.empty(); garbage_.pop_front()) {
      while (!garbage_.front()->free_some(kStepsPerBreath)) breather_.breathe();
      breather_.breathe();
    }
  }
  check_at_bytes_ = std::min(bytes_max, counted_bytes_ + kBytesBetweenChecks);
}

void Indexes::catch_up() {
  if (store_ == nullptr) return;
  // A failed allocation would leave an index that silently lacks a key.
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  if (registry_changes_ != store_->search_record_changes()) adopt_registry();
  if (all_keys_changed_ || (all_suspended_ && !record_->has_crashes())) rebuild_all();
  if (change_order_.size() > deferred_count_) index_changes();
  if (has_suspended_) resume_suspended();
}

// ---- Building and freeing

void Indexes::begin_pass() {
  store::SlotSet slots;
  for (auto& [name, entry] : entries_) {
    entry.in_pass = std::exchange(entry.wanted, {});
    slots.add(entry.in_pass);
  }
  pass_slots_ = slots.slots();
  pass_at_ = 0;
  pass_cursor_ = 0;
  pass_is_wanted_ = false;
}

// Indexes the keys of one leaf of the keyspace, and returns the steps that this took. A key that the pass misses has
// changed since the pass began, so `catch_up` indexes it.
std::size_t Indexes::continue_pass() {
  const std::uint32_t slot = pass_slots_[pass_at_];
  std::size_t steps = 1;
  store_->peek_slot(0, slot, pass_cursor_, [&](const store::Key& key) {
    ++steps;
    if (key.is_string()) return;
    for_each_covering(key.name(), [&](Entry& entry) {
      if (entry.index->definition().type != key.type() || !entry.in_pass.contains(slot)) return;
      update_entry(entry, key.name(), &key);
      steps += kStepsPerUpdate + (key.is_inline() ? key.size() : key.object()->memory()) / kBytesPerBuildStep;
    });
  });
  if (pass_cursor_ == 0 && ++pass_at_ == pass_slots_.size()) {
    for (auto& [name, entry] : entries_) entry.in_pass = {};
  }
  return steps;
}

void Indexes::work(std::size_t steps) {
  catch_up();
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  // Freeing gets its own share, so that a rebuild does not need the memory of two indexes for long.
  if (!garbage_.empty() && garbage_.front()->free_some(steps)) garbage_.pop_front();
  for (std::size_t done = 0; done < steps && deferred_is_due();) done += 1 + index_oldest_change();
  for (std::size_t done = 0; done < steps && building();) {
    if (!departed_.empty()) {
      update(departed_.front());
      departed_.pop_front();
      done += kStepsPerUpdate;
    } else if (pass_at_ < pass_slots_.size()) {
      done += continue_pass();
    } else {
      begin_pass();
    }
  }
}

void Indexes::complete(std::string_view name) {
  lazy_ = false;
  catch_up();
  const auto found = entries_.find(name);
  while (found != entries_.end() && (!is_complete(found->second) || deferred_count_ != 0)) {
    work(kStepsPerBreath);
    breather_.breathe();
  }
}

// ---- Views

bool Indexes::is_complete(const Entry& entry) const {
  return entry.in_pass.empty() && entry.wanted.empty() && departed_.empty();
}

Result<Indexes::View> Indexes::find(std::string_view name) const {
  const auto found = entries_.find(name);
  if (found == entries_.end()) return Error{ErrorCode::kNotFound, std::string(kUnknownIndexError)};
  const Entry& entry = found->second;
  if (entry.index == nullptr) return decode_definition(entry.stored).error();
  if (all_suspended_) {
    return Error{ErrorCode::kInvalid,
                 "POISON All indexes are suspended, because indexing has crashed this node repeatedly. Remove the "
                 "cause, and run CLUSTER POISON ALLOW"};
  }
  if (entry.poison_key) {
    return Error{ErrorCode::kInvalid, "POISON The index is suspended, because indexing the key " +
                                          quoted_excerpt(*entry.poison_key) +
                                          " crashes this node. Delete or change that key"};
  }
  if (entry.abandoned) {
    return Error{ErrorCode::kNoSpace,
                 "OOM The index does not fit into this node's memory. Drop it, or make it smaller"};
  }
  return View{entry.index.get(), entry.definition_id, entry.index_id, is_complete(entry) && deferred_count_ == 0};
}

std::size_t Indexes::incomplete_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      entries_, [this](const auto& entry) { return entry.second.abandoned || !is_complete(entry.second); }));
}

std::size_t Indexes::suspended_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      entries_, [this](const auto& entry) { return all_suspended_ || entry.second.poison_key.has_value(); }));
}

std::size_t Indexes::abandoned_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(entries_, [this](const auto& entry) {
    return entry.second.abandoned && !all_suspended_ && !entry.second.poison_key;
  }));
}

std::size_t Indexes::live_memory() const {
  std::size_t bytes = 0;
  for (const auto& [name, entry] : entries_) bytes += entry.index == nullptr ? 0 : entry.index->memory();
  return bytes;
}

std::size_t Indexes::memory() const {
  std::size_t bytes = live_memory();
  for (const std::unique_ptr<Index>& index : garbage_) bytes += index->memory();
  return bytes;
}

}  // namespace redraft::search
