#pragma once

#include <cstddef>
#include <cstdint>

namespace redraft::store {

// The keyspace events that are raised when a hash is deleted because its last fields have expired. As in Redis, they
// depend on the command that finds the fields.
enum class LastFieldEvents : std::uint8_t {
  kHexpiredAndDel,
  kDelOnly,       // for a read of one field, such as HGET
  kHexpiredOnly,  // for a command that creates the hash again
};

// Describes the expired fields of one hash that the store has just freed.
struct FieldExpiryReport {
  std::size_t count = 0;  // also covers fields that are too many to be named
  bool key_deleted = false;
  LastFieldEvents events = LastFieldEvents::kHexpiredAndDel;

  [[nodiscard]] bool raises_hexpired() const { return !key_deleted || events != LastFieldEvents::kDelOnly; }
  [[nodiscard]] bool raises_del() const { return key_deleted && events != LastFieldEvents::kHexpiredOnly; }
};

}  // namespace redraft::store
