#include "server/commands/rdb/arrays.h"

#include <bit>
#include <optional>
#include <utility>

#include "base/little_endian.h"
#include "resp/number.h"
#include "server/commands/arrays/access.h"
#include "server/commands/arrays/doubles.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/rdb/values.h"

namespace redraft::rdb {
namespace {

// How an element is stored. Redis chooses the form that the element has in its memory.
enum ArrayTag : std::uint8_t { kStringTag = 0, kIntegerTag = 1, kDoubleTag = 2, kShortStringTag = 3 };
constexpr std::size_t kShortStringMax = 7;
constexpr std::int64_t kTaggedIntegerEnd = std::int64_t{1} << 61;

std::string_view read_array_element(Reader& from, std::string& scratch) {
  switch (from.length()) {
    case kStringTag:
      return from.string(scratch);
    case kIntegerTag:
      return scratch = resp::to_text(static_cast<std::int64_t>(from.little<std::uint64_t>()));
    case kDoubleTag:
      return scratch = commands::array_double_text(std::bit_cast<double>(from.little<std::uint64_t>()));
    case kShortStringTag: {
      const std::string_view text = from.string(scratch);
      from.expect(text.size() <= kShortStringMax);
      return text;
    }
    default:
      from.fail();
      return {};
  }
}

void put_array_element(std::string& to, std::string_view text) {
  const std::optional<std::int64_t> integer = resp::parse_int64(text);
  if (integer && *integer >= -kTaggedIntegerEnd && *integer < kTaggedIntegerEnd) {
    put_length(to, kIntegerTag);
    append_little(to, *integer);
  } else if (const std::optional<double> number = commands::as_array_double(text)) {
    put_length(to, kDoubleTag);
    append_little(to, std::bit_cast<std::uint64_t>(*number));
  } else {
    put_length(to, text.size() <= kShortStringMax ? kShortStringTag : kStringTag);
    put_string(to, text);
  }
}

}  // namespace

bool load_array(store::Store& store, Reader& from, store::Steps& steps, std::unique_ptr<store::Object>& into) {
  std::unique_ptr<store::Array> array = commands::make_array(store);
  std::uint64_t left = from.count(3);
  const std::uint64_t has_cursor = from.length();
  if (!from.expect(left > 0 && has_cursor <= 1)) return false;
  if (has_cursor == 1) array->set_next_index(from.length() + 1);
  std::string scratch;
  for (; left > 0; --left) {
    const std::uint64_t index = from.length();
    const std::string_view text = read_array_element(from, scratch);
    if (!from.spend(commands::kNominalElementBytes) || index > store::Array::kIndexMax) return false;
    if (!array->set(index, text)) return false;
    steps.step(text.size());
  }
  into = std::move(array);
  return true;
}

void save_array(const store::Array& array, std::string& to, store::Steps& steps) {
  to.push_back(static_cast<char>(ValueType::kArray));
  put_length(to, array.size());
  put_length(to, array.next_index() == 0 ? 0 : 1);
  if (array.next_index() != 0) put_length(to, array.next_index() - 1);
  for (store::Array::Cursor at(array); at.next();) {
    put_length(to, at.index());
    put_array_element(to, at.value());
    steps.step(at.value().size());
  }
}

}  // namespace redraft::rdb
