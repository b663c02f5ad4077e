#include "server/admin/secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace redraft::admin {
namespace {

// A node or proxy, with the ids of the values that it has for one secret.
struct Holder {
  std::string name;
  std::string_view main;
  std::string_view also;
  bool is_node = false;
  double age_ms = 0;  // since the node has got `main`

  [[nodiscard]] bool has_two() const { return also != "none" && !also.empty(); }
  [[nodiscard]] bool accepts(const Holder& other) const {
    return main == other.main || main == other.also || (has_two() && (also == other.main || also == other.also));
  }
};

std::vector<Holder> nodes_holding(const std::vector<Shard>& shards, std::string_view info_field) {
  std::vector<Holder> holders;
  for (const Shard& shard : shards) {
    for (const Node& node : shard.nodes()) {
      const http::Info::Field* const field = node.info.find(info_field);
      if (field == nullptr) continue;
      holders.push_back({fmt::format("{} ({})", node.name(), node.member.address), field->part("id"),
                         field->part("also"), true, field->part_number("age_ms")});
    }
  }
  return holders;
}

void diagnose_secret(std::string_view directive, const std::vector<Holder>& holders,
                     std::vector<http::Problem>& problems) {
  using enum http::Problem::Severity;
  if (holders.empty()) return;
  // The new value is that of the node that has changed last, preferably among those that still accept another one.
  const Holder& newest = *std::ranges::min_element(
      holders, {}, [](const Holder& one) { return std::tuple(!one.is_node, !one.has_two(), one.age_ms); });
  std::vector<std::string_view> old;
  std::vector<std::string_view> locked_out;
  for (const Holder& one : holders) {
    const auto refuses = [&one](const Holder& node) { return node.is_node && !node.accepts(one); };
    // Of two nodes that refuse each other, only the one with the old value is named.
    if (std::ranges::any_of(holders, refuses) && (!one.is_node || one.main != newest.main)) {
      locked_out.push_back(one.name);
    } else if (one.main != newest.main) {
      old.push_back(one.name);
    }
  }
  if (!locked_out.empty()) {
    problems.push_back(
        {kWarning,
         fmt::format("The {} of {} is not accepted by all nodes, so new connections fail.", directive,
                     fmt::join(locked_out, ", ")),
         fmt::format("Give them the value of {}, or accept both with {}-also.", newest.name, directive)});
  }
  if (!old.empty()) {
    problems.push_back({kNote, fmt::format("The old {} is still used by {}.", directive, fmt::join(old, ", ")),
                        fmt::format("Give them the value of {} before you remove {}-also.", newest.name, directive)});
  }
  if (old.empty() && locked_out.empty() && newest.has_two()) {
    problems.push_back(
        {kNote, fmt::format("All nodes and proxies that answer use one {}, but a second one is accepted.", directive),
         fmt::format("If the value in use is the new one, remove {}-also.", directive)});
  }
}

}  // namespace

std::vector<http::Problem> diagnose_secrets(const std::vector<Shard>& shards, const std::vector<http::Proxy>& proxies) {
  std::vector<http::Problem> problems;
  diagnose_secret("cluster-secret", nodes_holding(shards, "secret_cluster"), problems);
  std::vector<Holder> holders = nodes_holding(shards, "secret_proxy");
  for (const http::Proxy& proxy : proxies) {
    const std::string_view id = proxy.report.part("secret");
    if (!id.empty()) holders.push_back({"the proxy at " + proxy.address(), id, proxy.report.part("secret_also")});
  }
  diagnose_secret("proxy-secret", holders, problems);
  return problems;
}

}  // namespace redraft::admin
