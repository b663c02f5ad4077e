#include "server/commands/bloom/access.h"

#include <memory>
#include <utility>

#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/refusal.h"

namespace redraft::commands {
namespace {

constexpr std::string_view kBloomTooLarge =
    "ERR the filter would exceed the maximum size (8 times proto-max-bulk-len, and at most 32 GiB)";

bool fits_bloom_size_limit(const Context& context, std::uint64_t bytes) {
  return bytes / 8 <= string_size_max(context);
}

template <class Filter>
bool as_bloom(Context& context, const store::Key* key, Filter*& filter) {
  filter = nullptr;
  if (key == nullptr) return true;
  if (key->type() != store::Type::kBloom) {
    context.reply.error(kWrongType);
    return false;
  }
  filter = static_cast<Filter*>(key->object());
  return true;
}

}  // namespace

bool find_bloom_for_read(Context& context, const store::Bloom*& filter) {
  return as_bloom(context, context.store.find(context.db, context.argument(1)), filter);
}

bool find_bloom_for_write(Context& context, store::Bloom*& filter) {
  return as_bloom(context, context.store.find_for_change(context.db, context.argument(1)), filter);
}

store::Bloom* create_bloom(Context& context, const std::optional<store::BloomShape>& shape) {
  const std::string_view key = context.argument(1);
  const std::uint64_t bytes = shape ? shape->total(&store::BloomLayer::bytes) : 0;
  if (!shape || !fits_bloom_size_limit(context, bytes)) {
    refuse_command(context, kBloomTooLarge);
    return nullptr;
  }
  if (!claim_value(context, {context.db, key}, bytes + shape->layers.size() * kNominalLayerBytes)) return nullptr;
  std::unique_ptr<store::Bloom> made = context.store.make_object<store::Bloom>();
  store::Bloom* const filter = made.get();
  filter->initialize(*shape);
  context.store.put_object(context.db, key, std::move(made), 0);
  context.notify(Event::kNew, "new", key);
  return filter;
}

bool grow_bloom(Context& context, store::Bloom& filter) {
  if (!filter.shape().scales()) {
    context.reply.error("ERR non scaling filter is full");
    return false;
  }
  const std::optional<store::BloomLayer> layer = filter.shape().next_layer();
  if (!layer || !fits_bloom_size_limit(context, filter.size() + layer->bytes)) {
    refuse_command(context, "ERR the filter is full and has reached its maximum size or number of sub-filters");
    return false;
  }
  if (!claim_memory(context, layer->bytes + kNominalLayerBytes)) return false;
  filter.add_layer(*layer);
  return true;
}

void bloom_changed(Context& context, std::string_view event) {
  changed(context, context.argument(1));
  context.notify(Event::kModule, event, context.argument(1));
}

}  // namespace redraft::commands
