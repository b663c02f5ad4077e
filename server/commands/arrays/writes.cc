// The commands that change an array.
#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/arrays/access.h"
#include "server/commands/containers.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/arrays.h"

namespace redraft::commands {
namespace {

// Returns the command's array, which is created if needed, or nullptr after replying -WRONGTYPE.
store::Array* find_or_create_array(Context& context) {
  store::Array* array = nullptr;
  if (!find_array_for_write(context, array) || array != nullptr) return array;
  std::unique_ptr<store::Array> made = make_array(context.store);
  array = made.get();
  context.store.put_object(context.db, context.argument(1), std::move(made), 0);
  context.notify(Event::kNew, "new", context.argument(1));
  return array;
}

// Each write raises the event that has the command's name.
void array_changed(Context& context) {
  changed(context, context.argument(1));
  context.notify(Event::kArray, context.command->name, context.argument(1));
}

bool fit_into_array(std::uint64_t first, std::size_t count) {
  return first <= store::Array::kIndexMax && count - 1 <= store::Array::kIndexMax - first;
}

// Returns the number of positions that were empty.
std::uint64_t set_array_run(Context& context, store::Array& array, std::uint64_t first,
                            std::span<const std::string_view> values) {
  const std::size_t before = array.size();
  Breaths breaths(context);
  for (const std::string_view value : values) {
    array.set(first++, value);
    breaths.step(value.size());
  }
  return array.size() - before;
}

// Reads every `stride`th argument from the third on as an index, or replies with an error.
std::optional<std::vector<std::uint64_t>> array_index_list(Context& context, std::size_t stride) {
  std::vector<std::uint64_t> indexes;
  Breaths breaths(context);
  for (std::size_t i = 2; i < context.argument_count(); i += stride) {
    const std::optional<std::uint64_t> index = array_index_argument(context, i);
    if (!index) return std::nullopt;
    indexes.push_back(*index);
    breaths.step();
  }
  return indexes;
}

// Implements ARDEL and ARDELRANGE, in which `width` arguments name one range.
void delete_array_ranges(Context& context, std::size_t width) {
  if (context.argument_count() % width != 0) return answer_wrong_arity(context);
  const std::optional<std::vector<std::uint64_t>> bounds = array_index_list(context, 1);
  store::Array* array = nullptr;
  if (!bounds || !find_array_for_write(context, array)) return;
  std::uint64_t deleted = 0;
  Breaths breaths(context);
  for (std::size_t i = 0; array != nullptr && i < bounds->size(); i += width) {
    const auto [first, last] = std::minmax((*bounds)[i], (*bounds)[i + width - 1]);
    deleted += array->erase(first, last);
    breaths.step();
  }
  if (deleted > 0) {
    array_changed(context);
    remove_if_empty(context, context.argument(1), *array);
  }
  answer_unsigned(context, deleted);
}

// A ring does not remember its size, so the array's length stands for it. The elements are rearranged if the ring
// shrinks, or if it grows after it has wrapped around. A cursor at 0 is taken as a wish to overwrite from the start.
bool ring_needs_resize(const store::Array& ring, std::uint64_t size) {
  if (size <= ring.length()) return size < ring.length();
  return ring.next_index() != 0 && ring.next_index() < ring.length();
}

// Replaces the ring with one that holds its newest elements from index 0 on, oldest first. At most `size` elements are
// kept, and none from before an empty position.
store::Array& resize_ring(Context& context, const store::Array& ring, std::uint64_t size) {
  const std::uint64_t length = ring.length();
  std::uint64_t oldest = ring.next_index() == 0 ? length : (ring.next_index() - 1) % length + 1;
  std::uint64_t kept = 0;
  Breaths breaths(context);
  for (; kept < std::min(size, length); ++kept) {
    const std::uint64_t previous = (oldest == 0 ? length : oldest) - 1;
    if (!ring.get(previous)) break;
    oldest = previous;
    breaths.step();
  }
  std::unique_ptr<store::Array> made = make_array(context.store);
  store::Array& resized = *made;
  for (std::uint64_t index = 0; index < kept; ++index, oldest = (oldest + 1) % length) {
    const std::string_view value = ring.get(oldest).value_or("");
    resized.set(index, value);
    breaths.count(kLookupWork, value.size());
  }
  resized.set_next_index(kept);
  const std::string_view key = context.argument(1);
  context.store.put_object(context.db, key, std::move(made), deadline_of(context, key).value_or(0));
  return resized;
}

}  // namespace

void arset(Context& context) {
  const std::optional<std::uint64_t> first = array_index_argument(context, 2);
  if (!first) return;
  const auto values = context.arguments.subspan(3);
  if (!fit_into_array(*first, values.size())) return context.reply.error("ERR array index overflow");
  store::Array* const array = find_or_create_array(context);
  if (array == nullptr) return;
  const std::uint64_t filled = set_array_run(context, *array, *first, values);
  array_changed(context);
  answer_unsigned(context, filled);
}

void armset(Context& context) {
  if (context.argument_count() % 2 != 0) return answer_wrong_arity(context);
  const std::optional<std::vector<std::uint64_t>> indexes = array_index_list(context, 2);
  if (!indexes) return;
  store::Array* const array = find_or_create_array(context);
  if (array == nullptr) return;
  const std::size_t before = array->size();
  Breaths breaths(context);
  for (std::size_t i = 0; i < indexes->size(); ++i) {
    const std::string_view value = context.argument(3 + 2 * i);
    array->set((*indexes)[i], value);
    breaths.step(value.size());
  }
  array_changed(context);
  answer_unsigned(context, array->size() - before);
}

void ardel(Context& context) {
  delete_array_ranges(context, 1);
}

void ardelrange(Context& context) {
  delete_array_ranges(context, 2);
}

void arinsert(Context& context) {
  store::Array* const array = find_or_create_array(context);
  if (array == nullptr) return;
  const auto values = context.arguments.subspan(2);
  const std::uint64_t first = array->next_index();
  if (!fit_into_array(first, values.size())) return context.reply.error("ERR insert index overflow");
  set_array_run(context, *array, first, values);
  array->set_next_index(first + values.size());
  array_changed(context);
  answer_unsigned(context, array->next_index() - 1);
}

void arring(Context& context) {
  const std::optional<std::int64_t> given = integer_argument(context, 2, "ERR invalid size");
  if (!given) return;
  if (*given <= 0) return context.reply.error("ERR size must be positive");
  const auto size = static_cast<std::uint64_t>(*given);
  store::Array* ring = find_or_create_array(context);
  if (ring == nullptr) return;
  if (ring_needs_resize(*ring, size)) ring = &resize_ring(context, *ring, size);
  Breaths breaths(context);
  for (const std::string_view value : context.arguments.subspan(3)) {
    const std::uint64_t index = ring->next_index() % size;
    ring->set(index, value);
    ring->set_next_index(index + 1);
    breaths.step(value.size());
  }
  array_changed(context);
  answer_unsigned(context, ring->next_index() - 1);
}

void arseek(Context& context) {
  const std::optional<std::uint64_t> index = array_index_argument(context, 2, store::Array::kIndexMax + 1);
  store::Array* array = nullptr;
  if (!index || !find_array_for_write(context, array)) return;
  if (array == nullptr) return context.reply.integer(0);
  array->set_next_index(*index);
  array_changed(context);
  context.reply.integer(1);
}

}  // namespace redraft::commands
