#include "server/commands/rdb/module_values.h"

#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "server/commands/rdb/cbor.h"
#include "server/commands/rdb/skip.h"
#include "server/json/builder.h"
#include "server/json/parse.h"
#include "server/store/bloom.h"
#include "server/store/json.h"
#include "server/store/store.h"

namespace redraft::rdb {
namespace {

constexpr const char* kBloomModule = "MBbloom--";
constexpr const char* kJsonModule = "ReJSON-RL";
constexpr std::uint64_t kBloomEncoding = 4;
enum JsonEncoding : std::uint8_t { kJsonTree = 0, kJsonTextWithTrailer = 2, kJsonText = 3, kJsonCbor = 4 };

std::unique_ptr<store::Object> load_bloom(store::Store& store, Reader& bytes) {
  PieceReader from(bytes);
  const std::uint64_t items = from.integer();
  const std::uint64_t layer_count = from.count();
  if (layer_count > store::BloomShape::kLayersMax) return nullptr;
  store::BloomShape shape{.options = from.integer(), .expansion = from.integer()};
  shape.layers.resize(layer_count);
  std::deque<std::string> scratch;
  std::vector<std::string_view> contents;
  contents.reserve(layer_count);
  for (store::BloomLayer& layer : shape.layers) {
    layer.capacity = from.integer();
    layer.error_rate = from.number();
    layer.hashes = from.integer();
    layer.bits_per_item = from.number();
    layer.bits = from.integer();
    layer.bits_log2 = from.integer();
    layer.bytes = contents.emplace_back(from.string(scratch.emplace_back())).size();
    layer.items = from.integer();
  }
  if (!from.finish() || !shape.is_valid() || items != shape.total(&store::BloomLayer::items)) return nullptr;
  std::unique_ptr<store::Bloom> filter = store.make_object<store::Bloom>();
  filter->initialize(shape);
  for (std::size_t i = 0; i < contents.size(); ++i) filter->write(i, 0, contents[i]);
  return filter;
}

// Reads one value of encoding 0. The builder's limit on the depth bounds the recursion.
void read_json_tree(PieceReader& from, json::Builder& to, store::Steps& steps) {
  enum : std::uint8_t { kNull = 1, kText = 2, kDouble = 4, kInteger = 8, kBoolean = 16, kObject = 32, kArray = 64 };
  constexpr std::uint64_t kMember = 128;
  if (!from.expect(!to.failed())) return;
  std::string scratch;
  steps.step();
  switch (from.integer()) {
    case kNull:
      return to.null();
    case kText:
      return to.string(from.string(scratch));
    case kDouble:
      return to.number(from.number());
    case kInteger:
      return to.integer(static_cast<std::int64_t>(from.integer()));
    case kBoolean:
      return to.boolean(from.string(scratch) == "1");
    case kObject:
      to.begin_object();
      for (std::uint64_t left = from.count(); left > 0 && from.expect(from.integer() == kMember); --left) {
        to.name(from.string(scratch));
        read_json_tree(from, to, steps);
      }
      return to.end_object();
    case kArray:
      to.begin_array();
      for (std::uint64_t left = from.count(); left > 0 && from.ok(); --left) read_json_tree(from, to, steps);
      return to.end_array();
    default:
      from.expect(false);
  }
}

std::unique_ptr<store::Object> load_json(store::Store& store, std::uint64_t encoding, Reader& bytes,
                                         store::Breather& breather) {
  PieceReader from(bytes);
  std::string scratch;
  json::Budget budget(json::Budget::kUnlimited, [&breather] { breather.breathe(); });
  if (encoding == kJsonText || encoding == kJsonTextWithTrailer) {
    const std::string_view text = from.string(scratch);
    if (!(encoding == kJsonText ? from.finish() : skip_module_pieces(bytes))) return nullptr;
    std::string converted;
    const Result<json::Parsed> parsed = json::parse(text, converted, &budget, bytes.memory_left());
    if (!parsed && parsed.error().code == ErrorCode::kNoSpace) bytes.spend(bytes.memory_left() + 1);
    return parsed ? store::Json::make(store, parsed->text) : nullptr;
  }
  // The text can be ten times as long as these encodings.
  json::Builder builder([&bytes](std::size_t grown) { return bytes.spend(grown); }, budget);
  store::Steps steps(breather);
  if (encoding == kJsonTree) {
    read_json_tree(from, builder, steps);
  } else {
    from.expect(read_cbor(from.string(scratch), builder, steps));
  }
  if (!from.finish()) return nullptr;
  const Result<std::string> text = builder.finish();
  return text ? store::Json::make(store, *text) : nullptr;
}

}  // namespace

std::string module_value_error(const ModuleId& id) {
  if (id.name == "bloomfltr") {
    return "Valkey's Bloom filters (bloomfltr) use another hash function: add the items to a new filter";
  }
  if (id.name != kBloomModule && id.name != kJsonModule) {
    return std::string("values of the module ").append(id.name).append(" are not supported");
  }
  if (id.name == kBloomModule ? id.version == kBloomEncoding : id.version != 1 && id.version <= kJsonCbor) return {};
  return std::string("encoding ") + std::to_string(id.version) + " of the module " + id.name + " is not supported";
}

std::unique_ptr<store::Object> load_module_value(store::Store& store, Reader& from, store::Breather& breather) {
  const ModuleId id = ModuleId::decode(from.length());
  if (!module_value_error(id).empty()) return nullptr;
  return id.name == kBloomModule ? load_bloom(store, from) : load_json(store, id.version, from, breather);
}

void save_bloom(const store::Bloom& filter, std::string& to, store::Breather& breather) {
  const store::BloomShape& shape = filter.shape();
  PieceWriter pieces(to, {kBloomModule, kBloomEncoding});
  pieces.integer(shape.total(&store::BloomLayer::items));
  pieces.integer(shape.layers.size());
  pieces.integer(shape.options);
  pieces.integer(shape.expansion);
  for (std::size_t i = 0; i < shape.layers.size(); ++i) {
    const store::BloomLayer& layer = shape.layers[i];
    pieces.integer(layer.capacity);
    pieces.number(layer.error_rate);
    pieces.integer(layer.hashes);
    pieces.number(layer.bits_per_item);
    pieces.integer(layer.bits);
    pieces.integer(layer.bits_log2);
    std::string content;
    content.reserve(layer.bytes);
    filter.read(i, 0, layer.bytes, content);
    pieces.string(content, breather);
    pieces.integer(layer.items);
  }
  pieces.finish();
}

void save_json(store::JsonView document, std::string& to, store::Breather& breather) {
  PieceWriter pieces(to, {kJsonModule, kJsonText});
  std::string scratch;
  pieces.string(document.text(scratch), breather);
  pieces.finish();
}

}  // namespace redraft::rdb
