#pragma once

#include <map>
#include <span>
#include <string>

#include "base/result.h"
#include "server/client/client.h"

namespace redraft::tools {

// These map a tool's own options, with and without a value, to their destinations.
using ValueOptions = std::map<std::string_view, std::string*>;
using FlagOptions = std::map<std::string_view, bool*>;

// Reads a tool's own options, and those with which it connects to a server, as in redis-cli: --user NAME, --pass
// PASSWORD, --tls, --cacert FILE, --cacertdir DIR, --cert FILE, --key FILE. The password may also come from the
// environment variable REDISCLI_AUTH. Returns kInvalid for any other option.
[[nodiscard]] Result<client::Login> parse_tool_options(std::span<const std::string> arguments, ValueOptions values,
                                                       FlagOptions flags);

}  // namespace redraft::tools
