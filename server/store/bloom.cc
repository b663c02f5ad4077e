#include "server/store/bloom.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>
#include <limits>

#include "base/check.h"
#include "server/store/codec.h"

namespace redraft::store {
namespace {

// Each layer has half the error rate of the one before, so that the sum stays below the rate that the user asked for.
constexpr double kBloomTightening = 0.5;
constexpr std::array<char, Bloom::kPageBytes> kZeroBloomPage{};

}  // namespace

std::string encode_bloom_shape(const BloomShape& shape) {
  Encoder to;
  to.number(shape.options).number(shape.expansion).number(shape.layers.size());
  for (const BloomLayer& layer : shape.layers) {
    to.number(layer.capacity).number(std::bit_cast<std::uint64_t>(layer.error_rate));
    to.number(layer.hashes).number(std::bit_cast<std::uint64_t>(layer.bits_per_item));
    to.number(layer.bits).number(layer.bits_log2).number(layer.bytes).number(layer.items);
  }
  return to.take();
}

std::optional<BloomShape> decode_bloom_shape(std::string_view bytes) {
  Decoder from(bytes);
  BloomShape shape{.options = from.number(), .expansion = from.number()};
  shape.layers.resize(from.number(BloomShape::kLayersMax));
  for (BloomLayer& layer : shape.layers) {
    layer = {.capacity = from.number(),
             .error_rate = std::bit_cast<double>(from.number()),
             .hashes = from.number(),
             .bits_per_item = std::bit_cast<double>(from.number()),
             .bits = from.number(),
             .bits_log2 = from.number(),
             .bytes = from.number(),
             .items = from.number()};
  }
  if (!from.done() || !shape.is_valid()) return std::nullopt;
  return shape;
}

std::optional<BloomShape> BloomShape::sized_for(std::uint64_t capacity, double error_rate, std::uint64_t expansion) {
  const auto layer = BloomLayer::sized_for(capacity, expansion == 0 ? error_rate : error_rate * kBloomTightening);
  if (!layer) return std::nullopt;
  return BloomShape{kExactSize | kWideHashes | (expansion == 0 ? kNonScaling : 0), expansion, {*layer}};
}

bool BloomShape::is_valid() const {
  return (options & ~(kExactSize | kNonScaling)) == kWideHashes &&
         expansion <= std::numeric_limits<std::uint32_t>::max() && !layers.empty() && layers.size() <= kLayersMax &&
         std::ranges::all_of(layers, &BloomLayer::is_valid) && total(&BloomLayer::bytes) <= BloomLayer::kBytesMax;
}

std::optional<BloomLayer> BloomShape::next_layer() const {
  const BloomLayer& last = layers.back();
  if (!scales() || layers.size() == kLayersMax || last.capacity > BloomLayer::kCapacityMax / expansion) {
    return std::nullopt;
  }
  const auto next = BloomLayer::sized_for(last.capacity * expansion, last.error_rate * kBloomTightening);
  if (!next || total(&BloomLayer::bytes) + next->bytes > BloomLayer::kBytesMax) return std::nullopt;
  return next;
}

std::uint64_t BloomShape::total(std::uint64_t BloomLayer::* field) const {
  std::uint64_t sum = 0;
  for (const BloomLayer& layer : layers) sum += layer.*field;
  return sum;
}

std::string_view Bloom::Page::view() const {
  return {bytes == nullptr ? kZeroBloomPage.data() : bytes.get(), size};
}

bool Bloom::Page::is_zero() const {
  return bytes == nullptr || view() == std::string_view(kZeroBloomPage.data(), size);
}

Bloom::~Bloom() {
  shared_.memory -= static_cast<std::int64_t>(memory());
}

std::size_t Bloom::memory() const {
  return sizeof(Bloom) + shape_.layers.size() * (sizeof(BloomLayer) + sizeof(std::size_t)) +
         pages_.size() * sizeof(Page) + bytes_;
}

void Bloom::initialize(const BloomShape& shape) {
  ensure(pages_.empty() && shape.is_valid(), "a Bloom filter is initialized once, with a valid shape");
  shape_.options = shape.options;
  shape_.expansion = shape.expansion;
  for (const BloomLayer& layer : shape.layers) add_layer(layer);
}

void Bloom::add_layer(const BloomLayer& layer) {
  const std::size_t before = memory();
  shape_.layers.push_back(layer);
  first_pages_.push_back(pages_.size());
  Steps steps(shared_.breather);
  for (std::uint64_t offset = 0; offset < layer.bytes; offset += kPageBytes) {
    const auto page_bytes = static_cast<std::uint32_t>(std::min<std::uint64_t>(kPageBytes, layer.bytes - offset));
    pages_.push_back({nullptr, page_bytes, shared_.epoch});
    steps.step();
  }
  bytes_ += layer.bytes;
  shared_.memory += static_cast<std::int64_t>(memory() - before);
}

bool Bloom::grow_to(const BloomShape& shape) {
  if (shape.layers.size() < shape_.layers.size()) return false;
  for (std::size_t i = 0; i < shape_.layers.size(); ++i) {
    if (shape.layers[i].bytes != shape_.layers[i].bytes) return false;
  }
  for (std::size_t i = shape_.layers.size(); i < shape.layers.size(); ++i) add_layer(shape.layers[i]);
  shape_ = shape;
  return true;
}

bool Bloom::contains(const BloomHash& hash) const {
  for (std::size_t i = shape_.layers.size(); i-- > 0;) {
    const BloomLayer& layer = shape_.layers[i];
    std::uint64_t found = 0;
    for (; found < layer.hashes; ++found) {
      const std::uint64_t bit = layer.position(hash, found);
      const char* const page = pages_[first_pages_[i] + bit / 8 / kPageBytes].bytes.get();
      if (page == nullptr || (page[bit / 8 % kPageBytes] & 1 << bit % 8) == 0) break;
    }
    if (found == layer.hashes) return true;
  }
  return false;
}

void Bloom::remember_header() const {
  remember<Bloom>(0, [before = shape_, page_count = pages_.size(), bytes = bytes_](Bloom& filter) {
    filter.shared_.memory -= static_cast<std::int64_t>(filter.memory());
    filter.shape_ = before;
    filter.first_pages_.resize(before.layers.size());
    filter.pages_.resize(page_count);
    filter.bytes_ = bytes;
    filter.shared_.memory += static_cast<std::int64_t>(filter.memory());
  });
}

void Bloom::remember_bytes(std::size_t layer, std::uint64_t offset, std::uint64_t count) const {
  std::string present;
  read(layer, offset, count, present);
  remember<Bloom>(count,
                  [layer, offset, before = std::move(present)](Bloom& filter) { filter.write(layer, offset, before); });
}

void Bloom::add(const BloomHash& hash) {
  BloomLayer& layer = shape_.layers.back();
  for (std::uint64_t i = 0; i < layer.hashes; ++i) {
    const std::uint64_t bit = layer.position(hash, i);
    if (journaled) remember_bytes(shape_.layers.size() - 1, bit / 8, 1);
    char& byte = change_page(first_pages_.back() + bit / 8 / kPageBytes)[bit / 8 % kPageBytes];
    byte = static_cast<char>(byte | 1 << bit % 8);
    report(&ValueObserver::bloom_written, shape_.layers.size() - 1, bit / 8, std::size_t{1});
  }
  ++layer.items;
}

char* Bloom::change_page(std::size_t number) {
  Page& page = pages_[number];
  if (must_copy(page.epoch)) write_part(number);
  page.epoch = shared_.epoch;
  if (page.bytes == nullptr) page.bytes = std::make_unique<char[]>(page.size);
  return page.bytes.get();
}

void Bloom::read(std::size_t layer, std::uint64_t offset, std::uint64_t count, std::string& to) const {
  ensure(offset + count <= shape_.layers[layer].bytes, "a read lies inside a Bloom filter's layer");
  Steps steps(shared_.breather);
  for (const std::uint64_t end = offset + count; offset < end;) {
    const Page& page = pages_[first_pages_[layer] + offset / kPageBytes];
    const std::string_view piece = page.view().substr(offset % kPageBytes, end - offset);
    to += piece;
    offset += piece.size();
    steps.step(piece.size());
  }
}

void Bloom::write(std::size_t layer, std::uint64_t offset, std::string_view bytes) {
  ensure(offset + bytes.size() <= shape_.layers[layer].bytes, "a write lies inside a Bloom filter's layer");
  if (journaled) remember_bytes(layer, offset, bytes.size());
  report(&ValueObserver::bloom_written, layer, offset, bytes.size());
  Steps steps(shared_.breather);
  while (!bytes.empty()) {
    const std::size_t number = first_pages_[layer] + offset / kPageBytes;
    const std::string_view piece = bytes.substr(0, kPageBytes - offset % kPageBytes);
    if (piece != pages_[number].view().substr(offset % kPageBytes, piece.size())) {
      piece.copy(change_page(number) + offset % kPageBytes, piece.size());
    }
    bytes.remove_prefix(piece.size());
    offset += piece.size();
    steps.step(piece.size());
  }
}

void Bloom::encode(std::string& to) const {
  put_bytes(to, encode_bloom_shape(shape_));
  for (const Page& page : pages_) to += page.view();
}

Status Bloom::decode(std::string_view from) {
  std::string_view header;
  const std::optional<BloomShape> shape = take_bytes(from, header) ? decode_bloom_shape(header) : std::nullopt;
  if (!shape || shape->total(&BloomLayer::bytes) != from.size()) return malformed("Bloom filter");
  initialize(*shape);
  for (std::size_t i = 0; i < shape->layers.size(); ++i) {
    write(i, 0, from.substr(0, shape->layers[i].bytes));
    from.remove_prefix(shape->layers[i].bytes);
  }
  return Done{};
}

void Bloom::begin_walk(std::string& to) {
  to += encode_bloom_shape(shape_);
  walk_next_ = 0;
}

void Bloom::write_part(std::size_t number) const {
  RecordBody body;
  put_number(body, number);
  if (!pages_[number].is_zero()) body.append(pages_[number].view());
  put_part(shared_, id(), body);
}

bool Bloom::walk(std::string& to, std::size_t bytes_max) {
  constexpr std::size_t kPagesPerCall = 4096;  // a page of zeros takes time but adds few bytes
  const std::size_t begin = to.size();
  for (const std::size_t end = walk_next_ + kPagesPerCall; walk_next_ < pages_.size(); ++walk_next_) {
    if (walk_next_ == end) return false;
    if (pages_[walk_next_].epoch >= shared_.epoch) continue;
    if (to.size() - begin >= bytes_max) return false;
    write_part(walk_next_);
    pages_[walk_next_].epoch = shared_.epoch;
  }
  return true;
}

Status Bloom::restore_header(std::string_view from) {
  const std::optional<BloomShape> shape = decode_bloom_shape(from);
  if (!shape) return malformed("Bloom filter header");
  initialize(*shape);
  for (Page& page : pages_) page.epoch = 0;
  return Done{};
}

Status Bloom::restore_part(std::string_view from) {
  std::uint64_t number = 0;
  if (!take_number(from, number) || number >= pages_.size() || pages_[number].epoch != 0 ||
      (!from.empty() && from.size() != pages_[number].size)) {
    return malformed("Bloom filter page");
  }
  pages_[number].epoch = shared_.epoch;
  if (!from.empty()) from.copy(change_page(number), from.size());
  return Done{};
}

Status Bloom::restore_end() {
  if (std::ranges::count(pages_, Epoch{0}, &Page::epoch) != 0) return malformed("Bloom filter: pages are missing");
  return Done{};
}

std::uint64_t Bloom::digest(Breather& breather) const {
  return digest_part(0, pages_.size(), breather);
}

std::uint64_t Bloom::digest_part(std::uint64_t first, std::uint64_t count, Breather& breather) const {
  const std::string header = encode_bloom_shape(shape_);
  std::uint64_t digest = XXH3_64bits(header.data(), header.size());
  Steps steps(breather);
  for (std::uint64_t number = first; number < first + count; ++number) {
    // A page of zeros counts the same whether or not this node has allocated it.
    const Page& page = pages_[number];
    const std::string_view bytes = page.view().substr(0, page.is_zero() ? 1 : page.size);
    digest = XXH3_64bits_withSeed(bytes.data(), bytes.size(), digest);
    steps.step(bytes.size());
  }
  return digest;
}

std::unique_ptr<Object> Bloom::copy(Breather& breather) const {
  auto made = std::make_unique<Bloom>(shared_);
  made->initialize(shape_);
  Steps steps(breather);
  for (std::size_t number = 0; number < pages_.size(); ++number) {
    if (pages_[number].bytes != nullptr) pages_[number].view().copy(made->change_page(number), kPageBytes);
    steps.step(kPageBytes);
  }
  return made;
}

bool Bloom::free_some(std::size_t& elements) {
  const std::size_t before = memory();
  for (; elements > 0 && !pages_.empty(); --elements) {
    bytes_ -= pages_.back().size;
    pages_.pop_back();
  }
  shared_.memory -= static_cast<std::int64_t>(before - memory());
  return pages_.empty();
}

}  // namespace redraft::store
