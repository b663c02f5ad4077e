#include "server/commands/table/generic.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/containers.h"
#include "server/commands/keyspace.h"
#include "server/commands/scan_options.h"
#include "server/commands/table/hashes.h"
#include "server/commands/table/sets.h"
#include "server/commands/table/sorted_sets.h"
#include "server/store/scan_cursor.h"

namespace redraft::commands {

namespace {

using store::CursorFormat;

constexpr std::uint64_t kPositionEnd = std::uint64_t{1} << 53;  // a larger number names no place
constexpr std::size_t kEverything = ~std::size_t{0};
constexpr std::size_t kElementsPerSlice = 256;

// The reply [cursor, [element ...]], with the cursor known only after the elements.
class Page {
 public:
  Page(Context& context, CursorFormat format) : context_(context), format_(format) {}
  Page(const Page&) = delete;
  Page& operator=(const Page&) = delete;

  void add(std::string_view element) {
    // Below level 7, the nominal memory of a page counts a second copy.
    if (!context_.has(Feature::kSmallCursors)) context_.need_reply(2 * element.size());
    context_.reply.bulk(element);
    ++count_;
  }
  void answer(std::uint64_t position) {
    const std::uint64_t cursor = context_.has(Feature::kSmallCursors) ? format_.cursor_at(position) : position;
    context_.reply.end_array(start_, count_);
    context_.reply.insert_bulk(start_, std::to_string(cursor));
    context_.reply.end_array(start_, 2);
  }

 private:
  Context& context_;
  CursorFormat format_;
  resp::Writer::Deferred start_ = context_.reply.defer();
  std::size_t count_ = 0;
};

// Calls `slice(position, count, visited)` until about `count` elements are visited and a page can end, and yields in
// between. A slice adds to `visited`, and returns the next position like this function.
template <class Slice>
std::uint64_t scan_in_slices(Context& context, std::uint64_t position, std::size_t count, Slice slice) {
  std::size_t visited = 0;
  while (true) {
    const std::size_t before = visited;
    const std::size_t left = count - std::min(count, visited);
    position = slice(position, std::clamp<std::size_t>(left, 1, kElementsPerSlice), visited);
    visited = std::max(visited, before + 1);  // otherwise one call would pass over any number of expired elements
    if (position == 0 || (visited >= count && CursorFormat::can_end_at(position))) return position;
    context.breather.breathe();
  }
}

std::uint64_t scan_page_of_keys(Context& context, std::uint64_t position, std::size_t count,
                                const std::function<void(const store::Key&)>& visit,
                                const std::function<bool(std::string_view)>& selects) {
  const auto charged = [&](const store::Key& key) {
    context.work += kLookupWork;
    visit(key);
  };
  if (context.applying || context.meter != nullptr) {
    return context.store.scan_sorted(context.db, position, count, context.breather, charged, CursorFormat::kZeroBits);
  }
  if (count >= context.store.counts(context.db).keys) count = kEverything;
  return scan_in_slices(context, position, count, [&](std::uint64_t from, std::size_t wanted, std::size_t& visited) {
    const auto counted = [&](const store::Key& key) {
      ++visited;
      charged(key);
    };
    return context.store.scan(context.db, from, wanted, counted, selects);
  });
}

// Returns true if this shard answers a proxied client's SCAN alone. The proxy has routed it by the slot of its cursor.
bool scans_one_of_several_shards(const Context& context) {
  return context.sees_all_shards && (!context.applying || !context.has(Feature::kSmallCursors));
}

// Returns the slot before which a SCAN that starts at `position` must stop.
std::uint32_t end_of_scan(const Context& context, std::uint64_t position) {
  if (!scans_one_of_several_shards(context)) return store::kSlotCount;
  std::uint32_t slot = store::ScanCursor::from(position).slot;
  while (slot < store::kSlotCount && context.store.shards().slots.serves(slot)) ++slot;
  return slot;
}

}  // namespace

void scan(Context& context) {
  const std::optional<std::uint64_t> cursor = cursor_argument(context, 1);
  if (!cursor) return;
  const std::optional<ScanOptions> options = parse_scan_options(context, 2, true);
  if (!options) return;
  const bool is_legacy = !context.has(Feature::kSmallCursors);
  const bool was_routed = context.sees_all_shards && !context.applying && context.meter == nullptr;
  const std::uint64_t position = is_legacy && !was_routed ? *cursor : store::kKeyCursor.position_of(*cursor);
  Page page(context, store::kKeyCursor);
  if (position >= kPositionEnd) return page.answer(0);
  const auto matches = [&](std::string_view name) { return options->matches(name); };
  const std::uint32_t end = end_of_scan(context, position);
  const auto visit = [&](const store::Key& key) {
    if (end < store::kSlotCount && store::slot_of(key.name()) >= end) return;
    if (options->type && !std::ranges::equal(*options->type, store::type_name(key.type()), {}, to_lower, to_lower)) {
      return;
    }
    if (matches(key.name())) page.add(key.name());
  };
  const std::uint64_t next = is_legacy ? scan_keys(context, position, options->count, visit, matches)
                                       : scan_page_of_keys(context, position, options->count, visit, matches);
  const std::uint64_t end_position = store::ScanCursor{end, 0}.number();
  page.answer(end < store::kSlotCount && (next == 0 || next > end_position) ? end_position : next);
}

namespace {

// SSCAN, HSCAN and ZSCAN: `visit(page, options)` makes what the container's scan calls for each element.
template <class Container, class Visit>
void scan_container(Context& context, Visit visit) {
  const std::optional<std::uint64_t> cursor = cursor_argument(context, 2);
  if (!cursor) return;
  const Container* container = nullptr;
  if (!find_for_read(context, context.argument(1), container)) return;
  Page page(context, store::kElementCursor);
  // As in Redis, options are not looked at when there is nothing to scan.
  if (container == nullptr) return page.answer(0);
  const std::optional<ScanOptions> options = parse_scan_options(context, 3, false);
  if (!options) return;
  const auto add = visit(page, *options);
  if (!context.has(Feature::kSmallCursors)) {
    context.work += kScanWork * std::min(options->count, container->size());
    return page.answer(*cursor < kPositionEnd ? container->scan(*cursor, options->count, add) : 0);
  }
  // Redis returns a collection with a compact encoding whole, whatever the cursor and COUNT are.
  const bool is_compact = container->encoding() != "hashtable" && container->encoding() != "skiplist";
  const std::size_t count = is_compact || options->count >= container->size() ? kEverything : options->count;
  const std::uint64_t position = is_compact ? 0 : store::kElementCursor.position_of(*cursor);
  if (position >= kPositionEnd) return page.answer(0);
  context.work += kScanWork * std::min(count, container->size());
  const auto slice = [&](std::uint64_t from, std::size_t wanted, std::size_t& visited) {
    return container->scan(from, wanted, [&](auto... element) {
      ++visited;
      add(element...);
    });
  };
  page.answer(scan_in_slices(context, position, count, slice));
}

}  // namespace

void sscan(Context& context) {
  scan_container<store::Set>(context, [](Page& page, const ScanOptions& options) {
    return [&](std::string_view member) {
      if (options.matches(member)) page.add(member);
    };
  });
}

void hscan(Context& context) {
  scan_container<store::Hash>(context, [](Page& page, const ScanOptions& options) {
    return [&](std::string_view field, std::string_view value) {
      if (!options.matches(field)) return;
      page.add(field);
      if (!options.no_values) page.add(value);
    };
  });
}

// Scores as text in both protocols.
void zscan(Context& context) {
  scan_container<store::SortedSet>(context, [](Page& page, const ScanOptions& options) {
    return [&](std::string_view member, double score) {
      if (!options.matches(member)) return;
      page.add(member);
      if (options.no_values) return;
      char text[resp::kDoubleTextMax];
      page.add({text, resp::format_double(score, text)});
    };
  });
}

}  // namespace redraft::commands
