#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/bloom_layer.h"
#include "server/store/object.h"

namespace redraft::store {

// Everything about a Bloom filter except its bits.
struct BloomShape {
  // The option bits of Redis. Only filters with 64-bit hashes are supported.
  static constexpr std::uint64_t kExactSize = 1;
  static constexpr std::uint64_t kWideHashes = 4;
  static constexpr std::uint64_t kNonScaling = 8;
  static constexpr std::uint64_t kLayersMax = 1024;

  // Returns the shape of a new filter, or nothing if it would be too large. With `expansion` 0 the filter cannot grow.
  [[nodiscard]] static std::optional<BloomShape> sized_for(std::uint64_t capacity, double error_rate,
                                                           std::uint64_t expansion);

  // Returns whether a filter may have this shape. All layers together are limited to BloomLayer::kBytesMax.
  [[nodiscard]] bool is_valid() const;
  [[nodiscard]] bool scales() const { return (options & kNonScaling) == 0 && expansion != 0; }
  // Returns the layer that a scaling filter adds next, or nothing if that would exceed a limit.
  [[nodiscard]] std::optional<BloomLayer> next_layer() const;
  // Returns the sum of one field over all layers.
  [[nodiscard]] std::uint64_t total(std::uint64_t BloomLayer::* field) const;

  std::uint64_t options = kExactSize | kWideHashes;
  std::uint64_t expansion = 0;
  std::vector<BloomLayer> layers = {};  // oldest first
};

[[nodiscard]] std::string encode_bloom_shape(const BloomShape& shape);
// Returns nothing unless the bytes are a valid shape.
[[nodiscard]] std::optional<BloomShape> decode_bloom_shape(std::string_view bytes);

// A scalable Bloom filter. The bits of each layer are in pages of 4 KiB, which a snapshot copies on write. A page is
// allocated when its first bit is set, so creating a large filter is fast, but `memory` counts all pages from the
// start.
class Bloom final : public Object {
 public:
  static constexpr std::size_t kPageBytes = 4096;

  explicit Bloom(Shared& shared) : Object(shared) { shared_.memory += static_cast<std::int64_t>(memory()); }
  ~Bloom() override;

  // Makes a newly constructed object an empty filter. Requires a valid shape.
  void initialize(const BloomShape& shape);
  [[nodiscard]] const BloomShape& shape() const { return shape_; }

  [[nodiscard]] bool contains(const BloomHash& hash) const;
  [[nodiscard]] bool is_full() const { return shape_.layers.back().items >= shape_.layers.back().capacity; }
  // Appends an empty layer. Requires that the shape stays valid.
  void add_layer(const BloomLayer& layer);
  // Takes over a valid shape, and keeps the bits. Returns false unless it begins with layers of the present sizes.
  [[nodiscard]] bool grow_to(const BloomShape& shape);
  // Sets an item's bits in the newest layer, and counts the item. Requires that the filter is not full.
  void add(const BloomHash& hash);

  // Appends bytes of a layer to `to`, or overwrites them. The range must lie inside the layer.
  void read(std::size_t layer, std::uint64_t offset, std::uint64_t count, std::string& to) const;
  void write(std::size_t layer, std::uint64_t offset, std::string_view bytes);

  [[nodiscard]] Type type() const override { return Type::kBloom; }
  [[nodiscard]] std::string_view encoding() const override { return "raw"; }
  // Returns the number of bytes in all layers.
  [[nodiscard]] std::size_t size() const override { return bytes_; }
  [[nodiscard]] std::size_t memory() const override;
  [[nodiscard]] std::size_t layer_count() const override { return shape_.layers.size(); }
  [[nodiscard]] bool small() const override { return bytes_ <= kPageBytes; }
  void encode(std::string& to) const override;
  [[nodiscard]] Status decode(std::string_view from) override;
  void begin_walk(std::string& to) override;
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max) override;
  [[nodiscard]] Status restore_header(std::string_view from) override;
  [[nodiscard]] Status restore_part(std::string_view from) override;
  [[nodiscard]] Status restore_end() override;
  [[nodiscard]] std::uint64_t digest(Breather& breather) const override;
  [[nodiscard]] std::uint64_t units() const override { return pages_.size(); }
  [[nodiscard]] std::uint64_t digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const override;
  [[nodiscard]] std::unique_ptr<Object> copy(Breather& breather) const override;
  [[nodiscard]] bool free_some(std::size_t& elements) override;
  void fill_as_stand_in() override { initialize(BloomShape::sized_for(1, 0.1, 0).value()); }
  void remember_header() const override;

 private:
  struct Page {
    [[nodiscard]] std::string_view view() const;
    [[nodiscard]] bool is_zero() const;

    std::unique_ptr<char[]> bytes;  // null while no bit has been set
    std::uint32_t size = 0;         // kPageBytes, except in the last page of a layer
    Epoch epoch = 0;                // 0 while a snapshot is restored and the page has not arrived
  };

  void remember_bytes(std::size_t layer, std::uint64_t offset, std::uint64_t count) const;
  [[nodiscard]] char* change_page(std::size_t number);
  void write_part(std::size_t number) const;

  BloomShape shape_;
  std::vector<std::size_t> first_pages_;  // for each layer, its first index in `pages_`
  std::vector<Page> pages_;
  std::size_t bytes_ = 0;
  std::size_t walk_next_ = 0;
};

}  // namespace redraft::store
