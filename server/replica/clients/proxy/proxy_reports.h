#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_services.h"

namespace redraft::replica {

// Remembers what the standalone proxies that are connected to this node have last said of themselves, and which ones
// the node has refused lately. INFO proxies shows both.
class ProxyReports {
 public:
  explicit ProxyReports(const Time& now) : now_(now) {}

  // `id` is random, and the same at all nodes for the life of the proxy's process.
  void connected(const Session& session, std::string_view id, std::string_view secret_id);
  // Only some of a proxy's questions have a report.
  void update(const Session& session, std::optional<std::string_view> report);
  void closed(const Session& session) { proxies_.erase(session.id()); }
  // `reason` must be a constant.
  void refused(const Session& session, std::string_view reason);

  [[nodiscard]] bool has_heard_any_since(std::uint64_t since_us) const;
  // Returns the longest delay that a proxy has complained of since then, or 0.
  [[nodiscard]] std::uint64_t worst_complaint_us(std::uint64_t since_us) const;
  // Returns "name=value,..." for each proxy.
  [[nodiscard]] std::vector<std::string> lines() const;

 private:
  struct Proxy {
    std::string origin;  // the fields that this node knows itself
    std::string secret_id;
    std::string report = {};
    std::uint64_t heard_us = 0;
    std::uint64_t complaint_us = 0;
  };
  struct Refused {
    std::string_view reason;
    std::uint64_t time_us = 0;
  };

  const Time& now_;
  std::map<SessionId, Proxy> proxies_;
  std::map<std::string, Refused> refused_;  // by host
};

}  // namespace redraft::replica
