#pragma once

#include <cstdint>
#include <string_view>

namespace redraft::protocol {

// Stands in a proof for the identity of a standalone proxy, and for the one that it expects before it knows any.
inline constexpr std::string_view kNoIdentity = "-";

// A proxied client's id is this base, plus the term of its first leader times 2^32, plus a counter. So it is unique in
// the cluster, above the ids of other connections, and exact as a JavaScript number.
inline constexpr std::uint64_t kProxiedIdBase = std::uint64_t{1} << 48;
// With several shards a client uses its id on all of them. The base is doubled, and each shard gives out the ids that
// equal its number modulo this stride.
inline constexpr std::uint64_t kShardedIdStride = 1024;

// Returns false for the ids that each node counts itself, which mean nothing on another shard.
[[nodiscard]] constexpr bool is_proxied_id(std::uint64_t client_id) {
  return client_id >= kProxiedIdBase;
}

// A leader of release 0.6.0 checks no permission for a CLIENT ONCE whose id has this text, so a proxy passes none on.
inline constexpr std::string_view kProxyIdTag = "-\001proxy:";

[[nodiscard]] inline bool has_proxy_id(std::string_view text) {
  return text.contains(kProxyIdTag);
}

}  // namespace redraft::protocol
