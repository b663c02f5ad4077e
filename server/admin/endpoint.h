#pragma once

#include <string_view>

#include "base/result.h"
#include "server/admin/command.h"
#include "server/tools/cluster/cluster.h"

namespace redraft::admin {

using client::Client, client::Endpoint, client::Request, tools::Cluster, tools::Node;

// Fails if the URL or the port in the common options is malformed.
[[nodiscard]] Status check_endpoint_syntax(const Arguments& arguments);
// Returns the node that the common options name.
[[nodiscard]] Result<Endpoint> endpoint_of_node(const Arguments& arguments);
// Returns the Redis at `text`, which is HOST:PORT or a URL. It shares the certificate options with the nodes, but not
// their login.
[[nodiscard]] Result<Endpoint> endpoint_of_source(const Arguments& arguments, std::string_view text);
// Returns `login` with the user and password of --restored-user and --restored-pass.
[[nodiscard]] client::Login restored_login(const Arguments& arguments, client::Login login);

}  // namespace redraft::admin
