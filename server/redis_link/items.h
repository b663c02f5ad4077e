#pragma once

#include <cstdint>

#include "base/result.h"
#include "server/redis_link/rdb_file.h"

namespace redraft::redis_link {

// An iterator over the items to be imported.
class Items {
 public:
  virtual ~Items() = default;
  // Returns the next item, whose views are valid until the next call. Must not be called after it has returned kEnd.
  [[nodiscard]] virtual Result<RdbItem> next() = 0;
  // These return the progress so far and its total, in an arbitrary unit.
  [[nodiscard]] virtual std::uint64_t position() const = 0;
  [[nodiscard]] virtual std::uint64_t size() const = 0;
  // These return the number of databases that the import needs, and its approximate size in bytes.
  [[nodiscard]] virtual std::uint64_t databases() const = 0;
  [[nodiscard]] virtual std::uint64_t bytes() const = 0;
};

}  // namespace redraft::redis_link
