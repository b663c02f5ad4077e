#include "server/proxy/standalone/process_report.h"

#include <fmt/core.h>

#include <algorithm>

#include "server/net/clock.h"
#include "server/proxy/proxy.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/version.h"

namespace redraft::proxy {

std::vector<std::pair<std::string_view, std::optional<std::uint64_t>>> certificate_lifetimes(
    const replica::local::ProcessView& process) {
  const std::uint64_t now_s = net::read_clocks().wall_ms / 1000;
  // A certificate that is not valid yet is as useless as an expired one.
  const auto left_s = [now_s](const replica::local::CertificateView& certificate) -> std::optional<std::uint64_t> {
    if (certificate.serial == "none") return std::nullopt;
    return certificate.begins_s > now_s ? 0 : certificate.ends_s - std::min(certificate.ends_s, now_s);
  };
  return {{"server", left_s(process.server_certificate)},
          {"client", left_s(process.client_certificate)},
          {"ca", left_s(process.ca_certificate)}};
}

std::string describe_process(const replica::Settings& settings, const replica::local::ProcessView& process,
                             std::size_t clients_max) {
  std::string text =
      fmt::format("version={},commit={},port={},pid={},maxclients={},memory_bytes={},memory_max_bytes={}",
                  replica::kRedraftVersion, replica::kRedraftCommit, settings.values().main_port(), process.process_id,
                  clients_max, process.footprint_bytes, process.usable_memory_bytes);
  text += ",secret=" + replica::secret_id(*settings.find("proxy-secret"));
  text += ",secret_also=" + replica::secret_id(*settings.find("proxy-secret-also"));
  if (clients_max < settings.values().maxclients) text += ",limited_by=open_files";
  if (*settings.find("proxy-retry-writes") == "no") text += ",retry_writes=no";
  std::optional<std::uint64_t> first_s;
  for (const auto& [kind, left_s] : certificate_lifetimes(process)) {
    if (left_s) first_s = std::min(first_s.value_or(*left_s), *left_s);
  }
  if (first_s) text += fmt::format(",certificate_expires_in_seconds={}", *first_s);
  if (!process.tls_trust.empty()) text += "," + process.tls_trust;
  if (!process.tls_reload_error.empty()) text += ",tls_reload_error=" + report_value(process.tls_reload_error);
  return text;
}

}  // namespace redraft::proxy
