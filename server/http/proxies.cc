#include "server/http/proxies.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>

#include "server/http/units.h"

namespace redraft::http {
namespace {

constexpr double kReportLate_s = 4;
constexpr double kFullProxyMemory = 0.8;  // a proxy closes clients before it has used seven eighths
constexpr double kMemoryCloseShown_s = 60;
constexpr std::size_t kProxyProblemsMax = 10;

bool is_silent(const Proxy& proxy) {
  return proxy.report.part_number("silent_seconds") > proxy.report.part_number("interval_seconds") + kReportLate_s;
}

// Anybody can pose as a proxy that is refused, so that is only a note.
Problem refusal_of(const Proxy& proxy) {
  const bool is_old = proxy.report.part("refused") == "level";
  return {Problem::Severity::kNote,
          fmt::format("A proxy at {} is refused: {}.", proxy.address(),
                      is_old ? "its release is too old" : "its proxy-secret is not that of the node"),
          is_old ? "Upgrade the proxy." : "Give the proxy and all nodes the same proxy-secret."};
}

}  // namespace

std::string Proxy::address() const {
  const std::string host(report.part("host"));
  return report.part_number("port") == 0 ? host : host + ':' + std::string(report.part("port"));
}

std::optional<double> Proxy::figure(std::string_view name) const {
  return report.part(name).empty() ? std::nullopt : std::optional(report.part_number(name));
}

std::string_view Proxy::state() const {
  if (!report.part("refused").empty()) return "refused";
  if (is_silent(*this)) return "silent";
  if (!report.part("error").empty()) return "outage";
  return std::ranges::all_of(problems(), [](const Problem& one) { return one.severity == Problem::Severity::kNote; })
             ? "ok"
             : "degraded";
}

std::vector<Problem> Proxy::problems() const {
  using enum Problem::Severity;
  if (!report.part("refused").empty()) return {refusal_of(*this)};
  std::vector<Problem> found;
  const auto add = [&](Problem::Severity severity, const std::string& what, std::string advice) {
    found.push_back({severity, fmt::format("The proxy at {} {}.", address(), what), std::move(advice)});
  };
  if (is_silent(*this)) {
    add(kWarning, fmt::format("has been silent for {}", duration_text(report.part_number("silent_seconds"))),
        "Its process may hang, or its machine may be down or cut off. If it is gone, it stays listed until "
        "tcp-keepalive ends its connections.");
    return found;
  }
  const std::string_view error = report.part("error");
  const std::string_view unreachable = report.part("unreachable_node");
  if (!error.empty()) {
    add(kWarning, std::string(error),
        "Its clients wait, or get errors. If there is a leader, check the network path from the proxy to its client "
        "port, and their certificates and proxy-secret.");
  }
  if (const std::string_view detour = report.part("detour"); !detour.empty() && error.empty()) {
    add(kWarning, std::string(detour),
        "Its clients are served. Check the network path from the proxy to that leader's client port.");
  } else if (!unreachable.empty() && !error.contains(unreachable)) {
    const double others = report.part_number("unreachable_nodes") - 1;
    add(kWarning,
        fmt::format("cannot reach the node at {}{}: {}", unreachable,
                    others > 0 ? " and " + count_text(others, "other", "others") : "",
                    report.part("unreachable_reason")),
        "The other nodes reach it. If it leads, the proxy's clients depend on a relay. Check the path to its "
        "client port, unless the reason names a certificate or the proxy-secret.");
  }
  if (figure("maxclients") && figure("clients") >= figure("maxclients")) {
    const bool lacks_files = report.part("limited_by") == "open_files";
    add(kWarning,
        fmt::format("has reached {} with {} clients, and refuses new connections",
                    lacks_files ? "its limit on open files" : "maxclients", report.part("maxclients")),
        "Raise that limit and restart the proxy, or look for an application that leaks connections.");
  }
  const char* const memory_advice = "Give its container more memory, or raise its maxmemory.";
  if (figure("memory_close_seconds_ago").value_or(kMemoryCloseShown_s) < kMemoryCloseShown_s) {
    add(kWarning, "has closed a client for lack of memory within the last minute", memory_advice);
  } else if (report.part_number("memory_bytes") > kFullProxyMemory * report.part_number("memory_max_bytes")) {
    add(kWarning, "uses more than 80 % of its memory", memory_advice);
  }
  if (const auto left_s = figure("certificate_expires_in_seconds"); left_s && *left_s < kCertificateExpiresSoon_s) {
    add(kWarning,
        *left_s > 0 ? "has a certificate that expires in " + duration_text(*left_s)
                    : "has a certificate that has expired, or is not valid yet",
        "Install a new one. The proxy needs no restart for that, unless tls-auto-reload-interval is 0.");
  }
  if (const std::string_view reason = report.part("tls_reload_error"); !reason.empty()) {
    add(kWarning, fmt::format("could not load its changed certificate files: {}", reason),
        "The proxy keeps the old certificates, and tries again every tls-auto-reload-interval.");
  }
  if (report.part("retry_writes") == "no") {
    add(kNote, "has proxy-retry-writes no: writes in flight get -INDOUBT when a leader crashes",
        "If that is not intended, remove the line from its configuration and restart it.");
  }
  return found;
}

void Proxy::add_to(Json& json) const {
  json.begin_object().name("address").text(address()).name("state").text(state());
  json.name("version").text(version()).name("commit").text(report.part("commit"));
  for (const char* const name : {"clients", "memory_bytes", "memory_max_bytes"}) {
    if (const auto value = figure(name)) json.name(name).number(static_cast<std::uint64_t>(*value));
  }
  if (const auto left_s = figure("certificate_expires_in_seconds")) {
    json.name("certificate_expires_in_s").number(static_cast<std::uint64_t>(*left_s));
  }
  json.end_object();
}

std::vector<Proxy> proxies_of(std::span<const Info* const> nodes) {
  // The key is the id, or the host for a proxy that is refused.
  std::map<std::pair<std::string_view, std::string_view>, const Info::Field*> newest;
  for (const Info* const node : nodes) {
    for (const Info::Field& field : node->fields()) {
      if (field.section != "Proxies") continue;
      const Info::Field*& known = newest[{field.part("id"), field.part("id").empty() ? field.part("host") : ""}];
      if (known == nullptr || field.part_number("silent_seconds") < known->part_number("silent_seconds"))
        known = &field;
    }
  }
  std::vector<Proxy> proxies;
  proxies.reserve(newest.size());
  for (const auto& [id, field] : newest) proxies.push_back({*field});
  std::ranges::stable_sort(proxies, {}, &Proxy::address);
  return proxies;
}

std::vector<Proxy> proxies_of(const Info& node) {
  return proxies_of(std::array{&node});
}

std::vector<Problem> diagnose_proxies(const std::vector<Proxy>& proxies) {
  std::vector<Problem> found;
  for (const Proxy& proxy : proxies) std::ranges::move(proxy.problems(), std::back_inserter(found));
  std::ranges::stable_sort(found, std::ranges::greater(), &Problem::severity);
  if (found.size() <= kProxyProblemsMax) return found;
  found[kProxyProblemsMax - 1].what =
      fmt::format("The proxies have {} more problems.", found.size() - kProxyProblemsMax + 1);
  found[kProxyProblemsMax - 1].advice = "The table of proxies shows which ones are affected.";
  found.resize(kProxyProblemsMax);
  return found;
}

}  // namespace redraft::http
