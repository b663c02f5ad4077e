#include "server/commands/arrays/access.h"

#include <algorithm>
#include <string>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

template <class T>
bool key_as_array(Context& context, const store::Key* key, T*& array) {
  array = nullptr;
  if (key == nullptr) return true;
  if (key->type() != store::Type::kArray) {
    context.reply.error(kWrongType);
    return false;
  }
  array = static_cast<T*>(key->object());
  return true;
}

// Redis refuses a canonical negative integer and passes all other text to strtoull. That stops at a NUL byte, and wraps
// the remaining negative numbers around.
std::optional<std::uint64_t> parse_array_index(std::string_view text) {
  if (const std::optional<std::int64_t> integer = resp::parse_int64(text)) {
    return *integer < 0 ? std::nullopt : std::optional(static_cast<std::uint64_t>(*integer));
  }
  text = text.substr(0, text.find('\0'));
  while (!text.empty() && resp::is_space(text.front())) text.remove_prefix(1);
  if (text.size() < 2 || text[0] != '-' || text[1] < '0' || text[1] > '9') return resp::parse_uint64(text);
  const std::optional<std::uint64_t> magnitude = resp::parse_uint64(text.substr(1));
  return magnitude ? std::optional(0 - *magnitude) : std::nullopt;
}

}  // namespace

bool find_array(Context& context, const store::Array*& array) {
  return key_as_array(context, context.store.find(context.db, context.argument(1)), array);
}

bool find_array_for_write(Context& context, store::Array*& array) {
  return key_as_array(context, context.store.find_for_change(context.db, context.argument(1)), array);
}

std::unique_ptr<store::Array> make_array(store::Store& store) {
  auto array = store.make_object<store::Array>();
  const std::uint64_t size = store.setting_number("array-slice-size", store::Array::kDefaultSliceSize);
  array->set_slice_size(static_cast<std::uint32_t>(std::clamp<std::uint64_t>(size, 256, 65536)));
  return array;
}

std::optional<std::uint64_t> array_index_argument(Context& context, std::size_t i, std::uint64_t index_max) {
  const std::optional<std::uint64_t> index = parse_array_index(context.argument(i));
  if (index && *index <= index_max) return index;
  context.reply.error("ERR invalid array index");
  return std::nullopt;
}

std::optional<ArrayRange> array_range_arguments(Context& context, std::size_t i) {
  const std::optional<std::uint64_t> from = array_index_argument(context, i);
  if (!from) return std::nullopt;
  const std::optional<std::uint64_t> to = array_index_argument(context, i + 1);
  if (!to) return std::nullopt;
  return ArrayRange{*from, *to};
}

std::optional<std::uint64_t> array_limit_argument(Context& context, std::size_t i) {
  const std::optional<std::int64_t> limit = integer_argument(context, i);
  if (!limit) return std::nullopt;
  if (*limit > 0) return static_cast<std::uint64_t>(*limit);
  context.reply.error("ERR LIMIT must be positive");
  return std::nullopt;
}

void answer_unsigned(Context& context, std::uint64_t value) {
  if (value > static_cast<std::uint64_t>(kInt64Max)) return context.reply.big_number(std::to_string(value));
  context.reply.integer(static_cast<std::int64_t>(value));
}

}  // namespace redraft::commands
