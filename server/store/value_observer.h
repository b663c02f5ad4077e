#pragma once

#include <cstddef>
#include <string_view>

#include "server/store/stream_id.h"

namespace redraft::store {

class Object;

// Is told which parts of a value change, so that a large value can be copied while clients use it. It must not touch
// the store. Entries that are appended to a stream or trimmed from its front, and its groups, are not reported.
class ValueObserver {
 public:
  virtual ~ValueObserver() = default;

  // A field or member in the table of a hash, set or sorted set is added, changed or removed.
  virtual void element_changed(const Object& /*value*/, std::string_view /*name*/) {}
  virtual void list_inserted(const Object& /*value*/, std::size_t /*index*/, std::string_view /*element*/) {}
  virtual void list_erased(const Object& /*value*/, std::size_t /*index*/, std::size_t /*count*/) {}
  virtual void string_written(const Object& /*value*/, std::size_t /*offset*/, std::size_t /*count*/) {}
  virtual void entry_erased(const Object& /*value*/, StreamId /*id*/) {}
  // The value is deleted, or changes in a way that the other functions cannot describe. A flush is not reported.
  virtual void value_ended(const Object& /*value*/) {}
};

}  // namespace redraft::store
