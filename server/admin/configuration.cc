#include <fmt/core.h>
#include <sys/un.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <map>
#include <sstream>

#include "server/admin/handlers.h"
#include "server/admin/service_user.h"
#include "server/net/listen_address.h"
#include "server/net/tls/directives.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/peer_port.h"
#include "server/replica/settings/proxy_settings.h"
#include "server/replica/settings/settings.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/state/own_users.h"

namespace redraft::admin {
namespace {

Status check_ports(const replica::Settings& settings, bool is_proxy) {
  const replica::Values& values = settings.values();
  std::map<std::string, std::string_view> directives;  // by port
  for (const std::string_view name : {"port", "tls-port", "proxy-port", "tls-proxy-port", "peer-port", "http-port"}) {
    const std::string& port = *settings.find(name);
    if (port == "0" || directives.emplace(port, name).second) continue;
    return refusal(fmt::format("{} and {} are both {}", directives[port], name, port));
  }
  if (is_proxy || values.peer_port != 0 || values.main_port() == 0) return Done{};
  const bool needs_peers = values.initial_cluster.size() > 1 || !values.join.empty() || !values.meet.empty();
  const unsigned peer_port = values.main_port() + replica::kPeerPortOffset;
  if (needs_peers && peer_port > 65535) return refusal("peer-port must be given, since port + 10000 is above 65535");
  const auto taken = directives.find(std::to_string(peer_port));
  // A single node does without its peer port if that is taken, but opens it before the HTTP and proxy ports.
  const bool opens = needs_peers || !replica::peer_bind_addresses(settings).empty();
  if (taken == directives.end() || !opens || (!needs_peers && taken->second == "tls-port")) return Done{};
  return refusal(fmt::format("{} and the peer port (port + 10000) are both {}", taken->second, peer_port));
}

Status check_sockets(const replica::Settings& settings, std::vector<std::string>& warnings) {
  for (const std::string_view name : {"unixsocket", "proxy-unixsocket"}) {
    const std::filesystem::path path = *settings.find(name);
    if (path.native().size() >= sizeof(sockaddr_un::sun_path))
      return refusal(fmt::format("The path of {} is too long", name));
    std::error_code error;
    if (!path.has_parent_path() || path.parent_path() == settings.values().dir ||
        std::filesystem::is_directory(path.parent_path(), error))
      continue;
    warnings.push_back(
        fmt::format("This machine does not have {}, the directory of {}", path.parent_path().native(), name));
  }
  const std::string& path = settings.values().unix_socket;
  if (path.empty() || path != *settings.find("proxy-unixsocket")) return Done{};
  return refusal("unixsocket and proxy-unixsocket are both " + path);
}

// An address that this machine lacks is only a warning, because the file may be meant for another machine.
Status check_addresses(const replica::Settings& settings, std::vector<std::string>& warnings) {
  std::istringstream words(*settings.find("bind") + " " + *settings.find("http-bind"));
  for (std::string word; words >> word;) {
    if (net::lacks_address(word)) {
      warnings.push_back(fmt::format("This machine does not have the address {}", word));
    } else if (const Result<net::ListenAddress> address = net::parse_listen_address(word, 0); !address) {
      return address.error();
    }
  }
  return Done{};
}

// A node creates its data directory, but not the directory of its log file.
void check_paths(const replica::Values& values, std::vector<std::string>& warnings) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::path existing = fs::absolute(values.dir, error);
  while (!fs::exists(existing, error) && existing.has_relative_path()) existing = existing.parent_path();
  if (!fs::is_directory(existing, error))
    warnings.push_back(fmt::format("dir cannot be created: {} is a file", existing.native()));
  const fs::path logs = fs::path(values.log_file).parent_path();
  if (!logs.empty() && logs != values.dir && !fs::is_directory(logs, error)) {
    warnings.push_back(fmt::format("This machine does not have {}, the directory of logfile", logs.native()));
  }
}

// Makes the checks of a starting node or proxy that neither open a data directory nor listen on ports.
Status check_settings(replica::Settings& settings, std::vector<std::string>& warnings) {
  replica::Values& values = settings.values();
  // The package's file for the proxy has no `nodes` until the operator adds them.
  const bool is_proxy = settings.given("nodes") || settings.config_file().ends_with("/redraft-proxy.conf");
  if (is_proxy) {
    if (const auto nodes = replica::check_proxy_settings(settings); !nodes) return nodes.error();
  }
  if (values.port == 0 && values.tls_port == 0 && values.unix_socket.empty()) {
    return refusal("port, tls-port and unixsocket are all disabled, so no client could connect");
  }
  if (Status ports = check_ports(settings, is_proxy); !ports) return ports;
  if (Status addresses = check_addresses(settings, warnings); !addresses) return addresses;
  if (Status sockets = check_sockets(settings, warnings); !sockets) return sockets;
  check_paths(values, warnings);
  if (Status users = replica::read_own_users(values); !users) return users;
  if (const auto names = replica::CommandNames::of(values.renamed_commands); !names) return names.error();
  if (!net::tls::wanted(settings)) return Done{};
  const auto context = net::tls::Context::read(net::tls::options_of(settings));
  if (!context) return refusal("Failed to configure TLS: " + context.error().message);
  if (const std::string unfit = net::tls::unfit_for_node(**context, settings); !unfit.empty()) {
    return refusal("TLS connections with other nodes would fail: " + unfit);
  }
  const std::string expired =
      (*context)->expired(std::chrono::system_clock::to_time_t(std::chrono::system_clock::now()));
  if (!expired.empty()) warnings.push_back(expired);
  return Done{};
}

}  // namespace

Status print_secret(const Arguments& arguments, Console& console) {
  const Result<std::string> secret = replica::read_secret_file(arguments.text("FILE"));
  if (!secret) return secret.error();
  console.print(*secret);
  console.json().name("secret").text(*secret);
  return Done{};
}

Status check_configuration(const Arguments& arguments, Console& console) {
  const std::vector<std::string> files = arguments.list("FILE");
  // Root can read files that the service cannot.
  const std::optional<ServiceUser> service = geteuid() == 0 ? ServiceUser::find() : std::nullopt;
  const bool is_for_service = service && service->is_meant_by(files.front());
  if (Status changed = is_for_service ? service->become() : Done{}; !changed) return changed;
  std::vector<std::string> warnings;
  Result<replica::Settings> settings = replica::Settings::from_command_line(files, warnings);
  Status valid = settings ? check_settings(*settings, warnings) : settings.error();
  console.json().name("warnings").begin_array();
  for (const std::string& warning : warnings) {
    console.print("Warning: " + warning);
    console.json().text(warning);
  }
  console.json().end_array();
  if (valid)
    console.print(fmt::format("{} is valid{}", files.front(), warnings.empty() ? "" : ", but see the warnings"));
  return valid || !is_for_service ? valid : refusal(valid.error().message + "\nThe check ran as the user redraft");
}

}  // namespace redraft::admin
