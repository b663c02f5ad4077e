#pragma once

#include <cstdint>
#include <string_view>

namespace redraft::store {

// The store calls an observer at once when keys change, on this node only. The observer must not touch the store.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void key_changed(std::uint32_t db, std::string_view name) = 0;
  virtual void database_changed(std::uint32_t db) = 0;
  virtual void key_missed(std::uint32_t db, std::string_view name) = 0;  // by a read
};

// Like Observer, for every key that may change, including the changes that WATCH does not see.
class MutationObserver {
 public:
  virtual ~MutationObserver() = default;
  // `touched` is false if the key expired, or was only looked up for a change.
  virtual void key_mutated(std::uint32_t db, std::string_view name, bool touched) = 0;
  virtual void database_mutated() = 0;
};

}  // namespace redraft::store
