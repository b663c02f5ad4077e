#include "server/replica/peers/founding.h"

#include <algorithm>
#include <span>
#include <string>

#include "base/little_endian.h"
#include "base/random.h"

namespace redraft::replica {
namespace {

// The id has 12 random bytes, then the time, then a digest of these 16 bytes and the port.
constexpr std::size_t kBootstrapTimeAt = 12;
constexpr std::size_t kBootstrapDigestAt = 16;

std::uint32_t bootstrap_digest(const char* id, std::uint16_t peer_port) {
  const std::uint64_t digest = mix(mix(load_little<std::uint64_t>(id)) + load_little<std::uint64_t>(id + 8));
  return static_cast<std::uint32_t>(mix(digest + peer_port));
}

}  // namespace

ClusterId new_group_id(Host& host, std::uint64_t wall_ms, std::uint16_t peer_port) {
  ClusterId group;
  std::string bytes(group.size(), '\0');
  host.random_bytes(std::span(bytes.data(), bytes.size()));
  bytes[0] |= 1;  // the all-zero id means "no cluster"
  bytes.resize(kBootstrapTimeAt);
  append_little(bytes, static_cast<std::uint32_t>(wall_ms / 1000));
  append_little(bytes, bootstrap_digest(bytes.data(), peer_port));
  std::ranges::copy(bytes, reinterpret_cast<char*>(group.data()));
  return group;
}

std::optional<std::uint64_t> bootstrap_time_s(const ClusterId& group, std::uint16_t peer_port) {
  const auto* const bytes = reinterpret_cast<const char*>(group.data());
  if (load_little<std::uint32_t>(bytes + kBootstrapDigestAt) != bootstrap_digest(bytes, peer_port)) return std::nullopt;
  return load_little<std::uint32_t>(bytes + kBootstrapTimeAt);
}

}  // namespace redraft::replica
