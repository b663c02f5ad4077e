#include "server/commands/serialization.h"

#include <algorithm>
#include <optional>
#include <string>

#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/rdb/module_values.h"
#include "server/commands/rdb/skip.h"
#include "server/commands/rdb/values.h"
#include "server/commands/refusal.h"
#include "server/commands/streams_kit.h"
#include "server/commands/table/generic.h"
#include "server/commands/table/server.h"

namespace redraft::commands {

namespace {

struct RestoreOptions {
  bool replace = false;
  bool absolute_ttl = false;
  std::optional<std::int64_t> idle_seconds;
  std::optional<std::int64_t> frequency;
};

bool parse_restore_options(Context& context, RestoreOptions& options) {
  for (std::size_t i = 4; i < context.argument_count(); ++i) {
    const bool has_value = i + 1 < context.argument_count();
    if (option_is(context, i, "replace")) {
      options.replace = true;
    } else if (option_is(context, i, "absttl")) {
      options.absolute_ttl = true;
    } else if (option_is(context, i, "idletime") && has_value && !options.frequency) {
      options.idle_seconds = integer_argument(context, ++i);
      if (!options.idle_seconds) return false;
      if (*options.idle_seconds < 0) {
        context.reply.error("ERR Invalid IDLETIME value, must be >= 0");
        return false;
      }
    } else if (option_is(context, i, "freq") && has_value && !options.idle_seconds) {
      options.frequency = integer_argument(context, ++i);
      if (!options.frequency) return false;
      if (*options.frequency < 0 || *options.frequency > 255) {
        context.reply.error("ERR Invalid FREQ value, must be >= 0 and <= 255");
        return false;
      }
    } else {
      answer_syntax_error(context);
      return false;
    }
  }
  return true;
}

// Milliseconds of the logical clock, 0 for none.
std::optional<std::uint64_t> restore_deadline(Context& context, bool absolute) {
  const std::optional<std::int64_t> ttl = integer_argument(context, 2);
  if (!ttl) return std::nullopt;
  const auto clock = static_cast<std::int64_t>(context.clock_ms);
  if (*ttl < 0 || (!absolute && *ttl > kInt64Max - clock)) {
    context.reply.error("ERR Invalid TTL value, must be >= 0");
    return std::nullopt;
  }
  if (*ttl == 0) return 0;
  return static_cast<std::uint64_t>(
      storable_deadline(context, absolute ? context.store.from_wall_ms(*ttl) : *ttl + clock));
}

// Before 7.0 a group did not say how many entries it had read.
void place_groups(store::Stream& stream, std::uint8_t level) {
  for (const auto& [name, group] : stream.groups()) {
    group->set_position(group->last_id(), entries_up_to(stream, group->last_id(), level));
  }
}

// Leader-local, as all access data: what the other nodes remember of the key decides nothing.
void set_access(Context& context, std::string_view key, const RestoreOptions& options) {
  const store::AccessClock& clock = context.store.access_clock();
  const store::Key* made = context.store.find(context.db, key);
  if (made == nullptr) return;
  if (options.frequency && clock.counts_frequency()) {
    made->set_access(clock.of_frequency(static_cast<std::uint32_t>(*options.frequency)));
  } else if (options.idle_seconds && !clock.counts_frequency()) {
    made->set_access(clock.of_idle_seconds(static_cast<std::uint64_t>(*options.idle_seconds)));
  }
}

}  // namespace

std::optional<rdb::Loaded> load_payload(Context& context, std::string_view payload, std::uint64_t memory_max) {
  const Result<std::string_view> opened = rdb::open_payload(payload, &context.breather, context.level);
  if (!opened) {
    context.reply.error("ERR " + opened.error().message);
    return std::nullopt;
  }
  rdb::Reader reader(*opened, &context.breather);
  reader.limit_memory(std::min(memory_max, context.memory_left / 2));  // the value is unpacked and then stored
  std::uint8_t type = reader.byte();
  // Valkey numbers its types differently from this one on.
  if (type >= rdb::kHashInValkey && rdb::version_of(payload) >= rdb::kVersionOfValkey) {
    if (type == rdb::kHashInValkey) {
      type = static_cast<std::uint8_t>(rdb::ValueType::kHashOfValkey);
    } else if (context.has(Feature::kRedis8Payloads)) {
      reader.fail();
    }
  }
  if (type == rdb::kModule2 && context.has(Feature::kWholeRefusals)) {
    rdb::Reader ahead(opened->substr(1), &context.breather);
    const std::string why = rdb::module_value_error(rdb::ModuleId::decode(ahead.length()));
    if (ahead.ok() && !why.empty()) {
      refuse_command(context, "ERR Bad data format: " + why);
      return std::nullopt;
    }
  }
  Result<rdb::Loaded> loaded = rdb::load_value(context.store, type, reader, context.breather, context.level);
  if (!loaded || (!reader.at_end() && !context.from_source)) {  // Redis ignores bytes after the value
    context.reply.error(reader.out_of_memory()
                            ? (memory_max > context.memory_left / 2 ? kOverFreeMemory : budget_error(context))
                            : "ERR Bad data format");
    return std::nullopt;
  }
  if (type == static_cast<std::uint8_t>(rdb::ValueType::kStreamListpacks) &&
      context.has(Feature::kRestoreStreamCounts)) {
    place_groups(static_cast<store::Stream&>(*loaded->object), context.level);
  }
  return std::move(*loaded);
}

void put_loaded(store::Store& store, std::uint32_t db, std::string_view key, rdb::Loaded loaded,
                std::uint64_t deadline_ms) {
  loaded.object != nullptr ? store.put_object(db, key, std::move(loaded.object), deadline_ms)
                           : store.set_string(db, key, loaded.string, deadline_ms);
}

void dump(Context& context) {
  const store::Key* key = context.store.find(context.db, context.argument(1));
  if (key == nullptr) return context.reply.null();
  context.need(2 * nominal_size(context, *key));
  std::string payload;
  rdb::seal_payload(payload, rdb::save_value(context.store, *key, payload, context.breather), &context.breather);
  context.work += nominal_size(context, *key) / 4;
  context.reply.bulk(payload);
}

// A payload is read whole before anything changes, so a bad one leaves all as it was.
void restore(Context& context) {
  const std::string_view key = context.argument(1);
  RestoreOptions options;
  if (!parse_restore_options(context, options)) return;
  // A source may have found the key expired, and Redis does not always propagate that deletion.
  if (!options.replace && !context.from_source && key_exists(context, key)) {
    return context.reply.error("BUSYKEY Target key name already exists.");
  }
  const std::optional<std::uint64_t> deadline_ms = restore_deadline(context, options.absolute_ttl);
  if (!deadline_ms) return;
  const Place place{context.db, key};
  const std::uint64_t memory_max = is_charged(context) ? memory_available_for(context, place) : ~std::uint64_t{0};
  std::optional<rdb::Loaded> loaded = load_payload(context, context.argument(3), memory_max);
  if (!loaded) return;
  const bool expired = *deadline_ms != 0 && is_past(context, static_cast<std::int64_t>(*deadline_ms));
  if (expired) context.surroundings.count_expired_key();
  if (!expired && is_charged(context)) {
    const std::uint64_t bytes = loaded->object ? nominal_size(context, *loaded->object) : loaded->string.size();
    if (!claim_value(context, place, bytes, overhead_of(loaded->object.get()))) return;
  }
  const TypeIfPresent before = type_if_present(context, place);
  const store::Type after = loaded->object ? loaded->object->type() : store::Type::kString;
  const bool replaced = remove_key(context, key);
  if (expired) {
    if (replaced) {
      changed(context, key);
      context.notify(Event::kGeneric, "del", key);
    }
    return context.reply.ok();
  }
  put_loaded(context.store, context.db, key, std::move(*loaded), *deadline_ms);
  // A list may be what somebody waits for.
  context.notify(Event::kNew, "new", key);
  if (context.store.waiters().any()) context.store.waiters().mark_ready(context.db, key);
  changed(context, key);
  set_access(context, key, options);  // after `changed`, which resets the idle time under an LRM policy
  context.notify(Event::kGeneric, "restore", key);
  notify_overwritten(context, place, before, after);
  context.reply.ok();
}

void restore_asking(Context& context) {
  restore(context);
}

}  // namespace redraft::commands
