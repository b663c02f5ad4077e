// ARINFO. Redis stores an array in slices of array-slice-size positions, and describes them here. This server stores
// arrays differently, so it computes the figures from the used indexes: they are what Redis would need for them.
#include <algorithm>
#include <bit>

#include "server/commands/arguments.h"
#include "server/commands/arrays/access.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/arrays.h"

namespace redraft::commands {
namespace {

// Redis's directory of slices is one table until it needs more than this many entries, and then a list of such tables.
constexpr std::uint64_t kSlicesPerTable = 2048;

struct SliceCounts {
  std::uint64_t slices = 0;
  std::uint64_t tables = 0;
};

// Visits only the first element of each slice.
SliceCounts count_slices(Context& context, const store::Array& array) {
  SliceCounts counts;
  const std::uint64_t last_slice = (array.length() - 1) / array.slice_size();
  std::uint64_t table = 0;
  Breaths breaths(context);
  for (std::uint64_t slice = 0; slice <= last_slice; ++slice) {
    store::Array::Cursor at(array, slice * array.slice_size());
    if (!at.next()) break;
    slice = at.index() / array.slice_size();
    if (counts.slices++ == 0 || slice / kSlicesPerTable != table) ++counts.tables;
    table = slice / kSlicesPerTable;
    breaths.count(kScanWork);
  }
  return counts;
}

// A slice with at most array-sparse-kmax elements is sparse: it lists them. A dense one has a window of positions.
struct SliceDensity {
  std::uint64_t dense = 0;
  std::uint64_t dense_positions = 0;
  std::uint64_t dense_elements = 0;
  std::uint64_t sparse = 0;
  std::uint64_t sparse_capacity = 0;
};

SliceDensity measure_slices(Context& context, const store::Array& array) {
  const std::uint64_t sparse_max = context.store.setting_number("array-sparse-kmax", 10);
  SliceDensity density;
  Breaths breaths(context);
  store::Array::Cursor at(array);
  for (bool more = at.next(); more;) {
    const std::uint64_t first = at.index();
    const std::uint64_t slice_last = first + std::min(array.slice_size() - 1 - first % array.slice_size(), ~first);
    std::uint64_t last = first;
    std::uint64_t count = 0;
    for (; more && at.index() <= slice_last; more = at.next()) {
      const std::uint64_t passed = 1 + at.skip_up_to(slice_last);
      last = at.index();
      count += passed;
      breaths.count(passed * kScanWork);
    }
    if (count <= sparse_max) {
      ++density.sparse;
      density.sparse_capacity += std::min(std::bit_ceil(std::max<std::uint64_t>(count, 4)), sparse_max);
    } else {
      ++density.dense;
      density.dense_positions += std::bit_ceil(std::max<std::uint64_t>(last - first + 1, 8));
      density.dense_elements += count;
    }
  }
  return density;
}

}  // namespace

void arinfo(Context& context) {
  const bool full = context.argument_count() > 2;
  if (full && (context.argument_count() > 3 || !option_is(context, 2, "full"))) return answer_syntax_error(context);
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  if (array == nullptr) return context.reply.error(kNoSuchKey);
  const auto field = [&](std::string_view name, std::uint64_t value) {
    context.reply.bulk(name);
    answer_unsigned(context, value);
  };
  const auto average = [&](std::string_view name, std::uint64_t sum, std::uint64_t count) {
    context.reply.bulk(name);
    context.reply.number(count == 0 ? 0 : static_cast<double>(sum) / static_cast<double>(count));
  };

  const SliceCounts counts = count_slices(context, *array);
  const std::uint64_t span = (array->length() - 1) / array->slice_size() + 1;
  const bool has_tables = span > kSlicesPerTable;
  context.reply.map(full ? 12 : 7);
  field("count", array->size());
  field("len", array->length());
  field("next-insert-index", array->next_index() > store::Array::kIndexMax ? 0 : array->next_index());
  field("slices", counts.slices);
  field("directory-size", std::bit_ceil(has_tables ? std::max<std::uint64_t>(counts.tables, 4) : span));
  field("super-dir-entries", has_tables ? counts.tables : 0);
  field("slice-size", array->slice_size());
  if (!full) return;
  const SliceDensity density = measure_slices(context, *array);
  field("dense-slices", density.dense);
  field("sparse-slices", density.sparse);
  average("avg-dense-size", density.dense_positions, density.dense);
  average("avg-dense-fill", density.dense_elements, density.dense_positions);
  average("avg-sparse-size", density.sparse_capacity, density.sparse);
}

}  // namespace redraft::commands
