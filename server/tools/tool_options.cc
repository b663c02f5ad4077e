#include "server/tools/tool_options.h"

#include <fmt/core.h>
#include <cstdlib>
#include <utility>

namespace redraft::tools {

Result<client::Login> parse_tool_options(std::span<const std::string> arguments, ValueOptions values,
                                         FlagOptions flags) {
  client::Login options;
  if (const char* password = std::getenv("REDISCLI_AUTH")) options.password = password;
  net::tls::Options files;
  values.insert({{"--user", &options.user},
                 {"--pass", &options.password},
                 {"--cacert", &files.ca_cert_file},
                 {"--cacertdir", &files.ca_cert_dir},
                 {"--cert", &files.cert_file},
                 {"--key", &files.key_file}});
  bool use_tls = false;
  flags.emplace("--tls", &use_tls);
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const auto value = values.find(arguments[i]);
    if (const auto flag = flags.find(arguments[i]); flag != flags.end()) {
      *flag->second = true;
    } else if (value == values.end()) {
      return Error{ErrorCode::kInvalid, fmt::format("unknown option '{}'", arguments[i])};
    } else if (i + 1 == arguments.size()) {
      return Error{ErrorCode::kInvalid, fmt::format("{} needs a value", arguments[i])};
    } else {
      *value->second = arguments[++i];
    }
  }
  if (!use_tls && files != net::tls::Options()) {
    return Error{ErrorCode::kInvalid, "--cacert, --cacertdir, --cert and --key need --tls"};
  }
  if (!use_tls) return options;
  auto context = net::tls::Context::read_for_client(files);
  if (!context) return context.error();
  options.tls = std::move(*context);
  return options;
}

}  // namespace redraft::tools
