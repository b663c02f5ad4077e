#include "server/replica/state/shards/borrowed_keys.h"

#include <algorithm>
#include <cstdlib>

#include "base/check.h"
#include "server/commands/letter_case.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/key_transfer.h"

namespace redraft::replica {

namespace {

// Returns true if the command gives several keys an absolute time, as MSETEX does with EXAT or PXAT.
bool sets_absolute_times(const commands::Context& context, std::span<const std::uint32_t> positions) {
  if (!context.command->has(commands::kSetsExpiryOfAllKeys) || positions.empty()) return false;
  const std::size_t options = std::min<std::size_t>(positions.back() + 2, context.arguments.size());
  return std::ranges::any_of(context.arguments.subspan(options), [](std::string_view word) {
    return commands::equals_ignoring_case(word, "exat") || commands::equals_ignoring_case(word, "pxat");
  });
}

}  // namespace

BorrowedKeys::BorrowedKeys(store::Store& store, commands::Surroundings& node, store::Breather& breather)
    : UndoLog(store, node),
      breather_(breather),
      outer_observer_(store.observe_mutations(this)),
      own_clock_{store.wall_offset_ms()} {}

BorrowedKeys::~BorrowedKeys() {
  store_.observe_mutations(outer_observer_);
  store::Steps steps(breather_);
  for (const auto& [key, databases] : uses_) {
    steps.step();
    for (const auto& [db, use] : databases) store_.remove(db, key);
  }
  store_.shards().borrowed_keys.clear();
}

Status BorrowedKeys::borrow(std::span<const std::string> keys, std::string_view values, std::int64_t shift_ms,
                            std::optional<Clock> clock) {
  store::ShardState& shards = store_.shards();
  for (const std::string& key : keys) {
    if (shards.slots.serves(store::slot_of(key))) return Error{ErrorCode::kInvalid, "a slot has moved to this shard"};
    shards.borrowed_keys.insert(key);
    if (clock) clocks_[key] = *clock;
  }
  const auto accept = [this](std::uint32_t db, std::string_view name) {
    if (!is_borrowed(name)) return false;
    uses_[std::string(name)][db].loaded = true;
    return true;
  };
  const auto mark = [this](std::uint32_t db, std::string_view name, std::uint64_t nominal_bytes) {
    Use& use = uses_[std::string(name)][db];
    use.stand_in = true;
    use.real_bytes = nominal_bytes;
  };
  store_.observe_mutations(nullptr);                                       // loading a value is no change to it
  store_.exchange_wall_offset(clock.value_or(own_clock_).wall_offset_ms);  // streams travel with wall times
  Status loaded =
      commands::load_keys(store_, values, {.shift_ms = shift_ms, .accept = accept, .on_stand_in = mark}, breather_);
  store_.exchange_wall_offset(own_clock_.wall_offset_ms);
  store_.observe_mutations(this);
  return loaded;
}

PartWork BorrowedKeys::changes_to(std::span<const std::string> keys, PartExtension extension) {
  PartWork work{.kind = PartWork::Kind::kValues, .extension = std::move(extension)};
  if (!keys.empty()) store_.exchange_wall_offset(clock_of(keys.front()).wall_offset_ms);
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
  store_.exchange_wall_offset(own_clock_.wall_offset_ms);
  work.values = values.take();
  const std::set<std::string_view> own(keys.begin(), keys.end());
  std::ranges::copy_if(events_, std::back_inserter(work.events),
                       [&](const PartWork::Event& event) { return own.contains(event.key); });
  return work;
}

void BorrowedKeys::forget_changes(std::span<const std::string> keys) {
  for (const std::string& name : keys) {
    const auto databases = uses_.find(name);
    if (databases == uses_.end()) continue;
    for (auto& [db, use] : databases->second) {
      use.loaded = commands::peek_key(store_, db, name) != nullptr;
      use.mutated = use.touched = false;
    }
  }
}

void BorrowedKeys::mirror(const std::function<void()>& command) {
  const std::size_t event_count = events_.size();
  mirroring_ = true;
  command();
  mirroring_ = false;
  events_.resize(event_count);
}

// ---- Time

BorrowedKeys::Clock BorrowedKeys::clock_of(std::string_view key) const {
  const auto found = clocks_.find(key);
  return found == clocks_.end() ? own_clock_ : found->second;
}

bool BorrowedKeys::enter_command(commands::Context& context) {
  if (!UndoLog::enter_command(context)) return false;
  if (clocks_.empty() || commands::is_script_call(*context.command)) return true;
  std::vector<std::uint32_t> positions;
  commands::find_key_positions(*context.command, context.arguments, positions);
  if (!positions.empty()) store_.exchange_wall_offset(clock_of(context.arguments[positions.front()]).wall_offset_ms);
  copy_.reset();
  if (!sets_absolute_times(context, positions)) return true;
  // MSETEX converts its time with the clock of its first key. `leave_command` corrects the keys that it has set.
  set_at_.emplace();
  return true;
}

void BorrowedKeys::leave_command(commands::Context& context) {
  const std::int64_t used_offset_ms = store_.exchange_wall_offset(own_clock_.wall_offset_ms);
  if (const auto set = std::exchange(set_at_, std::nullopt)) {
    for (const std::string& key : *set) {
      delay_expiry(context.db, key, used_offset_ms - clock_of(key).wall_offset_ms, false);
    }
  }
  const auto copy = std::exchange(copy_, std::nullopt);
  if (!copy || clocks_.empty()) return;
  const Clock from = clock_of(context.arguments[1]);
  const Clock to = clock_of(copy->second);
  if (from == to) return;
  // The first choice keeps the absolute time, so that no number of copies changes it. The second keeps the TTL.
  const std::int64_t skew_ms = from.wall_offset_ms - to.wall_offset_ms;
  const std::int64_t uncertainty_ms = from.uncertainty_ms + to.uncertainty_ms;
  bool clocks_agree = std::abs(skew_ms) + uncertainty_ms <= kSkewMax_ms;
  if (clocks_agree && context.has(Feature::kCopiesKeepTtl)) {
    // A difference within the uncertainty may be an error of the measurement.
    clocks_agree = std::abs(skew_ms) <= uncertainty_ms || is_negligible(skew_ms, copy->first, copy->second);
  }
  delay_expiry(copy->first, copy->second, clocks_agree ? skew_ms : to.uncertainty_ms, true);
}

// Returns true if ordinary clocks drift by more than `skew_ms` before the key or one of its fields expires.
bool BorrowedKeys::is_negligible(std::int64_t skew_ms, std::uint32_t db, std::string_view name) const {
  constexpr std::uint64_t kTtlPerDrift = 10'000;
  const store::Key* const key = commands::peek_key(store_, db, name);
  const std::uint64_t expiry_ms = key == nullptr ? 0 : store::Store::next_change_ms(*key, store_.clock_ms());
  return expiry_ms >= store_.clock_ms() + static_cast<std::uint64_t>(std::abs(skew_ms)) * kTtlPerDrift;
}

// Adds `by_ms`, which may be negative, to the expiry times of a key.
void BorrowedKeys::delay_expiry(std::uint32_t db, std::string_view name, std::int64_t by_ms, bool with_fields) {
  const store::Key* const key = commands::peek_key(store_, db, name);
  if (key == nullptr || by_ms == 0) return;
  if (with_fields && key->object() != nullptr && key->object()->expires()) {
    store::Encoder value;
    commands::encode_key(store_, db, name, key, value, breather_);
    const commands::KeyLoading loading{.shift_ms = by_ms,
                                       .accept = [](std::uint32_t, std::string_view) { return true; }};
    ensure(commands::load_keys(store_, value.take(), loading, breather_).ok(), "a node can load what it has encoded");
    return;
  }
  std::int64_t expiry_ms = 0;
  if (key->has_deadline() &&
      !__builtin_add_overflow(static_cast<std::int64_t>(key->deadline_ms()), by_ms, &expiry_ms)) {
    store_.set_deadline(
        db, name, std::max(static_cast<std::uint64_t>(std::max<std::int64_t>(expiry_ms, 0)), store_.clock_ms() + 1));
  }
}

// ---- Undoing

void BorrowedKeys::keep_undo_log(commands::Context& context) {
  begin(context, Mode::kCrossShard);
  store::Steps steps(breather_);
  for (auto& [name, databases] : uses_) {
    steps.step();
    for (auto& [db, use] : databases) use.bytes = commands::nominal_size(context, commands::Place{db, name});
  }
}

std::uint64_t BorrowedKeys::growth_of(commands::Context& context, std::span<const std::string> keys) const {
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  store::Steps steps(breather_);
  for (const std::string& name : keys) {
    steps.step();
    const auto databases = uses_.find(name);
    if (databases == uses_.end()) continue;
    for (const auto& [db, use] : databases->second) {
      before += use.stand_in ? use.bytes : std::max(use.bytes, use.real_bytes);
      after += commands::nominal_size(context, commands::Place{db, name});
    }
  }
  return after - std::min(after, before);
}

// ---- Events

void BorrowedKeys::notify(commands::Event event, std::string_view name, std::string_view key, std::uint32_t db) {
  if (name == "rename_to" || name == "copy_to") copy_.emplace(db, key);
  if (set_at_ && name == "expire") set_at_->emplace(key);
  if (!is_borrowed(key)) return UndoLog::notify(event, name, key, db);
  events_.push_back({event, std::string(name), db, std::string(key)});
}

void BorrowedKeys::notify_fields(std::string_view name, std::string_view key, std::uint32_t db,
                                 const commands::EventFields& fields) {
  if (!is_borrowed(key)) UndoLog::notify_fields(name, key, db, fields);
}

void BorrowedKeys::key_mutated(std::uint32_t db, std::string_view name, bool touched) {
  if (!is_borrowed(name)) {
    if (outer_observer_ != nullptr) outer_observer_->key_mutated(db, name, touched);
    return;
  }
  Use& use = uses_[std::string(name)][db];
  if (mirroring_ || (use.stand_in && !touched)) return;
  use.stand_in = false;  // no command that sees a stand-in touches it without replacing or deleting it
  use.mutated = true;
  use.touched = use.touched || touched;
}

}  // namespace redraft::replica
