#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "server/redis_link/items.h"

namespace redraft::redis_link {

// Opens an RDB file, an append-only file with or without an RDB preamble, or a directory of such files with a manifest.
// The whole input is checked first. Errors are sentences for the operator.
[[nodiscard]] Result<std::unique_ptr<Items>> open_items(const std::string& path);

}  // namespace redraft::redis_link
