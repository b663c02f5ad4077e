#include "server/commands/memory/nominal_size.h"

#include <cstddef>
#include <string_view>

#include "server/store/stream.h"

namespace redraft::commands {
namespace {

constexpr std::uint64_t kNominalGroupBytes = 256;
constexpr std::uint64_t kNominalConsumerBytes = 128;

std::uint64_t nominal_element_bytes(store::Type type) {
  if (store::record_of(type).sized_in_bytes) return 1;
  return type == store::Type::kList ? kNominalListElementBytes : kNominalElementBytes;
}

// Returns the nominal size of a stream's producers and consumer groups, excluding the names of groups and consumers.
std::uint64_t nominal_groups_size(const store::Stream& stream, Breaths& breaths) {
  std::uint64_t bytes = stream.producers().bytes();
  for (const auto& [name, group] : stream.groups()) {
    breaths.step();
    bytes += kNominalGroupBytes + group->consumers().size() * kNominalConsumerBytes +
             group->pending().size() * kNominalPendingBytes;
  }
  return bytes;
}

template <class Add>
void add_stream_texts(const store::Stream& stream, Add add) {
  store::Stream::Cursor cursor(stream, {}, store::kStreamIdMax);
  while (cursor.next()) {
    for (const std::string_view text : cursor.fields()) add(text.size());
  }
  for (const auto& [name, group] : stream.groups()) {
    add(name.size());
    for (const auto& consumer : group->consumers()) add(consumer.first.size());
  }
}

// Counts the bytes of a value's elements by visiting them, as feature level 3 does. For lists and streams the result
// differs slightly from Object::content_bytes.
std::uint64_t legacy_content_bytes(Context& context, const store::Object& value) {
  std::uint64_t bytes = 0;
  Breaths breaths(context);
  const auto add = [&](std::uint64_t more) {
    bytes += more;
    breaths.step();
    return true;
  };
  if (value.type() == store::Type::kList) {
    scan_elements(static_cast<const store::List&>(value), false,
                  [&](std::size_t, std::string_view element) { return add(element.size()); });
    return bytes;
  }
  if (value.type() != store::Type::kStream) return value.content_bytes();
  add_stream_texts(static_cast<const store::Stream&>(value), add);
  return bytes;
}

}  // namespace

std::uint64_t nominal_outline(Context& context, const store::Object& value) {
  const std::uint64_t bytes = value.size() * nominal_element_bytes(value.type());
  if (value.type() != store::Type::kStream) return bytes;
  Breaths breaths(context);
  return bytes + nominal_groups_size(static_cast<const store::Stream&>(value), breaths);
}

std::uint64_t nominal_size(Context& context, const store::Object& value) {
  const std::uint64_t outline = nominal_outline(context, value) + value.layer_count() * kNominalLayerBytes;
  return outline + (context.has(Feature::kContentSizes) ? value.content_bytes() : legacy_content_bytes(context, value));
}

std::uint64_t nominal_size(Context& context, const store::Key& key) {
  return kNominalKeyBytes + key.name().size() +
         (key.object() == nullptr ? key.size() : nominal_size(context, *key.object()));
}

std::uint64_t nominal_size(Context& context, const Place& place) {
  const store::Key* const key = peek_key(context.store, place.db, place.key);
  return key == nullptr ? 0 : nominal_size(context, *key);
}

}  // namespace redraft::commands
