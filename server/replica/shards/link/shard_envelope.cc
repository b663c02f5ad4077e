#include "server/replica/shards/link/shard_envelope.h"

#include "server/replica/state/map_records.h"

namespace redraft::replica {

std::string ShardEnvelope::encode() const {
  store::Encoder out;
  out.number(static_cast<std::uint64_t>(kind)).number(cluster).number(from).number(to).number(term).number(level);
  return out.number(channel).number(call).bytes(payload).take();
}

// Bytes after the payload are ignored, so that later releases can add fields.
std::optional<ShardEnvelope> ShardEnvelope::decode(std::string_view bytes) {
  store::Decoder in(bytes);
  const ShardEnvelope envelope{.kind = in.enumerator(Kind::kExpelled),
                               .cluster = in.number(),
                               .from = in.number32(kShardIdMax),
                               .to = in.number32(kShardIdMax),
                               .term = in.number(),
                               .level = in.number32(),
                               .channel = static_cast<std::uint8_t>(in.number(0xff)),
                               .call = in.number(),
                               .payload = in.bytes()};
  return in.ok() ? std::optional(envelope) : std::nullopt;
}

}  // namespace redraft::replica
