#pragma once

#include <memory>
#include <span>
#include <string>

#include "base/result.h"
#include "server/redis_link/items.h"
#include "server/redis_link/slot_coverage.h"

namespace redraft::redis_link {

struct ImportInput {
  std::unique_ptr<Items> items;
  SlotCoverage coverage;
};

// Opens an RDB file, an append-only file with or without an RDB preamble, or a directory of such files with a manifest.
// The whole input is checked first, and its keys are added to `census` if that is given. Errors are sentences for the
// operator.
[[nodiscard]] Result<std::unique_ptr<Items>> open_items(const std::string& path, KeyCensus* census = nullptr);
// Opens several such inputs as one, for example the dumps of a Redis Cluster's masters. A directory that `redis-cli
// --cluster backup` has written stands for its RDB files. A function library that several inputs have is returned once.
[[nodiscard]] Result<ImportInput> open_all_items(std::span<const std::string> paths);

}  // namespace redraft::redis_link
