#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "server/redis_link/rdb_file.h"

namespace redraft::redis_link {

// A summary of the keys of one input of an import, by hash slot. Its size does not grow with the number of keys.
struct KeyCensus {
  struct Slot {
    std::uint64_t lowest_hash = ~std::uint64_t{0};  // of its keys' names; two inputs with the same one share that key
    std::string sample;                             // the hashed part of one key, or empty if that is long
  };

  void add_key(std::uint64_t db, std::string_view name);
  // Adds the item's key, if it has one, and adds the item to `digest`.
  void add(const RdbItem& item);

  std::string path;
  std::map<std::uint32_t, Slot> slots;  // those with keys
  std::uint64_t digest = 0;             // of all items, in any order; 0 for an append-only file
  bool has_other_databases = false;
  bool names_slots = false;  // the file has records that only a node of a cluster writes
};

}  // namespace redraft::redis_link
