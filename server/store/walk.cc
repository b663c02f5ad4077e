#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/prefetch.h"
#include "server/store/store.h"

// The walk for snapshots: leaves of the keyspace, then the parts of their objects, a slice at a time while writes go
// on.

namespace redraft::store {
namespace {

constexpr std::size_t kUsualKeyBytes = 192;

void prefetch_keys(KeyTrie::Leaf& leaf) {
  for (std::uint32_t i = 0; i < leaf.count; ++i) prefetch(leaf.items()[i], kUsualKeyBytes);
}

}  // namespace

void put_record(Shared& shared, Record kind, const RecordBody& body, std::string_view prefix) {
  if (!shared.walking) return;
  shared.walked.push_back(static_cast<char>(kind));
  put_number(shared.walked, prefix.size() + body.size());
  shared.walked += prefix;
  body.for_each_piece([&shared](std::string_view piece) {
    shared.note_element(static_cast<std::int64_t>(piece.size()));
    while (!piece.empty() && shared.walking) {
      const std::string_view slice = piece.substr(0, Store::kWalkPiece);
      shared.walked += slice;
      piece.remove_prefix(slice.size());
      if (slice.size() >= RecordBody::kLongBytes && shared.before_copy) shared.before_copy();
    }
  });
}

void put_part(Shared& shared, std::uint64_t object, const RecordBody& body) {
  std::string number;
  put_number(number, object);
  put_record(shared, Record::kPart, body, number);
}

void Store::begin_walk(std::function<void()> before_copy) {
  end_walk();
  shared_.before_copy = std::move(before_copy);
  ++shared_.epoch;
  shared_.walking = true;
  shared_.longest_since_walk_began = 0;
  walk_databases_.clear();
  for (std::uint32_t db = 0; db < databases_.size(); ++db) {
    databases_[db]->walk_number = db;
    walk_databases_.push_back(databases_[db].get());
  }
  walk_database_ = 0;
  walk_slot_ = 0;
  walk_hash_ = 0;
  walk_ended_ = false;
  write_store_record();
}

void Store::end_walk() {
  shared_.walking = false;
  std::string().swap(shared_.walked);
  shared_.abandoned_bytes = 0;
  set_aside_.clear();
  set_aside_bytes_ = 0;
  walked_taken_ = 0;
  while (!walk_objects_.empty()) {
    walked_object();
  }
  walk_databases_.clear();
  for (auto& database : walk_flushed_) garbage_databases_.push_back(std::move(database));
  walk_flushed_.clear();
}

// The first of the objects has no part left that the walk needs.
void Store::walked_object() {
  Object* const object = walk_objects_.front();
  walk_objects_.pop_front();
  object->in_parts = false;
  shared_.object_numbers.erase(object);
  if (!object->abandoned) return;
  shared_.abandoned_bytes -= std::min<std::uint64_t>(shared_.abandoned_bytes, object->memory());
  shared_.memory += static_cast<std::int64_t>(object->memory());  // counted again until it is freed, as all garbage
  garbage_objects_.emplace_back(object);
}

// The walk has all leaves of a database: if it was flushed meanwhile, its memory may go now.
void Store::walked_database() {
  const auto flushed =
      std::ranges::find(walk_flushed_, walk_databases_[walk_database_], &std::unique_ptr<Database>::get);
  ++walk_database_;
  if (flushed == walk_flushed_.end()) return;
  garbage_databases_.push_back(std::move(*flushed));
  walk_flushed_.erase(flushed);
}

void Store::write_store_record() {
  std::string body;
  put_number(body, shared_.hash_seed);
  put_number(body, database_count());
  put_number(body, planted::is(planted::Bug::kSnapshotWithoutClock) ? 0 : clock_.applied_ms);
  put_number(body, index_);
  watch_table_.encode(body);
  put_number(body, settings_.size() + idempotency_table_.setting_count() + (session_table_.empty() ? 0 : 1) +
                       (change_history_.is_replicated() ? 1 : 0) + (script_inputs_.empty() ? 0 : 1));
  for (const auto& [name, value] : settings_) {
    put_bytes(body, name);
    put_bytes(body, value);
  }
  idempotency_table_.append_settings(body, true);
  if (!session_table_.empty()) {
    put_bytes(body, session_table_.setting());
    put_bytes(body, session_table_.encode(!planted::is(planted::Bug::kSnapshotWithoutReplies)));
  }
  if (change_history_.is_replicated()) {
    put_bytes(body, ChangeHistory::kSetting);
    put_bytes(body, change_history_.encode());
  }
  if (!script_inputs_.empty()) {
    put_bytes(body, ScriptInputs::kSetting);
    put_bytes(body, encode(script_inputs_));
  }
  put_number(body, next_user_);
  put_number(body, users_.size());
  for (const auto& [name, user] : users_) {
    put_bytes(body, name);
    put_number(body, user.id);
    put_bytes(body, user.rules);
  }
  if (planted::is(planted::Bug::kSnapshotWithoutWaiters)) {
    Waiters().encode(body, true);
  } else {
    waiters_.encode(body, true);
  }
  if (planted::is(planted::Bug::kSnapshotWithoutScripts)) {
    Scripts().encode(body);
  } else {
    scripts_.encode(body);
  }
  if (shards_.active()) {  // releases without shards reject the extra field
    Encoder shards;
    shards_.encode(shards, true);
    put_bytes(body, shards.take());
  }
  shared_.walked.push_back(static_cast<char>(Record::kStore));
  put_bytes(shared_.walked, body);
}

// A leaf with all its keys. Small objects travel along; of the others the header comes before, and their parts follow
// whenever the walk or a change comes to them.
void Store::write_leaf(const Database& database, std::uint32_t slot, KeyTrie::Leaf& leaf) {
  prefetch_keys(leaf);
  RecordBody body;
  body.text().reserve(leaf.count * kUsualKeyBytes);
  const std::uint64_t hash = KeyTraits::hash(shared_.hash_seed, leaf.items()[0]);
  put_number(body, database.walk_number);
  put_number(body, slot);
  put_number(body, database.slot(slot).depth_of(hash));
  put_number(body, hash);
  put_number(body, leaf.count);
  for (std::uint32_t i = 0; i < leaf.count; ++i) {
    const Key& key = *leaf.items()[i];
    put_bytes(body, key.name());
    put_number(body, key.deadline_ms());
    Object* const object = key.object();
    if ((key.flags_ & Key::kJson) != 0) {  // has the form of a small object
      body.push_back(static_cast<char>(Key::Kind::kObject));
      body.push_back(static_cast<char>(Type::kJson));
      put_number(body, 0);
      put_bytes(body, key.inline_bytes());
      continue;
    }
    if (object == nullptr) {
      body.push_back(static_cast<char>(key.kind()));
      body.push_back(static_cast<char>(key.flags_ & Key::kRaw));
      key.is_integer() ? put_number(body, static_cast<std::uint64_t>(key.integer()))
                       : put_bytes(body, key.inline_bytes());
      continue;
    }
    body.push_back(static_cast<char>(Key::Kind::kObject));
    body.push_back(static_cast<char>(object->type()));
    object->in_parts = !object->small();
    if (!object->in_parts) {
      std::string whole;
      object->encode(whole);
      put_number(body, 0);
      put_bytes(body.text(), whole);
      continue;
    }
    put_number(body, object->id());
    std::string header;
    put_number(header, object->id());
    header.push_back(static_cast<char>(object->type()));
    object->begin_walk(header);
    shared_.walked.push_back(static_cast<char>(Record::kObject));
    put_bytes(shared_.walked, header);
    walk_objects_.push_back(object);
  }
  put_record(shared_, Record::kLeaf, body);
}

void Store::walk_leaves(std::size_t bytes) {
  // Empty slots cost a little too: a slice looks at so many at most.
  for (std::uint32_t looked = 0; looked < 4096 && walk_database_ < walk_databases_.size();) {
    Database& database = *walk_databases_[walk_database_];
    std::uint64_t next = 0;
    KeyTrie::Leaf* leaf = std::as_const(database).slot(walk_slot_).leaf_from(walk_hash_, next);
    if (leaf != nullptr && leaf->epoch < shared_.epoch) before_change(database, walk_slot_, *leaf);
    walk_hash_ = leaf == nullptr ? 0 : next;
    if (walk_hash_ == 0) {
      ++looked;
      if (++walk_slot_ == kSlotCount || database.keys == 0) {
        walk_slot_ = 0;
        walked_database();
      }
    }
    if (walked_ahead() >= bytes) return;
  }
}

bool Store::walk(std::string& to, std::size_t bytes) {
  if (walked_ahead() < bytes) {
    if (!walk_objects_.empty()) {
      Object& object = *walk_objects_.front();
      // The walk may shrink the object, which must not change the count if the object is no longer part of it.
      const std::int64_t memory = shared_.memory;
      const bool done = object.walk(shared_.walked, bytes);
      const bool is_deleted = object.abandoned;
      if (is_deleted) shared_.memory = memory;
      if (done) walked_object();
      // New writes may have taken the value's space. Most values are freed within this slice, before anything counts.
      constexpr std::size_t kSlice = 1024;
      if (done && is_deleted) free_some(kSlice);
    } else {
      walk_leaves(bytes);
    }
  }
  const bool all = walk_objects_.empty() && walk_database_ == walk_databases_.size();
  if (all && !walk_ended_) {
    walk_ended_ = true;
    shared_.longest_element = shared_.longest_since_walk_began;
    shared_.walked.push_back(static_cast<char>(Record::kEnd));
    put_number(shared_.walked, 0);
    // Nothing is left to be copied from here on.
    shared_.walking = false;
  }
  take_walked(to);
  if (!all || walked_ahead() > 0) return true;
  end_walk();
  return false;
}

void Store::set_aside() {
  set_aside_bytes_ += shared_.walked.size();
  set_aside_.push_back(std::exchange(shared_.walked, {}));
  shared_.walked.reserve(kWalkPiece + kWalkPiece / 8);  // growing to it would touch twice the memory
}

// The oldest, up to a piece.
void Store::take_walked(std::string& to) {
  for (std::size_t room = kWalkPiece; room > 0 && walked_ahead() > 0;) {
    std::string& oldest = set_aside_.empty() ? shared_.walked : set_aside_.front();
    const std::size_t size = std::min(room, oldest.size() - walked_taken_);
    to.append(oldest, walked_taken_, size);
    walked_taken_ += size;
    room -= size;
    if (walked_taken_ < oldest.size()) return;
    walked_taken_ = 0;
    if (set_aside_.empty()) {
      shared_.walked.clear();
    } else {
      set_aside_bytes_ -= oldest.size();
      set_aside_.pop_front();
    }
  }
}

}  // namespace redraft::store
