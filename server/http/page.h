#pragma once

#include <string_view>

namespace redraft::http {

// The status page: a single document that refers to nothing except `status.json` next to it.
extern const std::string_view kPage;

}  // namespace redraft::http
