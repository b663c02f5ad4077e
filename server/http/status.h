#pragma once

#include <string>

#include "server/http/history.h"

namespace redraft::http {

// Returns the data for the status page as JSON (docs/operate/monitoring.md). Keys and values appear only with
// `show_arguments`.
[[nodiscard]] std::string status_json(const History& history, History::Clock::time_point now, bool show_arguments);

}  // namespace redraft::http
