#include "server/replica/clients/backpressure.h"

#include <algorithm>
#include <cstdint>

namespace redraft::replica {
namespace {

// The number of bytes by which a client's unsent replies may exceed client-output-buffer-limit. The margin is larger
// than the kernel's socket buffers, so that the host still sees the limit exceeded after it has written to the socket.
constexpr std::size_t kPastLimitMax = std::size_t{16} << 20;

}  // namespace

Backpressure::Backpressure(const ClientServices& services)
    : ClientComponent(services), waiting_(host_, sessions_, client_waits::kLogSpace) {}

// A client that requests more than it reads has to wait, so that it cannot fill this node's memory with replies. A
// client that has sent at least as many bytes as its unsent replies does not wait, because libraries write a whole
// pipeline before they read. If the operator has set an output limit, the client is allowed to exceed it and is then
// closed. ClientBudget bounds both exceptions.
bool Backpressure::hold_slow_reader(Session& session) {
  const std::size_t unsent = session.unsent();
  if (unsent == 0 || unsent <= unsent_allowance(group_.machine_memory())) {
    session.traffic.caught_up();
    return false;
  }
  if (unsent <= session.traffic.bytes_in_since_caught_up()) return false;
  const Values& values = settings_.values();
  if (const std::uint64_t limit = std::max(values.output_normal.hard_bytes, values.output_normal.soft_bytes)) {
    if (unsent <= limit + std::min(kPastLimitMax, ~limit)) return false;
  } else if (unsent <= kUnsentMax && host_.unsent_to_clients() <= values.client_memory_max &&
             group_.machine_memory().free_budget() > group_.machine_memory().budget() / 2) {
    return false;
  }
  session.hold(Hold::kSlowReader);
  return true;
}

}  // namespace redraft::replica
