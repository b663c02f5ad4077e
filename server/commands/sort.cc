#include "server/commands/table/generic.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"
#include "server/commands/shards/shard_access.h"
#include "server/commands/string_text.h"
#include "server/commands/text_pool.h"

// SORT and SORT_RO (redis.io/commands/sort). Ties are broken by the elements' bytes, or keep the container's order, so
// that a stored result is the same on every node; bytes compare as bytes, never by a locale (pitfall G1).

namespace redraft::commands {

namespace {

struct SortOptions {
  bool descending = false;
  bool by_text = false;
  std::optional<std::string_view> by;
  std::vector<std::string_view> get;
  std::optional<std::string_view> store;
  std::int64_t offset = 0;
  std::int64_t count = -1;

  // BY a pattern without a star asks for no sorting at all.
  [[nodiscard]] bool sorts() const { return !by || by->find('*') != std::string_view::npos; }
};

bool take_limit(Context& context, std::size_t i, SortOptions& options) {
  const std::optional<std::int64_t> offset = integer_argument(context, i + 1);
  if (!offset) return false;
  const std::optional<std::int64_t> count = integer_argument(context, i + 2);
  if (!count) return false;
  options.offset = *offset;
  options.count = *count;
  return true;
}

// They name keys that the arguments do not: Redis wants the right to read all of them, also for GET #. A read needs it
// whatever the entries' level is.
bool may_look_up(Context& context, std::string_view option, std::string_view pattern) {
  const store::ShardState& shards = context.store.shards();
  if (shards.several && !pattern_stays_in_slot(shards, pattern, context.argument(1))) {
    refuse_command(context, "ERR " + std::string(option) +
                                " option of SORT denied in Cluster mode when keys formed by the pattern may be in "
                                "different slots.");
    return false;
  }
  if ((context.applying && !context.has(Feature::kSortPatternAcl)) ||
      context.surroundings.reads_every_key(context.user, context.db, *context.command, context.arguments)) {
    return true;
  }
  context.reply.error("ERR " + std::string(option) + " option of SORT denied due to insufficient ACL permissions.");
  return false;
}

std::optional<SortOptions> parse_sort_options(Context& context, bool readonly) {
  SortOptions options;
  for (std::size_t i = 2; i < context.argument_count(); ++i) {
    const std::size_t left = context.argument_count() - i - 1;
    if (option_is(context, i, "asc")) {
      options.descending = false;
    } else if (option_is(context, i, "desc")) {
      options.descending = true;
    } else if (option_is(context, i, "alpha")) {
      options.by_text = true;
    } else if (option_is(context, i, "limit") && left >= 2) {
      if (!take_limit(context, i, options)) return std::nullopt;
      i += 2;
    } else if (option_is(context, i, "store") && left >= 1 && !readonly) {
      options.store = context.argument(++i);
    } else if (option_is(context, i, "by") && left >= 1) {
      options.by = context.argument(++i);
      if (options.sorts() && !may_look_up(context, "BY", context.argument(i))) return std::nullopt;
    } else if (option_is(context, i, "get") && left >= 1) {
      options.get.push_back(context.argument(++i));
      if (!may_look_up(context, "GET", context.argument(i))) return std::nullopt;
    } else {
      answer_syntax_error(context);
      return std::nullopt;
    }
  }
  return options;
}

struct Item {
  std::string_view element;
  std::uint64_t place = 0;               // in the container
  double score = 0;                      // without ALPHA
  std::optional<std::string_view> text;  // what BY found, for ALPHA
};

// Places in an order, which exist.
struct Places {
  std::size_t first = 0;
  std::size_t count = 0;
};

// What LIMIT asks for.
Places range_of(const SortOptions& options, std::size_t elements) {
  const auto size = static_cast<std::int64_t>(elements);
  const std::int64_t offset = std::clamp<std::int64_t>(options.offset, 0, size);
  const std::int64_t count = options.count < 0 ? size - offset : std::min(options.count, size - offset);
  return {static_cast<std::size_t>(offset), static_cast<std::size_t>(count)};
}

// The views are of `texts`.
struct Items {
  std::vector<Item> all;
  TextPool texts;
  Places range;  // of those that are shown
  [[nodiscard]] std::span<const Item> shown() const { return std::span(all).subspan(range.first, range.count); }
};

std::optional<std::string> field_of(Context& context, std::string_view key, std::string_view field) {
  const store::Key* found = context.store.find(context.db, key);
  if (found == nullptr || found->type() != store::Type::kHash) return std::nullopt;
  store::NumberText scratch;
  const std::optional<std::string_view> value = static_cast<const store::Hash*>(found->object())->get(field, scratch);
  if (!value) return std::nullopt;
  if (value->size() > store::Key::kInlineMax) context.need(2 * value->size());
  return std::string(*value);
}

// What a BY or GET pattern says of an element: "#" is the element, otherwise the string at the key made by putting it
// in place of the first star. "->field" asks for a field of a hash.
std::optional<std::string> look_up(Context& context, std::string_view pattern, std::string_view element) {
  if (pattern == "#") return std::string(element);
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return std::nullopt;
  const std::size_t arrow = pattern.find("->", star + 1);
  std::string_view behind = pattern.substr(star + 1);
  bool in_hash = false;
  if (arrow != std::string_view::npos && arrow + 2 < pattern.size()) {
    behind = pattern.substr(star + 1, arrow - star - 1);
    in_hash = true;
  }
  std::string key(pattern.substr(0, star));
  key += element;
  key += behind;
  // A key of another type counts as absent.
  if (in_hash) return field_of(context, key, pattern.substr(arrow + 2));
  StringText text;
  if (!text.find(context, key) || !text.present()) return std::nullopt;
  if (text.size() > store::Key::kInlineMax) context.need(2 * text.size());
  return std::string(text.view());
}

// As strtod reads a C string: it ends at the first NUL, space in front is forgiven, and nothing at all is zero.
std::optional<double> score_of(std::string_view text) {
  text = text.substr(0, text.find('\0'));
  const std::size_t begin = text.find_first_not_of(" \t\n\v\f\r");
  if (begin == std::string_view::npos) return text.empty() ? std::optional<double>(0) : std::nullopt;
  return resp::parse_double(text.substr(begin));
}

// What the item is sorted by, if not by its own text. False when that must be a number and is none.
bool load_key(Context& context, const SortOptions& options, TextPool& texts, Item& item) {
  if (!options.by && options.by_text) return true;
  std::optional<std::string> found;
  if (options.by) {
    found = look_up(context, *options.by, item.element);
    if (!found) return true;
  }
  if (options.by_text) {
    item.text = texts.keep(*found);
    return true;
  }
  const std::optional<double> score = score_of(found ? std::string_view(*found) : item.element);
  item.score = score.value_or(0);
  return score.has_value();
}

// False when an error was answered.
bool load_keys(Context& context, const SortOptions& options, Items& items) {
  Breaths breaths(context);
  WorkingMemory memory(context);  // equal elements of a list all copy the same BY value
  return std::ranges::all_of(items.all, [&](Item& item) {
    breaths.count(kSortWork, item.element.size() + (options.by ? options.by->size() : 0));
    if (load_key(context, options, items.texts, item)) return memory.add(item.text ? item.text->size() : 0);
    context.reply.error("ERR One or more scores can't be converted into double");
    return false;
  });
}

int compare(const SortOptions& options, const Item& a, const Item& b) {
  if (!options.by_text) {
    if (a.score != b.score) return a.score < b.score ? -1 : 1;
    return a.element.compare(b.element);
  }
  if (!options.by) return a.element.compare(b.element);
  if (!a.text || !b.text) return static_cast<int>(a.text.has_value()) - static_cast<int>(b.text.has_value());
  return a.text->compare(*b.text);
}

// Only what is shown has to be in order: what belongs before it and behind it is set aside first.
void sort_items(Context& context, const SortOptions& options, std::vector<Item>& items, Places shown) {
  Breaths breaths(context);
  const auto before = [&](const Item& a, const Item& b) {
    breaths.step(a.text.value_or(a.element).size());
    const int order = compare(options, a, b);
    return order == 0 ? a.place < b.place : (order < 0) != options.descending;
  };
  const auto begin = items.begin() + static_cast<std::ptrdiff_t>(shown.first);
  const auto end = begin + static_cast<std::ptrdiff_t>(shown.count);
  if (begin != items.begin()) std::nth_element(items.begin(), begin, items.end(), before);
  if (end != items.end()) std::nth_element(begin, end, items.end(), before);
  std::sort(begin, end, before);
}

void answer_items(Context& context, const SortOptions& options, std::span<const Item> items) {
  Breaths breaths(context);
  ReplyBound bound(context);
  context.reply.array(items.size() * std::max<std::size_t>(options.get.size(), 1));
  for (const Item& item : items) {
    breaths.step(item.element.size());
    if (options.get.empty()) {
      context.need_reply(item.element.size());
      context.reply.bulk(item.element);
    }
    for (const std::string_view pattern : options.get) {
      if (!bound.check()) return bound.refuse();
      const std::optional<std::string> found = look_up(context, pattern, item.element);
      breaths.step(pattern.size() + (found ? found->size() : 0));
      context.need_reply(found ? found->size() : 0);
      found ? context.reply.bulk(*found) : context.reply.null();
    }
  }
}

void store_items(Context& context, const SortOptions& options, std::span<const Item> items) {
  const std::string_view key = *options.store;
  if (items.empty()) {
    delete_key(context, key);
    return context.reply.integer(0);
  }
  std::vector<std::string> result;
  const std::size_t count = items.size() * std::max<std::size_t>(options.get.size(), 1);
  if (!options.get.empty() && !WorkingMemory(context).add(count * kNominalKeyBytes)) return;
  result.reserve(count);
  const Place place{context.db, key};
  const std::uint64_t bytes_max = is_charged(context) ? memory_available_for(context, place) : ~std::uint64_t{0};
  std::uint64_t bytes = count * kNominalListElementBytes;
  Breaths breaths(context);
  for (const Item& item : items) {
    breaths.step(item.element.size());
    context.need_copy(item.element.size());
    if (options.get.empty()) bytes += result.emplace_back(item.element).size();
    for (const std::string_view pattern : options.get) {
      if (bytes > bytes_max) break;  // refused below
      result.push_back(look_up(context, pattern, item.element).value_or(std::string()));
      bytes += result.back().size();
      context.need_copy(result.back().size());
      breaths.count(kLookupWork, pattern.size() + result.back().size());
    }
  }
  if (!claim_value(context, place, bytes)) return release(context, result);
  store_list(context, key, result);
  changed(context, key);
  context.notify(Event::kList, "sortstore", key);
  context.reply.integer(static_cast<std::int64_t>(result.size()));
  release(context, result);
}

bool can_be_sorted(const store::Key& key) {
  return key.type() == store::Type::kList || key.type() == store::Type::kSet || key.type() == store::Type::kSortedSet;
}

// In the container's own order.
void load_items(Context& context, const store::Key& key, Places range, Items& items) {
  Breaths breaths(context);
  context.need(range.count * sizeof(Item));
  items.all.reserve(range.count);
  const auto add = [&](std::string_view element) {
    context.need(element.size());
    items.all.push_back({.element = items.texts.keep(element), .place = items.all.size(), .text = {}});
    breaths.count(kLookupWork, element.size());
  };
  if (key.type() == store::Type::kList) {
    static_cast<const store::List&>(*key.object()).for_each(range.first, range.count, add);
  } else if (key.type() == store::Type::kSortedSet) {
    static_cast<const store::SortedSet&>(*key.object())
        .visit(range.first, range.count, false, [&](std::string_view member, double) {
          add(member);
          return true;
        });
  } else {
    std::size_t place = 0;
    for_each_member(static_cast<const store::Set&>(*key.object()), [&](std::string_view member) {
      place - range.first < range.count ? add(member) : breaths.count(kScanWork);
      return ++place < range.first + range.count;
    });
  }
}

// False when an error was answered.
bool load_in_order(Context& context, const SortOptions& options, const store::Key& key, Items& items) {
  const std::size_t size = key.object()->size();
  const Places shown = range_of(options, size);
  if (!options.sorts()) {
    load_items(context, key, {options.descending ? size - shown.first - shown.count : shown.first, shown.count}, items);
    if (options.descending) std::ranges::reverse(items.all);
    items.range = {0, shown.count};
    return true;
  }
  load_items(context, key, {0, size}, items);
  if (!load_keys(context, options, items)) return false;
  sort_items(context, options, items.all, shown);
  items.range = shown;
  return true;
}

void sort_key(Context& context, bool readonly) {
  std::optional<SortOptions> options = parse_sort_options(context, readonly);
  if (!options) return;
  const store::Key* const key = context.store.find(context.db, context.argument(1));
  if (key != nullptr && !can_be_sorted(*key)) return context.reply.error(kWrongType);
  // As in Redis: a set has no order of its own to keep, so a stored result, and a script's, is sorted by text.
  const bool kept = options->store || (context.from_script && context.has(Feature::kScriptsSortSets));
  if (key != nullptr && key->type() == store::Type::kSet && !options->sorts() && kept) {
    options->by.reset();
    options->by_text = true;
  }
  Items items;
  if (key != nullptr && !load_in_order(context, *options, *key, items)) return;
  options->store ? store_items(context, *options, items.shown()) : answer_items(context, *options, items.shown());
  items.texts.release(context);
}

}  // namespace

void sort(Context& context) {
  sort_key(context, false);
}

void sort_ro(Context& context) {
  sort_key(context, true);
}

}  // namespace redraft::commands
