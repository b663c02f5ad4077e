#pragma once

#include <string_view>

#include "server/admin/command.h"
#include "server/client/client.h"
#include "server/tools/restore/source.h"

namespace redraft::admin {

// Returns the options for tools::RestoreSource::open: the parameter `paths`, --to-index, --to-time and --cluster.
[[nodiscard]] Result<tools::SourceOptions> source_options(const Arguments& arguments, std::string_view paths,
                                                          Console& console);

// A transfer tolerates long pauses, so this checks first that the node answers within the time for a query.
[[nodiscard]] Result<client::Endpoint> answering_node(const Arguments& arguments);

}  // namespace redraft::admin
