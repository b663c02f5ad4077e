#include "server/redis_link/key_census.h"

#include <algorithm>

#include "base/random.h"
#include "server/commands/rdb/crc64.h"
#include "server/commands/rdb/values.h"
#include "server/store/slot.h"

namespace redraft::redis_link {
namespace {

constexpr std::size_t kCensusSampleMax = 128;

// A master and its replica write the elements of a hash table in different orders.
std::uint64_t census_digest_of_value(const RdbItem& item) {
  const auto type = static_cast<rdb::ValueType>(item.type);
  if (type != rdb::ValueType::kSet && type != rdb::ValueType::kHash)
    return mix(rdb::crc64(0, item.value) + item.value.size());
  rdb::Reader reader(item.value);
  std::string scratch;
  std::uint64_t sum = 0;
  for (std::uint64_t left = reader.length(); left > 0 && reader.ok(); --left) {
    std::uint64_t element = mix(rdb::crc64(0, reader.string(scratch)));
    if (type == rdb::ValueType::kHash) element = mix(element + rdb::crc64(0, reader.string(scratch)));
    sum += element;
  }
  return sum;
}

}  // namespace

void KeyCensus::add_key(std::uint64_t db, std::string_view name) {
  has_other_databases = has_other_databases || db != 0;
  Slot& slot = slots[store::slot_of(name)];
  slot.lowest_hash = std::min(slot.lowest_hash, mix(rdb::crc64(0, name) + db));
  if (slot.sample.empty() && store::hashed_part(name).size() <= kCensusSampleMax)
    slot.sample = store::hashed_part(name);
}

void KeyCensus::add(const RdbItem& item) {
  const std::string name = item.key.empty() ? std::string() : RdbItem::text(item.key);
  if (item.kind == RdbItem::Kind::kKey) add_key(item.db, name);
  const std::uint64_t place = mix(mix(rdb::crc64(0, name + item.command) + item.db) + item.deadline_ms);
  digest += mix(place + census_digest_of_value(item));
}

}  // namespace redraft::redis_link
