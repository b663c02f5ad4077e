#pragma once

#include <string_view>

#include "server/http/exposition.h"
#include "server/http/info.h"

// The metrics that each show the value of one INFO field. A metric is left out if the node does not report its field.

namespace redraft::http {

// Converts the value of an INFO field to a sample. A status is 1 for "ok", and 0 otherwise.
[[nodiscard]] double sample_value(std::string_view text);

// Adds the metrics that have the names of oliver006/redis_exporter.
void add_redis_fields(const Info& info, Exposition& page);
void add_raft_fields(const Info& info, Exposition& page);
// Without an archive, all of these metrics are 0. With one, the metrics about ranges are absent while nothing can be
// restored.
void add_archive_fields(const Info& info, Exposition& page);

}  // namespace redraft::http
