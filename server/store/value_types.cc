#include "server/store/value_types.h"

#include <array>
#include <cstddef>

#include "server/store/array.h"
#include "server/store/bloom.h"
#include "server/store/json.h"
#include "server/store/store.h"
#include "server/store/stream.h"

namespace redraft::store {
namespace {

template <class Value>
std::unique_ptr<Object> make_empty(Shared& shared) {
  return std::make_unique<Value>(shared);
}

constexpr auto kTypeRecords = std::to_array<TypeRecord>({
    // type, name, make, sized_in_bytes, moves_encoded
    {Type::kString, "string", make_empty<LongString>, true, false},
    {Type::kList, "list", make_empty<List>, false, true},
    {Type::kSet, "set", make_empty<Set>, false, true},
    {Type::kHash, "hash", make_empty<Hash>, false, true},
    {Type::kSortedSet, "zset", make_empty<SortedSet>, false, true},
    {Type::kStream, "stream", make_empty<Stream>, false, false},
    {Type::kArray, "array", make_empty<Array>, false, true},
    {Type::kJson, "ReJSON-RL", make_empty<Json>, true, false},
    {Type::kBloom, "MBbloom--", make_empty<Bloom>, true, true},
});

consteval bool records_are_in_order() {
  for (std::size_t i = 0; i < kTypeRecords.size(); ++i) {
    if (static_cast<std::size_t>(kTypeRecords[i].type) != i) return false;
  }
  return true;
}
static_assert(records_are_in_order(), "a type's record is not at the index of its number");

}  // namespace

const TypeRecord& record_of(Type type) {
  return kTypeRecords.at(static_cast<std::size_t>(type));
}

const TypeRecord* find_type(std::uint8_t number) {
  return number < kTypeRecords.size() ? &kTypeRecords[number] : nullptr;
}

std::string_view type_name(Type type) {
  return record_of(type).name;
}

}  // namespace redraft::store
