#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "server/store/store.h"

namespace redraft::replica {

// Encodes the values of `keys` for another shard: those in database `db`, or in all databases if it is not given.
// Returns nothing if they take more than `max_bytes`.
[[nodiscard]] std::optional<std::string> fetch_values(store::Store& store, std::span<const std::string> keys,
                                                      std::optional<std::uint32_t> db, std::uint64_t max_bytes,
                                                      store::Breather& breather);

// Encodes the present state of `keys` as WATCH sees it at `clock_ms`, in the form of a logged EXEC.
[[nodiscard]] std::string describe_for_watch(const store::Store& store, std::span<const std::string> keys,
                                             std::uint32_t db, std::uint64_t clock_ms, std::uint64_t index);

}  // namespace redraft::replica
