#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/store/stream_id.h"

namespace redraft::store {

class Object;

// Is told which parts of a value change, so that a large value can be copied while clients use it. It must not touch
// the store. Of a stream it is not told the entries that are appended or trimmed from the front, the positions of
// groups, the times of consumers, or the producers.
class ValueObserver {
 public:
  virtual ~ValueObserver() = default;

  // A field of a hash, or a member in the table of a set or sorted set, is added, changed or removed.
  virtual void element_changed(const Object& /*value*/, std::string_view /*name*/) {}
  // The next two functions also report the pages of a JSON document.
  virtual void list_inserted(const Object& /*value*/, std::size_t /*index*/, std::string_view /*element*/) {}
  virtual void list_erased(const Object& /*value*/, std::size_t /*index*/, std::size_t /*count*/) {}
  virtual void string_written(const Object& /*value*/, std::size_t /*offset*/, std::size_t /*count*/) {}
  virtual void entry_erased(const Object& /*value*/, StreamId /*id*/) {}
  virtual void array_set(const Object& /*value*/, std::uint64_t /*index*/) {}
  virtual void array_erased(const Object& /*value*/, std::uint64_t /*first*/, std::uint64_t /*last*/) {}
  virtual void bloom_written(const Object& /*value*/, std::size_t /*layer*/, std::uint64_t /*offset*/,
                             std::size_t /*count*/) {}
  // An entry becomes pending in a consumer group, changes there, or is acknowledged.
  virtual void pending_changed(const Object& /*value*/, std::string_view /*group*/, StreamId /*id*/) {}
  // The next two functions imply that the consumer's or group's pending entries are removed.
  virtual void consumer_removed(const Object& /*value*/, std::string_view /*group*/, std::string_view /*name*/) {}
  virtual void group_removed(const Object& /*value*/, std::string_view /*group*/) {}
  // The value is deleted, or changes in a way that the other functions cannot describe. A flush is not reported.
  virtual void value_ended(const Object& /*value*/) {}
};

}  // namespace redraft::store
