#include <algorithm>
#include <limits>
#include <optional>
#include <string>

#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/streams_kit.h"
#include "server/commands/table/streams.h"

// XNACK releases pending entries: they stay pending, belong to no consumer, and are claimed before all others.

namespace redraft::commands {
namespace {

struct NackOptions {
  // SILENT decrements the delivery count, FAIL keeps it, and FATAL sets it to the maximum.
  enum class Mode : std::uint8_t { kSilent, kFail, kFatal } mode = Mode::kFail;
  std::optional<std::int64_t> count;  // RETRYCOUNT, which overrides the mode
  bool force = false;
  std::size_t first_id = 0;
  std::size_t ids = 0;
};

bool read_nack_mode(Context& context, NackOptions& options) {
  if (option_is(context, 3, "silent")) {
    options.mode = NackOptions::Mode::kSilent;
  } else if (option_is(context, 3, "fatal")) {
    options.mode = NackOptions::Mode::kFatal;
  } else if (!option_is(context, 3, "fail")) {
    context.reply.error("ERR mode must be SILENT, FAIL, or FATAL");
    return false;
  }
  return true;
}

// Leaves `i` at the option's last argument.
bool read_nack_option(Context& context, std::size_t& i, NackOptions& options) {
  const auto fail = [&](std::string_view error) { return context.reply.error(error), false; };
  const bool more = i + 1 < context.argument_count();
  if (more && option_is(context, i, "ids")) {
    const auto count = integer_in_range(context, ++i, 1, std::numeric_limits<std::int32_t>::max(),
                                        "ERR numids must be a positive integer");
    if (!count) return false;
    options.first_id = i + 1;
    options.ids = static_cast<std::size_t>(*count);
    if (options.ids > context.argument_count() - options.first_id)
      return fail("ERR number of IDs doesn't match numids");
    i += options.ids;
    return true;
  }
  if (more && option_is(context, i, "retrycount")) {
    options.count = integer_argument(context, ++i);
    return options.count && (*options.count >= 0 || fail("ERR Invalid RETRYCOUNT value, must be >= 0"));
  }
  if (!option_is(context, i, "force")) {
    return fail("ERR Unrecognized XNACK option '" + std::string(shown(context.argument(i))) + "'");
  }
  options.force = true;
  return true;
}

std::optional<NackOptions> nack_options(Context& context) {
  NackOptions options;
  if (!read_nack_mode(context, options)) return std::nullopt;
  for (std::size_t i = 4; i < context.argument_count(); ++i) {
    if (!read_nack_option(context, i, options)) return std::nullopt;
  }
  if (options.ids == 0) return context.reply.error("ERR syntax error, expected IDS keyword"), std::nullopt;
  return options;
}

std::uint64_t count_after_nack(const NackOptions& options, std::uint64_t count) {
  if (options.count) return static_cast<std::uint64_t>(*options.count);
  if (options.mode == NackOptions::Mode::kFatal) return kInt64Max;
  if (options.mode == NackOptions::Mode::kFail) return count;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(static_cast<std::int64_t>(count - 1), 0));
}

}  // namespace

void xnack(Context& context) {
  const std::string_view key = context.argument(1);
  store::Stream* stream = nullptr;
  if (!find_stream_for_change(context, key, stream)) return;
  store::ConsumerGroup* const group = stream == nullptr ? nullptr : stream->find_group(context.argument(2));
  if (group == nullptr) return answer_no_group(context);
  const std::optional<NackOptions> options = nack_options(context);
  if (!options) return;
  const auto ids = id_arguments(context, options->first_id, options->ids);
  if (!ids) return;
  Effects* const effects = context.applying ? context.surroundings.effects() : nullptr;
  std::int64_t released = 0;
  Breaths breaths(context);
  for (const store::StreamId id : *ids) {
    breaths.step();
    const store::Delivery* const pending = group->pending().find(id);
    if (pending == nullptr && !(options->force && stream->contains(id))) continue;
    const std::uint64_t count = count_after_nack(*options, pending == nullptr ? 0 : pending->count);
    group->release(id, count);
    ++released;
    if (effects == nullptr) continue;
    // Redis 7 has no XNACK, so such a replica gives the entry to a consumer with an empty name.
    if (stream->contains(id)) {
      const std::string entry = id_text(id);
      const std::string retries = std::to_string(count);
      effects->add_newer_effect(
          context.db, {"XNACK", key, group->name(), "FAIL", "IDS", "1", entry, "RETRYCOUNT", retries, "FORCE"},
          {"XCLAIM", key, group->name(), "", "0", entry, "TIME", "0", "RETRYCOUNT", retries, "FORCE", "JUSTID"});
    } else {
      effects->send_value(context.db, key);  // XCLAIM would acknowledge an entry that has been deleted
    }
  }
  context.reply.integer(released);
  // A client that is blocked in XREADGROUP with CLAIM can take the entries now.
  if (released > 0 && context.store.waiters().any()) context.store.waiters().mark_ready(context.db, key);
}

}  // namespace redraft::commands
