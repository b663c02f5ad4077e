#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/replica/process_view.h"
#include "server/replica/settings/settings.h"

namespace redraft::proxy {

// Returns the seconds until each of the certificates "server", "client" and "ca" expires, if the process has it.
[[nodiscard]] std::vector<std::pair<std::string_view, std::optional<std::uint64_t>>> certificate_lifetimes(
    const replica::local::ProcessView& process);

// Returns the fields of INFO proxies that describe the process of a standalone proxy.
[[nodiscard]] std::string describe_process(const replica::Settings& settings,
                                           const replica::local::ProcessView& process, std::size_t clients_max);

}  // namespace redraft::proxy
