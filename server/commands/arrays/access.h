#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "server/commands/context.h"
#include "server/store/array.h"

// Lookups, argument parsing and replies that the array commands share.
namespace redraft::commands {

// Looks up the command's key. `array` is nullptr if the key does not exist. Returns false after replying -WRONGTYPE.
[[nodiscard]] bool find_array(Context& context, const store::Array*& array);
[[nodiscard]] bool find_array_for_write(Context& context, store::Array*& array);

// Returns an empty array that no key has yet, with the cluster's array-slice-size.
[[nodiscard]] std::unique_ptr<store::Array> make_array(store::Store& store);

// Reads argument `i` as an index of at most `index_max`, or replies with an error.
[[nodiscard]] std::optional<std::uint64_t> array_index_argument(Context& context, std::size_t i,
                                                                std::uint64_t index_max = store::Array::kIndexMax);

// Two indexes, both included. The range is descending if `from` is the larger.
struct ArrayRange {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
};
// Reads arguments `i` and `i + 1`, or replies with an error.
[[nodiscard]] std::optional<ArrayRange> array_range_arguments(Context& context, std::size_t i);

// Reads the number after LIMIT, or replies with an error.
[[nodiscard]] std::optional<std::uint64_t> array_limit_argument(Context& context, std::size_t i);

// Replies with an integer, or with a big number if `value` does not fit a signed 64-bit integer.
void answer_unsigned(Context& context, std::uint64_t value);

}  // namespace redraft::commands
