#include "server/commands/memory_claims.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/memory_budget.h"
#include "server/store/array.h"
#include "server/store/bloom.h"
#include "server/store/stream.h"

namespace redraft::commands {
namespace {

constexpr std::uint64_t kNominalGroupBytes = 256;
constexpr std::uint64_t kNominalConsumerBytes = 128;
constexpr std::uint64_t kNominalPendingBytes = 64;

// Returns whether the size of such a value counts bytes, and not elements.
bool is_sized_in_bytes(store::Type type) {
  return type == store::Type::kString || type == store::Type::kJson || type == store::Type::kBloom;
}

std::uint64_t nominal_element_bytes(store::Type type) {
  if (is_sized_in_bytes(type)) return 1;
  return type == store::Type::kList ? kNominalListElementBytes : kNominalElementBytes;
}

// Returns the nominal size of a stream's producers and consumer groups, excluding the names of groups and consumers.
std::uint64_t nominal_groups_size(const store::Stream& stream, Breaths& breaths) {
  std::uint64_t bytes = stream.producers().bytes();
  for (const auto& [name, group] : stream.groups()) {
    breaths.step();
    bytes += kNominalGroupBytes + group->consumers().size() * kNominalConsumerBytes +
             group->pending().size() * kNominalPendingBytes;
  }
  return bytes;
}

template <class Add>
void add_stream_texts(const store::Stream& stream, Add add) {
  store::Stream::Cursor cursor(stream, {}, store::kStreamIdMax);
  while (cursor.next()) {
    for (const std::string_view text : cursor.fields()) add(text.size());
  }
  for (const auto& [name, group] : stream.groups()) {
    add(name.size());
    for (const auto& consumer : group->consumers()) add(consumer.first.size());
  }
}

// Frees deleted and overwritten values during a command. They are normally freed between two entries, but one script
// can leave gigabytes of them. Nodes may free them at different times, because no charge to the budget depends on it.
void free_garbage(Context& context, std::uint64_t added) {
  constexpr std::size_t kElementsPerSlice = 4096;
  // A large write first frees about as much as it adds, so that a script that overwrites a value reuses its memory.
  constexpr std::uint64_t kBytesPerElement = 2048;
  if (added >= kBytesPerElement) {
    context.store.free_some(std::min<std::uint64_t>(added / kBytesPerElement, kElementsPerSlice));
  }
  while (context.store.garbage() > 0 && context.store.used_memory() > context.budget->limit().bytes) {
    context.store.free_some(kElementsPerSlice);
    context.breather.breathe();
  }
}

bool fits_budget(Context& context, std::uint64_t added, std::uint64_t freed) {
  free_garbage(context, added);
  if (added <= freed + static_cast<std::uint64_t>(context.budget->remaining())) return true;
  context.reply.error(kOverBudget);
  return false;
}

// The nominal size of some keys, excluding the bytes of their elements, so that no element has to be visited.
struct Outline {
  std::int64_t bytes = 0;
  bool has_collection = false;
};
Outline outline_of(Context& context, const std::vector<std::string_view>& names) {
  Outline outline;
  Breaths breaths(context);
  for (const std::string_view name : names) {
    breaths.step();
    const store::Key* const key = peek_key(context.store, context.db, name);
    if (key == nullptr) continue;
    const std::uint64_t value = key->size() * nominal_element_bytes(key->type());
    outline.bytes += static_cast<std::int64_t>(kNominalKeyBytes + name.size() + value);
    if (key->type() == store::Type::kStream) {
      outline.bytes +=
          static_cast<std::int64_t>(nominal_groups_size(static_cast<const store::Stream&>(*key->object()), breaths));
    }
    outline.has_collection = outline.has_collection || !is_sized_in_bytes(key->type());
  }
  return outline;
}

void execute_deletion(Context& context) {
  std::uint64_t freed = 0;
  for (const std::string_view name : distinct_keys(*context.command, context.arguments)) {
    freed += nominal_size(context, {context.db, name});
  }
  execute(context);
  context.budget->charge(-static_cast<std::int64_t>(freed));
}

}  // namespace

bool is_charged(const Context& context) {
  return context.budget != nullptr && context.budget->limit().bytes != 0 && context.applying &&
         context.level >= kThirdLevel;
}

std::uint64_t nominal_size(Context& context, const store::Object& value) {
  if (value.type() == store::Type::kString) return value.size();
  std::uint64_t bytes = value.size() * nominal_element_bytes(value.type());
  Breaths breaths(context);
  const auto add = [&](std::uint64_t more) {
    bytes += more;
    breaths.step();
    return true;
  };
  switch (value.type()) {
    case store::Type::kList:
      scan_elements(static_cast<const store::List&>(value), false,
                    [&](std::size_t, std::string_view element) { return add(element.size()); });
      break;
    case store::Type::kSet:
      for_each_member(static_cast<const store::Set&>(value), [&](std::string_view one) { return add(one.size()); });
      break;
    case store::Type::kHash:
      static_cast<const store::Hash&>(value).for_each(
          [&](std::string_view field, std::string_view text) { add(field.size() + text.size()); });
      break;
    case store::Type::kSortedSet:
      static_cast<const store::SortedSet&>(value).visit(0, value.size(), false,
                                                        [&](std::string_view one, double) { return add(one.size()); });
      break;
    case store::Type::kStream:
      bytes += nominal_groups_size(static_cast<const store::Stream&>(value), breaths);
      add_stream_texts(static_cast<const store::Stream&>(value), add);
      break;
    case store::Type::kArray:
      for (store::Array::Cursor at(static_cast<const store::Array&>(value)); at.next();) add(at.value().size());
      break;
    case store::Type::kBloom:
      bytes += static_cast<const store::Bloom&>(value).shape().layers.size() * kNominalBloomLayerBytes;
      break;
    case store::Type::kJson:
    case store::Type::kString:
      break;
  }
  return bytes;
}

std::uint64_t nominal_size(Context& context, const Place& place) {
  const store::Key* const key = peek_key(context.store, place.db, place.key);
  if (key == nullptr) return 0;
  return kNominalKeyBytes + place.key.size() +
         (key->object() == nullptr ? key->size() : nominal_size(context, *key->object()));
}

std::uint64_t memory_available_for(Context& context, const Place& place) {
  return static_cast<std::uint64_t>(context.budget->remaining()) + nominal_size(context, place);
}

bool claim_memory(Context& context, std::uint64_t added, std::uint64_t freed) {
  if (!is_charged(context)) return true;
  if (!fits_budget(context, added, freed)) return false;
  context.budget->charge(static_cast<std::int64_t>(added) - static_cast<std::int64_t>(freed));
  return true;
}

bool claim_value(Context& context, const Place& place, std::uint64_t bytes) {
  return !is_charged(context) ||
         claim_memory(context, kNominalKeyBytes + place.key.size() + bytes, nominal_size(context, place));
}

bool claim_string_growth(Context& context, std::string_view key, std::uint64_t size) {
  if (!is_charged(context)) return true;
  const std::uint64_t before = nominal_size(context, {context.db, key});
  const std::uint64_t after = kNominalKeyBytes + key.size() + size;
  return after <= before || claim_memory(context, after, before);
}

// Runs a script's command and charges the memory budget. A write is charged the change in the size of its keys, not
// counting the bytes of their elements (see Outline). A write that may add to a collection is also charged the bytes of
// its arguments. Only deleting the whole key refunds those bytes, because the store does not count them per element.
void execute_charged(Context& context) {
  const Command& command = *context.command;
  if (!command.is(kWrite) || !is_charged(context)) return execute(context);
  MemoryDemand demand = memory_demand(command, context.arguments);
  if (demand.open_ended != 0) return execute(context);
  // Redis allows XREADGROUP when memory is full. It is charged here, because a script that loops over many groups can
  // multiply a stream's pending entries.
  if (command.id == CommandId::kXreadgroup) demand.bytes = kNominalPendingBytes;
  if (command.name == "del" || command.name == "unlink") return execute_deletion(context);
  if (demand.any()) {
    const bool is_tight = demand.bytes > static_cast<std::uint64_t>(context.budget->remaining());
    const std::uint64_t freed = is_tight ? overwritten_bytes(context.store, context.db, command, context.arguments) : 0;
    if (!fits_budget(context, demand.bytes, freed)) return;
  }
  const std::vector<std::string_view> names = distinct_keys(command, context.arguments);
  const Outline before = outline_of(context, names);
  execute(context);
  const Outline after = outline_of(context, names);
  std::int64_t bytes = after.bytes - before.bytes;
  if (demand.any() && after.has_collection) {
    for (const std::string_view argument : context.arguments.subspan(2)) {
      bytes += static_cast<std::int64_t>(argument.size());
    }
  }
  context.budget->charge(bytes);
}

void grant_memory(Context& context) {
  const std::optional<std::int64_t> ceiling = resp::parse_int64(context.argument(2));
  ensure(ceiling.has_value(), "a memory grant has a ceiling");
  if (context.budget != nullptr) context.budget->grant(entry_number(context, 1), *ceiling);
  context.reply.ok();
}

}  // namespace redraft::commands
