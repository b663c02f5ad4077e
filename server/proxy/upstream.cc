#include "server/proxy/upstream.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kWarnEvery_ms = 1000;

}  // namespace

// The reasons on which the operator must act are warnings, but thousands of clients can be closed at once.
void Upstream::report_close(std::string_view peer, CloseReason reason, std::string_view detail) {
  statistics.count(reason);
  const std::uint64_t now_ms = host.now_ms();
  const bool lacks_memory = reason == CloseReason::kOutOfMemory || reason == CloseReason::kStalled;
  if (lacks_memory) memory_closed_ms = now_ms;
  const bool is_fault = lacks_memory || reason == CloseReason::kMaxClients || reason == CloseReason::kInternalError;
  const bool warns = is_fault && (close_warned_ms == 0 || now_ms >= close_warned_ms + kWarnEvery_ms);
  if (warns) close_warned_ms = now_ms;
  std::string line = is_standalone() ? "Closing client addr=" : "Closing the proxy port's client addr=";
  line.append(peer).append(" (").append(text_of(reason).label).append("): ").append(text_of(reason).explanation);
  if (!detail.empty()) line.append(": ").append(detail);
  host.log(warns ? LogLevel::kWarning : LogLevel::kVerbose, line);
}

}  // namespace redraft::proxy
