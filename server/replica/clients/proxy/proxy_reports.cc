#include "server/replica/clients/proxy/proxy_reports.h"

#include <fmt/core.h>

#include <algorithm>

#include "resp/number.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kReportMax = 4096;
constexpr std::size_t kProxyIdMax = 32;
// Anybody can be refused, so few are kept. A proxy tries again every second.
constexpr std::size_t kRefusedMax = 16;
constexpr std::uint64_t kRefusedKept_us = 5'000'000;

std::string host_of_proxy(const Session& session) {
  return session.address().peer.substr(0, session.address().peer.rfind(':'));
}

// A proxy must not be able to add lines to INFO.
std::string printable_prefix(std::string_view text, std::size_t size_max) {
  std::string result(text.substr(0, size_max));
  std::ranges::replace_if(result, [](char c) { return c < ' ' || c > '~'; }, '?');
  return result;
}

}  // namespace

void ProxyReports::connected(const Session& session, std::string_view id, std::string_view secret_id) {
  const std::string name = printable_prefix(id.substr(0, id.find(',')), kProxyIdMax);
  proxies_[session.id()] = {fmt::format("id={},host={}", name, host_of_proxy(session)), std::string(secret_id)};
}

void ProxyReports::update(const Session& session, std::optional<std::string_view> report) {
  const auto found = proxies_.find(session.id());
  if (found == proxies_.end()) return;
  Proxy& proxy = found->second;
  proxy.heard_us = now_.monotonic_us;
  if (report) proxy.report = printable_prefix(*report, kReportMax);
  const std::size_t at = proxy.report.rfind(protocol::AskView::kComplaint);
  const std::string figure =
      at == std::string::npos ? "" : proxy.report.substr(at + protocol::AskView::kComplaint.size());
  proxy.complaint_us = resp::parse_uint64(figure).value_or(0);
}

void ProxyReports::refused(const Session& session, std::string_view reason) {
  std::erase_if(refused_, [this](const auto& one) { return now_.monotonic_us > one.second.time_us + kRefusedKept_us; });
  const std::string host = host_of_proxy(session);
  if (refused_.size() < kRefusedMax || refused_.contains(host)) refused_[host] = {reason, now_.monotonic_us};
}

bool ProxyReports::has_heard_any_since(std::uint64_t since_us) const {
  return std::ranges::any_of(proxies_, [since_us](const auto& proxy) { return proxy.second.heard_us > since_us; });
}

std::uint64_t ProxyReports::worst_complaint_us(std::uint64_t since_us) const {
  std::uint64_t worst_us = 0;
  for (const auto& [session, proxy] : proxies_) {
    if (proxy.heard_us > since_us) worst_us = std::max(worst_us, proxy.complaint_us);
  }
  return worst_us;
}

std::vector<std::string> ProxyReports::lines() const {
  std::vector<std::string> lines;
  for (const auto& [session, proxy] : proxies_) {
    if (proxy.report.empty()) continue;
    const std::uint64_t silent_s = (now_.monotonic_us - proxy.heard_us) / 1'000'000;
    lines.push_back(
        fmt::format("{},silent_seconds={},proven_secret={},{}", proxy.origin, silent_s, proxy.secret_id, proxy.report));
  }
  for (const auto& [host, refused] : refused_) {
    if (now_.monotonic_us > refused.time_us + kRefusedKept_us) continue;
    lines.push_back(fmt::format("host={},refused={}", host, refused.reason));
  }
  return lines;
}

}  // namespace redraft::replica
