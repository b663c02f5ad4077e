#include "server/net/startup.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <sstream>
#include <string>

#include "server/net/allocator.h"
#include "server/net/listen_address.h"
#include "server/net/log.h"
#include "server/net/process.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

// At boot, a service may start before its address is configured. Unlike other errors of the configuration, that one is
// worth a restart.
Status check_addresses(const replica::Settings& settings) {
  const auto is_open = [&](std::string_view port) { return *settings.find(port) != "0"; };
  const bool uses_bind = std::ranges::any_of(std::array{"port", "tls-port", "proxy-port", "tls-proxy-port"}, is_open);
  std::istringstream words((uses_bind ? *settings.find("bind") : "") + " " +
                           (is_open("http-port") ? *settings.find("http-bind") : ""));
  for (std::string word; words >> word;) {
    if (!lacks_address(word)) continue;
    return Error{ErrorCode::kNotFound,
                 fmt::format("Cannot listen on {}: this machine does not have that address, or not yet", word)};
  }
  return Done{};
}

}  // namespace

Status start_log(const replica::Settings& settings) {
  set_log_form(log_form(*settings.find("log-format"), *settings.find("log-timestamp-format")));
  return start_log(settings.values().log_file, settings.values().log_level);
}

std::optional<ExitStatus> begin_process(const replica::Settings& settings) {
  const auto fail = [](const Error& error, ExitStatus status) {
    say::fatal("{}", error.message);
    return status;
  };
  if (*settings.find("supervised") == "systemd") {
    if (const Status present = check_addresses(settings); !present.ok()) {
      return fail(present.error(), ExitStatus::kAddressMissing);
    }
  }
  if (!is_supervised(*settings.find("supervised")) && settings.values().daemonize) {
    if (const Status detached = daemonize(); !detached.ok()) return fail(detached.error(), ExitStatus::kConfiguration);
  }
  free_memory_in_background();
  return std::nullopt;
}

}  // namespace redraft::net
