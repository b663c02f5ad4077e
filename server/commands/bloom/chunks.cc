// BF.SCANDUMP and BF.LOADCHUNK. The first chunk is a header, and has the iterator 1. The iterator of every other chunk
// is 1 plus the offset of its end in the bytes of all layers. docs/internals/rdb-payloads.md describes the header.

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/little_endian.h"
#include "server/commands/arguments.h"
#include "server/commands/bloom/access.h"
#include "server/commands/rdb/reader.h"
#include "server/commands/table/bloom.h"

namespace redraft::commands {
namespace {

constexpr std::uint64_t kBloomChunkBytesMax = std::uint64_t{16} << 20;
constexpr std::string_view kBadBloomChunk = "ERR received bad data";
constexpr std::string_view kBadBloomOffset = "ERR invalid offset - no link found";

std::string encode_chunk_header(const store::BloomShape& shape) {
  std::string to;
  append_little(to, shape.total(&store::BloomLayer::items));
  append_little(to, static_cast<std::uint32_t>(shape.layers.size()));
  append_little(to, static_cast<std::uint32_t>(shape.options));
  append_little(to, static_cast<std::uint32_t>(shape.expansion));
  for (const store::BloomLayer& layer : shape.layers) {
    append_little(to, layer.bytes);
    append_little(to, layer.bits);
    append_little(to, layer.items);
    append_little(to, std::bit_cast<std::uint64_t>(layer.error_rate));
    append_little(to, std::bit_cast<std::uint64_t>(layer.bits_per_item));
    append_little(to, static_cast<std::uint32_t>(layer.hashes));
    append_little(to, layer.capacity);
    append_little(to, static_cast<std::uint8_t>(layer.bits_log2));
  }
  return to;
}

std::optional<store::BloomShape> decode_chunk_header(std::string_view bytes) {
  rdb::Reader from(bytes);
  const auto items = from.little<std::uint64_t>();
  const auto layer_count = from.little<std::uint32_t>();
  if (layer_count > store::BloomShape::kLayersMax) return std::nullopt;
  store::BloomShape shape{.options = from.little<std::uint32_t>(), .expansion = from.little<std::uint32_t>()};
  shape.layers.resize(layer_count);
  for (store::BloomLayer& layer : shape.layers) {
    layer.bytes = from.little<std::uint64_t>();
    layer.bits = from.little<std::uint64_t>();
    layer.items = from.little<std::uint64_t>();
    layer.error_rate = from.binary_double();
    layer.bits_per_item = from.binary_double();
    layer.hashes = from.little<std::uint32_t>();
    layer.capacity = from.little<std::uint64_t>();
    layer.bits_log2 = from.byte();
  }
  if (!from.ok() || !from.at_end() || !shape.is_valid() || items != shape.total(&store::BloomLayer::items)) {
    return std::nullopt;
  }
  return shape;
}

struct ChunkPosition {
  std::size_t layer = 0;
  std::uint64_t offset = 0;
  std::uint64_t bytes_left = 0;  // in the layer
};

// Returns nothing if `offset` is not inside the filter.
std::optional<ChunkPosition> locate_chunk(const store::BloomShape& shape, std::uint64_t offset) {
  for (std::size_t layer = 0; layer < shape.layers.size(); ++layer) {
    const std::uint64_t bytes = shape.layers[layer].bytes;
    if (offset < bytes) return ChunkPosition{layer, offset, bytes - offset};
    offset -= bytes;
  }
  return std::nullopt;
}

}  // namespace

void bf_scandump(Context& context) {
  const store::Bloom* filter = nullptr;
  if (!find_bloom_for_read(context, filter)) return;
  if (filter == nullptr) return context.reply.error(kBloomNotFound);
  const std::optional<std::int64_t> iterator = integer_argument(context, 2, "Second argument must be numeric");
  if (!iterator) return;
  std::string chunk;
  std::int64_t next = 0;
  if (*iterator == 0) {
    chunk = encode_chunk_header(filter->shape());
    next = 1;
  } else if (const auto at = locate_chunk(filter->shape(), static_cast<std::uint64_t>(*iterator) - 1)) {
    filter->read(at->layer, at->offset, std::min(at->bytes_left, kBloomChunkBytesMax), chunk);
    next = *iterator + static_cast<std::int64_t>(chunk.size());
  }
  context.reply.array(2);
  context.reply.integer(next);
  context.reply.bulk(chunk);
}

void bf_loadchunk(Context& context) {
  const std::optional<std::int64_t> iterator = integer_argument(context, 2, "ERR Second argument must be numeric");
  store::Bloom* filter = nullptr;
  if (!iterator || !find_bloom_for_write(context, filter)) return;
  const std::string_view chunk = context.argument(3);
  if (filter == nullptr) {
    if (*iterator != 1) return context.reply.error(kBloomNotFound);
    const std::optional<store::BloomShape> shape = decode_chunk_header(chunk);
    if (!shape) return context.reply.error(kBadBloomChunk);
    if (create_bloom(context, shape) == nullptr) return;
  } else {
    if (*iterator <= static_cast<std::int64_t>(chunk.size())) {
      const bool is_offset =
          context.has(Feature::kBloomOffsetError) && *iterator > 0 && std::cmp_equal(*iterator, chunk.size());
      return context.reply.error(is_offset ? kBadBloomOffset : kBadBloomChunk);
    }
    const auto at = locate_chunk(filter->shape(), static_cast<std::uint64_t>(*iterator) - chunk.size() - 1);
    if (!at) return context.reply.error(kBadBloomOffset);
    if (chunk.size() > at->bytes_left) return context.reply.error("ERR invalid chunk - Too big for current filter");
    filter->write(at->layer, at->offset, chunk);
  }
  bloom_changed(context, "bf.loadchunk");
  context.reply.ok();
}

}  // namespace redraft::commands
