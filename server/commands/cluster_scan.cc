#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/scan_options.h"
#include "server/commands/table/cluster.h"
#include "server/store/scan_cursor.h"
#include "server/store/store.h"

// CLUSTERSCAN (valkey.io/commands/clusterscan) is SCAN with cursors that a cluster client can route: a cursor hashes to
// the slot in which the scan continues. Its format is "fingerprint-{tag}-position".

namespace redraft::commands {

namespace {

using store::ScanCursor;

// Valkey's fingerprint tells whether a cursor's position is still valid. Our positions always stay valid, as with SCAN,
// so the fingerprint only detects cursors from another kind of server.
constexpr std::string_view kFingerprint = "r1";
constexpr std::string_view kStart = "0";  // the fingerprint of a cursor at the beginning of a slot

constexpr std::size_t kTagSize = 3;
using Tag = std::array<char, kTagSize>;

// Returns, for each slot, the first three-character alphanumeric tag that hashes to it.
std::vector<Tag> make_tags() {
  constexpr std::string_view kLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  std::vector<Tag> tags(store::kSlotCount, Tag{});
  for (const char first : kLetters) {
    for (const char second : kLetters) {
      for (const char third : kLetters) {
        const Tag tag{first, second, third};
        Tag& place = tags[store::slot_of({tag.data(), tag.size()})];
        if (place[0] == '\0') place = tag;
      }
    }
  }
  return tags;
}

std::string cursor_text(std::string_view fingerprint, ScanCursor cursor) {
  static const std::vector<Tag> tags = make_tags();
  const Tag& tag = tags[cursor.slot];
  return std::string(fingerprint) + "-{" + std::string(tag.data(), tag.size()) + "}-" + std::to_string(cursor.hash);
}

// Parses and removes the SLOT option, which leaves the options of SCAN. Returns false after replying with an error.
bool take_slot(Context& context, std::vector<std::string_view>& arguments, std::optional<std::uint32_t>& slot) {
  for (std::size_t i = 2; i + 1 < arguments.size();) {
    if (!equals_ignoring_case(arguments[i], "slot")) {
      i += 2;
      continue;
    }
    if (slot) return context.reply.error("ERR SLOT option can only be specified once"), false;
    const std::optional<std::uint64_t> number = resp::parse_uint64(arguments[i + 1]);
    if (!number || *number >= store::kSlotCount) {
      return context.reply.error("ERR Invalid or out of range slot"), false;
    }
    slot = static_cast<std::uint32_t>(*number);
    const auto option = arguments.begin() + static_cast<std::ptrdiff_t>(i);
    arguments.erase(option, option + 2);
  }
  return true;
}

std::optional<ScanCursor> parse_cursor(std::string_view text) {
  const std::size_t open = text.find("-{");
  const std::size_t close = text.find("}-", open == std::string_view::npos ? 0 : open);
  if (open == std::string_view::npos || close == std::string_view::npos || close == open + 2) return std::nullopt;
  const std::optional<std::uint64_t> place = resp::parse_uint64(text.substr(close + 2));
  if (!place || *place >> ScanCursor::kHashBits != 0) return std::nullopt;
  return ScanCursor{store::slot_of(text), text.substr(0, open) == kFingerprint ? *place : 0};
}

void answer_page(Context& context, std::string_view cursor, const std::vector<std::string_view>& keys) {
  context.reply.array(2);
  context.reply.bulk(cursor);
  context.reply.array(keys.size());
  for (const std::string_view key : keys) context.reply.bulk(key);
}

}  // namespace

void clusterscan(Context& context) {
  std::vector<std::string_view> arguments(context.arguments.begin(), context.arguments.end());
  std::optional<std::uint32_t> only;
  if (!take_slot(context, arguments, only)) return;
  context.arguments = arguments;
  const std::optional<ScanOptions> options = parse_scan_options(context, 2, true);
  if (!options) return;
  if (arguments[1] == "0") return answer_page(context, cursor_text(kStart, {only.value_or(0), 0}), {});
  const std::optional<ScanCursor> cursor = parse_cursor(arguments[1]);
  if (!cursor) return context.reply.error("ERR invalid cursor");
  if (only && *only != cursor->slot) return context.reply.error("ERR Cursor slot mismatch");

  // In a sharded cluster the page ends before the first slot of another shard, to which the next cursor leads.
  std::uint32_t end_slot = store::kSlotCount;
  if (const store::SlotTable& slots = context.store.shards().slots; slots.active()) {
    for (end_slot = cursor->slot; end_slot < store::kSlotCount && slots.serves(end_slot);) ++end_slot;
  }

  std::vector<std::string_view> keys;
  const std::uint64_t number = scan_keys(context, cursor->number(), options->count, [&](const auto& key) {
    if (options->type && !std::ranges::equal(*options->type, store::type_name(key.type()), {}, to_lower, to_lower)) {
      return;
    }
    if (only && store::slot_of(key.name()) != *only) return;
    if (end_slot < store::kSlotCount && store::slot_of(key.name()) >= end_slot) return;
    if (options->matches(key.name())) keys.push_back(key.name());
  });
  ScanCursor next = ScanCursor::from(number);
  if (number == 0 || next.slot >= end_slot) next = {end_slot, 0};
  const bool done = next.slot == store::kSlotCount || (only && next.slot != *only);
  answer_page(context, done ? "0" : cursor_text(kFingerprint, next), keys);
}

}  // namespace redraft::commands
