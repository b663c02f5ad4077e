#pragma once

#include <chrono>
#include <string_view>

#include "base/result.h"
#include "server/admin/command.h"
#include "server/client/blocking_client.h"
#include "server/tools/tool_options.h"

namespace redraft::admin {

// A server, and how to connect to it.
struct Endpoint {
  client::ServerAddress address{"127.0.0.1", "6379"};
  tools::ToolOptions login;
  std::chrono::seconds query_timeout{3};
  std::chrono::seconds change_timeout{60};

  // Fails if the URL or the port in the common options is malformed.
  [[nodiscard]] static Status check_syntax(const Arguments& arguments);
  // Returns the node that the common options name.
  [[nodiscard]] static Result<Endpoint> of_node(const Arguments& arguments);
  // Returns the Redis at `text`, which is HOST:PORT or a URL. It shares the certificate options with the nodes, but not
  // their login.
  [[nodiscard]] static Result<Endpoint> of_source(const Arguments& arguments, std::string_view text);
};

}  // namespace redraft::admin
