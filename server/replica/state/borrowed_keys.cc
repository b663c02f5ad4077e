#include "server/replica/state/borrowed_keys.h"

#include <algorithm>

#include "server/commands/key_transfer.h"

namespace redraft::replica {

BorrowedKeys::BorrowedKeys(store::Store& store, commands::Surroundings& node, store::Breather& breather)
    : store_(store), node_(node), breather_(breather), outer_observer_(store.observe_mutations(this)) {}

BorrowedKeys::~BorrowedKeys() {
  store_.observe_mutations(outer_observer_);
  store::Steps steps(breather_);
  for (const auto& [key, databases] : uses_) {
    steps.step();
    for (const auto& [db, use] : databases) store_.remove(db, key);
  }
  store_.shards().borrowed_keys.clear();
}

Status BorrowedKeys::borrow(std::span<const std::string> keys, std::string_view values, std::int64_t shift_ms) {
  store::ShardState& shards = store_.shards();
  for (const std::string& key : keys) {
    if (shards.slots.serves(store::slot_of(key))) return Error{ErrorCode::kInvalid, "a slot has moved to this shard"};
    shards.borrowed_keys.insert(key);
  }
  const auto accept = [this](std::uint32_t db, std::string_view name) {
    if (!is_borrowed(name)) return false;
    uses_[std::string(name)][db].loaded = true;
    return true;
  };
  store_.observe_mutations(nullptr);  // loading a value is no change to it
  Status loaded = commands::load_keys(store_, values, {.shift_ms = shift_ms, .accept = accept}, breather_);
  store_.observe_mutations(this);
  return loaded;
}

PartWork BorrowedKeys::changes_to(std::span<const std::string> keys) {
  PartWork work{.kind = PartWork::Kind::kValues};
  store::Encoder values;
  store::Steps steps(breather_);
  for (const std::string& name : keys) {
    steps.step();
    const auto databases = uses_.find(name);
    if (databases == uses_.end()) continue;
    for (const auto& [db, use] : databases->second) {
      const store::Key* const key = store_.find(db, name);
      // The command has seen that the key has expired, so its owner must not serve it again.
      const bool expired = use.loaded && key == nullptr && !use.touched;
      if (expired) work.events.push_back({commands::Event::kExpired, "expired", db, name});
      if (use.mutated || expired) commands::encode_key(store_, db, name, key, values, breather_);
      if (use.touched || expired) work.touched.emplace_back(db, name);
    }
  }
  work.values = values.take();
  const std::set<std::string_view> own(keys.begin(), keys.end());
  std::ranges::copy_if(events_, std::back_inserter(work.events),
                       [&](const PartWork::Event& event) { return own.contains(event.key); });
  return work;
}

void BorrowedKeys::notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) {
  if (!is_borrowed(key)) return node_.notify(event, name, key, db);
  events_.push_back({event, std::string(name), db, std::string(key)});
}

void BorrowedKeys::key_mutated(std::uint32_t db, std::string_view name, bool touched) {
  if (!is_borrowed(name)) {
    if (outer_observer_ != nullptr) outer_observer_->key_mutated(db, name, touched);
    return;
  }
  Use& use = uses_[std::string(name)][db];
  use.mutated = true;
  use.touched = use.touched || touched;
}

}  // namespace redraft::replica
