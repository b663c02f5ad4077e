#pragma once

#include <cstdint>

#include "server/store/object.h"

namespace redraft::rdb {

// A set of the kinds of data that Redis 7.0 lacks.
using Extras = std::uint8_t;
enum Extra : Extras {
  kFieldTtls = 1U << 0,
  kStreamState = 1U << 1,  // idempotency keys, their limits, and entries that XNACK has released
  kArrays = 1U << 2,
  kDocuments = 1U << 3,
  kBloomFilters = 1U << 4,
};
// A server without one of these types cannot hold its keys at all.
inline constexpr Extras kExtraTypes = kArrays | kDocuments | kBloomFilters;

[[nodiscard]] constexpr Extras extras_of(store::Type type) {
  switch (type) {
    case store::Type::kArray:
      return kArrays;
    case store::Type::kJson:
      return kDocuments;
    case store::Type::kBloom:
      return kBloomFilters;
    default:
      return 0;
  }
}

}  // namespace redraft::rdb
