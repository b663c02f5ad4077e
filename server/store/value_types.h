#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "server/store/object.h"

namespace redraft::store {

// The facts about a value type that do not depend on a particular value.
struct TypeRecord {
  Type type;
  std::string_view name;                     // as TYPE reports it
  std::unique_ptr<Object> (*make)(Shared&);  // returns an empty value
  bool sized_in_bytes;                       // Object::size counts bytes, and not elements
  bool moves_encoded;                        // a small value travels between shards as Object::encode writes it
};

[[nodiscard]] const TypeRecord& record_of(Type type);
// Returns nullptr if the stored number names no type.
[[nodiscard]] const TypeRecord* find_type(std::uint8_t number);

}  // namespace redraft::store
