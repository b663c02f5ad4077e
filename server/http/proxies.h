#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/json.h"
#include "server/http/diagnosis.h"
#include "server/http/info.h"

namespace redraft::http {

// A standalone proxy, as a line of INFO proxies describes it. A proxy that the node has refused has only an address.
struct Proxy {
  Info::Field report;

  // Returns the host from which it connects to the nodes, and the port for its clients if that is known.
  [[nodiscard]] std::string address() const;
  [[nodiscard]] std::string version() const { return std::string(report.part("version")); }
  [[nodiscard]] std::optional<double> figure(std::string_view name) const;
  // Returns "ok", "refused", "silent", "outage" or "degraded".
  [[nodiscard]] std::string_view state() const;
  [[nodiscard]] std::vector<Problem> problems() const;
  void add_to(Json& json) const;
};

// Returns the proxies that any of these nodes lists, each with its newest report, ordered by address.
[[nodiscard]] std::vector<Proxy> proxies_of(std::span<const Info* const> nodes);
[[nodiscard]] std::vector<Proxy> proxies_of(const Info& node);
// Many proxies often have one problem, so only a few of the most severe are returned, and a count of the others.
[[nodiscard]] std::vector<Problem> diagnose_proxies(const std::vector<Proxy>& proxies);

}  // namespace redraft::http
