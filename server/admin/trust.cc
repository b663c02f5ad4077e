#include "server/admin/trust.h"

#include <fmt/format.h>

#include <algorithm>

namespace redraft::admin {
namespace {

// A node or proxy, with the parts of its `tls_trust`. An empty part is unknown or unused.
struct TlsParty {
  std::string name;
  const http::Info::Field* trust;
  bool is_node;

  [[nodiscard]] bool distrusts(std::string_view ca) const {
    const std::string_view trusted = trust->part("trusted_cas");
    return !trusted.empty() && !trusted.contains(ca);
  }
  [[nodiscard]] bool refuses(const TlsParty& other) const {
    const bool dials = !trust->part("client_ca").empty();
    return (dials && other.is_node && distrusts(other.trust->part("server_ca"))) ||
           (is_node && trust->part("checks_clients") == "1" && distrusts(other.trust->part("client_ca")));
  }
};

}  // namespace

std::vector<http::Problem> diagnose_trust(const std::vector<Shard>& shards, const std::vector<http::Proxy>& proxies) {
  std::vector<TlsParty> parties;
  for (const Shard& shard : shards) {
    for (const Node& node : shard.nodes()) {
      const http::Info::Field* const trust = node.info.find("tls_trust");
      if (trust != nullptr) parties.push_back({fmt::format("{} ({})", node.name(), node.member.address), trust, true});
    }
  }
  for (const http::Proxy& proxy : proxies) parties.push_back({"the proxy at " + proxy.address(), &proxy.report, false});
  std::vector<http::Problem> problems;
  for (const TlsParty& one : parties) {
    const auto refused = std::ranges::find_if(parties, [&one](const TlsParty& other) { return one.refuses(other); });
    if (refused == parties.end()) continue;
    problems.push_back(
        {http::Problem::Severity::kWarning,
         fmt::format("The CA of {} is not trusted by {}, so new connections fail.", refused->name, one.name),
         "Keep both CAs in every tls-ca-cert-file until all nodes and proxies have their new certificates."});
  }
  return problems;
}

}  // namespace redraft::admin
