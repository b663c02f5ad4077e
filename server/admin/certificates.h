#pragma once

#include <string>

#include "base/result.h"

namespace redraft::admin {

// Writes STEM.crt and STEM.key for these names, which commas separate. The CA is AUTHORITY.crt and AUTHORITY.key, and
// is created if it does not exist.
[[nodiscard]] Status write_certificate(const std::string& authority, const std::string& names, const std::string& stem);

}  // namespace redraft::admin
