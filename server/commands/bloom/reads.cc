// BF.EXISTS, BF.MEXISTS, BF.CARD and BF.INFO.

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "server/commands/arguments.h"
#include "server/commands/bloom/access.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/bloom.h"

namespace redraft::commands {
namespace {

struct BloomProperty {
  std::string_view option;
  std::string_view label;
  std::optional<std::uint64_t> value;
};

std::array<BloomProperty, 5> properties_of(const store::Bloom& filter) {
  // Redis counts these bytes in addition to the bits.
  constexpr std::uint64_t kFilterOverhead = 32;
  constexpr std::uint64_t kLayerOverhead = 64;
  const store::BloomShape& shape = filter.shape();
  return {{{"capacity", "Capacity", shape.total(&store::BloomLayer::capacity)},
           {"size", "Size", kFilterOverhead + shape.layers.size() * kLayerOverhead + filter.size()},
           {"filters", "Number of filters", shape.layers.size()},
           {"items", "Number of items inserted", shape.total(&store::BloomLayer::items)},
           {"expansion", "Expansion rate", shape.scales() ? std::optional(shape.expansion) : std::nullopt}}};
}

// As in Redis, a key of another type has no items.
void answer_membership(Context& context) {
  const store::Key* const key = context.store.find(context.db, context.argument(1));
  const bool is_filter = key != nullptr && key->type() == store::Type::kBloom;
  const auto* const filter = is_filter ? static_cast<const store::Bloom*>(key->object()) : nullptr;
  const std::size_t cost = filter == nullptr ? 0 : bloom_lookup_cost(*filter);
  Breaths breaths(context);
  for (const std::string_view item : context.arguments.subspan(2)) {
    context.reply.boolean(filter != nullptr && filter->contains(store::BloomHash::of(item)));
    breaths.step(item.size() + cost);
  }
}

}  // namespace

void bf_exists(Context& context) {
  answer_membership(context);
}

void bf_mexists(Context& context) {
  context.reply.array(context.argument_count() - 2);
  answer_membership(context);
}

void bf_card(Context& context) {
  const store::Bloom* filter = nullptr;
  if (!find_bloom_for_read(context, filter)) return;
  context.reply.integer(
      filter == nullptr ? 0 : static_cast<std::int64_t>(filter->shape().total(&store::BloomLayer::items)));
}

void bf_info(Context& context) {
  if (context.argument_count() > 3) return answer_wrong_arity(context);
  const store::Bloom* filter = nullptr;
  if (!find_bloom_for_read(context, filter)) return;
  if (filter == nullptr) return context.reply.error(kBloomNotFound);
  const std::array<BloomProperty, 5> all = properties_of(*filter);
  std::span<const BloomProperty> shown = all;
  if (context.argument_count() == 3) {
    const auto* const found =
        std::ranges::find_if(all, [&](const BloomProperty& one) { return option_is(context, 2, one.option); });
    if (found == all.end()) return context.reply.error("Invalid information value");
    shown = {found, 1};
  }
  // In RESP2, a single property comes without its label.
  const bool has_labels = context.reply.resp3() || shown.size() > 1;
  has_labels ? context.reply.map(shown.size()) : context.reply.array(1);
  for (const BloomProperty& property : shown) {
    if (has_labels) context.reply.simple(property.label);
    property.value ? context.reply.integer(static_cast<std::int64_t>(*property.value)) : context.reply.null();
  }
}

}  // namespace redraft::commands
