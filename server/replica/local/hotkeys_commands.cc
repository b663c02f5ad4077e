#include <algorithm>
#include <array>
#include <utility>

#include "resp/number.h"
#include "server/commands/table/monitoring.h"
#include "server/replica/local/handlers.h"
#include "server/replica/metrics/hot_keys.h"
#include "server/store/slot.h"

// HOTKEYS (redis.io/commands/hotkeys).

namespace redraft::replica::local {

namespace {

using Wanted = HotKeys::Wanted;

constexpr std::uint64_t kCountMax = 64;
constexpr std::uint64_t kRatioMax = INT32_MAX;
constexpr std::uint64_t kDurationMax_s = 1'000'000;

// Parses the options of HOTKEYS START. Each read method leaves `at_` at its last argument and replies with its own
// errors.
class StartReader {
 public:
  explicit StartReader(LocalContext& context) : context_(context) {}

  std::optional<Wanted> read() {
    at_ = 2;
    if (context_.arguments.size() < 4 || !argument_is(context_, at_, "metrics")) {
      return fail("ERR METRICS parameter is required"), std::nullopt;
    }
    if (!read_metrics()) return std::nullopt;
    while (++at_ < context_.arguments.size()) {
      if (!read_option()) return std::nullopt;
    }
    return wanted_;
  }

 private:
  bool fail(std::string_view error) {
    context_.reply.error(error);
    return false;
  }

  bool read_option() {
    if (at_ + 1 == context_.arguments.size()) return fail(kSyntaxError);
    if (argument_is(context_, at_, "slots")) return read_slots();
    if (argument_is(context_, at_, "count")) {
      return read_number(1, kCountMax, "ERR COUNT must be between 1 and 64", wanted_.count);
    }
    if (argument_is(context_, at_, "sample")) {
      return read_number(1, kRatioMax, "ERR SAMPLE ratio must be positive", wanted_.ratio);
    }
    if (!argument_is(context_, at_, "duration")) return fail(kSyntaxError);
    if (!read_number(1, kDurationMax_s, "ERR DURATION must be between 1 and 1000000", wanted_.duration_ms))
      return false;
    wanted_.duration_ms *= 1000;
    return true;
  }

  bool read_number(std::uint64_t least, std::uint64_t most, std::string_view error, std::uint64_t& number) {
    const std::optional<std::uint64_t> given = resp::parse_uint64(context_.arguments[++at_]);
    if (!given || *given < least || *given > most) return fail(error);
    number = *given;
    return true;
  }

  bool read_metrics() {
    std::uint64_t count = 0;
    if (!read_number(1, 2, "ERR METRICS count must be > 0 and <= 2", count)) return false;
    if (count > context_.arguments.size() - at_ - 1) {
      return fail("ERR METRICS count does not match number of metric types provided");
    }
    for (; count > 0; --count) {  // unknown metrics are ignored
      ++at_;
      if (argument_is(context_, at_, "cpu") && std::exchange(wanted_.cpu, true)) {
        return fail("ERR METRICS CPU defined more than once!");
      }
      if (argument_is(context_, at_, "net") && std::exchange(wanted_.net, true)) {
        return fail("ERR METRICS NET defined more than once!");
      }
    }
    return wanted_.cpu || wanted_.net || fail("ERR METRICS no valid metrics passed. Supported: CPU|NET");
  }

  bool read_slots() {
    if (!view_for(context_).cluster_enabled) return fail("ERR SLOTS parameter cannot be used in non-cluster mode");
    if (!wanted_.slots.empty()) return fail("ERR SLOTS parameter already specified");
    constexpr std::string_view kInvalid = "ERR Invalid or out of range slot";
    std::uint64_t count = 0;
    if (!read_number(1, store::kSlotCount, "ERR SLOTS count must be between 1 and 16384", count)) return false;
    if (count > context_.arguments.size() - at_ - 1) return fail(kSyntaxError);
    for (; count > 0; --count) {
      std::uint64_t slot = 0;
      if (!read_number(0, store::kSlotCount - 1, kInvalid, slot)) return false;
      wanted_.slots.push_back(static_cast<std::uint32_t>(slot));
    }
    std::ranges::sort(wanted_.slots);
    return std::ranges::adjacent_find(wanted_.slots) == wanted_.slots.end() || fail("ERR duplicate slot number");
  }

  LocalContext& context_;
  Wanted wanted_;
  std::size_t at_ = 0;
};

// Writes the map of HOTKEYS GET, whose number of fields is known only at the end.
class Fields {
 public:
  explicit Fields(resp::Writer& reply) : reply_(reply), whole_(reply.defer()) {}
  resp::Writer& name(std::string_view name) {
    reply_.bulk(name);
    ++count_;
    return reply_;
  }
  void number(std::string_view name, std::uint64_t value) {
    this->name(name).integer(static_cast<std::int64_t>(value));
  }
  void keys(std::string_view name, const std::vector<TopKeys::Key>& keys, std::uint64_t unit) {
    this->name(name).array(2 * keys.size());
    for (const auto& [key, cost] : keys) {
      reply_.bulk(key);
      reply_.integer(static_cast<std::int64_t>(cost / unit));
    }
  }
  void end() { reply_.end_map(whole_, count_); }

 private:
  resp::Writer& reply_;
  resp::Writer::Deferred whole_;
  std::size_t count_ = 0;
};

// Replies with the ranges of consecutive slots in `slots`. Each range is written as its first and last slot, or as one
// number if it has only one slot.
void answer_slots(resp::Writer& reply, const std::vector<std::uint32_t>& slots) {
  if (slots.empty()) {
    reply.array(1);
    reply.array(2);
    reply.integer(0);
    return reply.integer(store::kSlotCount - 1);
  }
  const auto runs = reply.defer();
  std::size_t count = 0;
  for (std::size_t first = 0; first < slots.size(); ++count) {
    std::size_t last = first;
    while (last + 1 < slots.size() && slots[last + 1] == slots[last] + 1) ++last;
    reply.array(last == first ? 1 : 2);
    reply.integer(slots[first]);
    if (last != first) reply.integer(slots[last]);
    first = last + 1;
  }
  reply.end_array(runs, count);
}

void answer_selected(Fields& fields, const HotKeysProfile& profile) {
  if (profile.wanted.slots.empty()) return;
  const bool sampled = profile.wanted.ratio > 1;
  if (sampled) fields.number("sampled-commands-selected-slots-us", profile.cpu_ns.sampled / 1000);
  fields.number("all-commands-selected-slots-us", profile.cpu_ns.selected / 1000);
  if (sampled) fields.number("net-bytes-sampled-commands-selected-slots", profile.net_bytes.sampled);
  fields.number("net-bytes-all-commands-selected-slots", profile.net_bytes.selected);
}

}  // namespace

void hotkeys_start(LocalContext& context) {
  const std::uint64_t wall_ms = view_for(context).wall_us / 1000;
  if (context.actions.hot_keys().active(wall_ms)) {
    return context.reply.error("ERR hotkey tracking session already in progress");
  }
  std::optional<Wanted> wanted = StartReader(context).read();
  if (!wanted) return;
  context.actions.hot_keys().start(std::move(*wanted), wall_ms);
  context.actions.hot_keys().note_process(view_with_usage(context).process);
  context.reply.ok();
}

void hotkeys_stop(LocalContext& context) {
  const std::uint64_t wall_ms = view_for(context).wall_us / 1000;
  if (!context.actions.hot_keys().active(wall_ms)) return context.reply.null();
  context.actions.hot_keys().note_process(view_with_usage(context).process);
  context.actions.hot_keys().stop(wall_ms);
  context.reply.ok();
}

void hotkeys_reset(LocalContext& context) {
  if (context.actions.hot_keys().active(view_for(context).wall_us / 1000)) {
    return context.reply.error("ERR hotkey tracking session in progress, stop tracking first");
  }
  context.actions.hot_keys().reset();
  context.reply.ok();
}

void hotkeys_get(LocalContext& context) {
  const std::optional<HotKeysProfile>& profile = context.actions.hot_keys().profile();
  if (!profile) return context.reply.null();
  const std::uint64_t wall_ms = view_for(context).wall_us / 1000;
  context.reply.array(1);
  Fields fields(context.reply);
  fields.number("tracking-active", wall_ms < profile->end_ms ? 1 : 0);
  fields.number("sample-ratio", profile->wanted.ratio);
  answer_slots(fields.name("selected-slots"), profile->wanted.slots);
  answer_selected(fields, *profile);
  fields.number("all-commands-all-slots-us", profile->cpu_ns.all / 1000);
  fields.number("net-bytes-all-commands-all-slots", profile->net_bytes.all);
  fields.number("collection-start-time-unix-ms", profile->begin_ms);
  fields.number("collection-duration-ms", std::min(wall_ms, profile->end_ms) - profile->begin_ms);
  if (profile->wanted.cpu) {
    const auto& last = profile->last_process_time;
    const auto first = profile->first_process_time.value_or(last);
    fields.number("total-cpu-time-user-ms", (last.user_us - first.user_us) / 1000);
    fields.number("total-cpu-time-sys-ms", (last.system_us - first.system_us) / 1000);
  }
  if (profile->wanted.net) fields.number("total-net-bytes", profile->net_bytes.all);
  if (profile->wanted.cpu) fields.keys("by-cpu-time-us", profile->by_cpu.first(profile->wanted.count), 1000);
  if (profile->wanted.net) fields.keys("by-net-bytes", profile->by_net.first(profile->wanted.count), 1);
  fields.end();
}

void hotkeys_help(LocalContext& context) {
  constexpr auto kLines = std::to_array<std::string_view>({
      "START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>]",
      "      [SLOTS <count> <slot> ...]",
      "    Begins to look which keys cost this node most.",
      "STOP",
      "    Ends it. What was found stays.",
      "GET",
      "    What was found.",
      "RESET",
      "    Forgets it.",
  });
  answer_help(context, "HOTKEYS", kLines);
}

}  // namespace redraft::replica::local
