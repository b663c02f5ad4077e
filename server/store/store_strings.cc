// String values in the store. A string is kept as an integer, inline in its key if it is short, or in pages if it is
// long.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "resp/number.h"
#include "server/store/store.h"

namespace redraft::store {

void Store::set_string(std::uint32_t db, std::string_view name, std::string_view bytes, std::uint64_t deadline_ms) {
  if (bytes.size() <= resp::kIntegerTextMax) {
    if (const std::optional<std::int64_t> integer = resp::parse_int64(bytes)) {
      put(db, name, KeyBlock::integer_value(*integer), deadline_ms);
      return;
    }
  }
  if (bytes.size() > Key::kInlineMax) {
    auto string = std::make_unique<LongString>(shared_);
    string->write(0, bytes);
    put(db, name, KeyBlock::object_value(string.release()), deadline_ms);
    return;
  }
  Place found = place(db, name);
  if (found && found.key()->is_inline() && found.key()->inline_bytes().size() == bytes.size() &&
      found.key()->deadline_ms() == 0 && deadline_ms == 0 && (found.key()->flags_ & (Key::kRaw | Key::kJson)) == 0) {
    before_change(*found.database, found.slot, *found.at.leaf);
    note_mutation(db, name);
    save_key(db, name, found);
    KeyBlock::set_inline(*found.key(), bytes);
    return;
  }
  put(db, name, KeyBlock::inline_value(bytes), deadline_ms);
}

void Store::set_raw_string(std::uint32_t db, std::string_view name, std::string_view bytes, std::uint64_t deadline_ms) {
  if (bytes.size() > Key::kInlineMax) {
    lengthen(db, name, bytes, deadline_ms);
  } else {
    put(db, name, KeyBlock::inline_value(bytes, true), deadline_ms);
  }
}

void Store::set_integer(std::uint32_t db, std::string_view name, std::int64_t value, std::uint64_t deadline_ms) {
  Place found = place(db, name);
  if (found && found.key()->is_integer() && found.key()->deadline_ms() == deadline_ms) {
    before_change(*found.database, found.slot, *found.at.leaf);
    note_mutation(db, name);
    save_key(db, name, found);
    KeyBlock::set_integer(*found.key(), value);
    return;
  }
  put(db, name, KeyBlock::integer_value(value), deadline_ms);
}

// Converts a string to a LongString: copies its current bytes into pages and makes the key point to them.
LongString& Store::lengthen(std::uint32_t db, std::string_view name, std::string_view present,
                            std::uint64_t deadline_ms) {
  auto string = std::make_unique<LongString>(shared_);
  string->write(0, present);
  LongString& made = *string;
  put(db, name, KeyBlock::object_value(string.release()), deadline_ms);
  return made;
}

std::size_t Store::append(std::uint32_t db, std::string_view name, std::string_view bytes) {
  const Key* key = find(db, name);
  if (key == nullptr) {
    set_string(db, name, bytes, 0);
    return bytes.size();
  }
  return write_range(db, name, key->string_size(), bytes);
}

std::size_t Store::write_range(std::uint32_t db, std::string_view name, std::size_t offset, std::string_view bytes) {
  Key* key = find_for_change(db, name);
  if (key != nullptr && key->object() != nullptr) {
    auto& string = static_cast<LongString&>(*key->object());
    string.write(offset, bytes);
    return string.size();
  }
  std::string scratch;
  const std::uint64_t deadline = key == nullptr ? 0 : key->deadline_ms();
  std::string whole(key == nullptr ? std::string_view() : key->string(scratch));
  const std::size_t size = std::max(whole.size(), offset + bytes.size());
  if (size > Key::kInlineMax) {
    lengthen(db, name, whole, deadline).write(offset, bytes);
    return size;
  }
  whole.resize(size);
  whole.replace(offset, bytes.size(), bytes);
  put(db, name, KeyBlock::inline_value(whole, true), deadline);
  return size;
}

}  // namespace redraft::store
