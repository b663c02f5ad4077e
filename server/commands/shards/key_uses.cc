#include "server/commands/shards/key_uses.h"

#include <algorithm>
#include <array>
#include <utility>

#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/commands/shards/excerpt.h"

namespace redraft::commands {

namespace {

// XREAD and XREADGROUP have one id for each key, after all keys.
bool has_ids_after_keys(const Command& command) {
  return (command.categories & kStream) != 0;
}

std::size_t words_per_key(const Command& command) {
  return static_cast<std::size_t>(std::max<int>(command.range.step, 1));
}

// Returns how many elements a pop takes at most.
std::uint64_t pop_count_of(const Command& command, std::span<const std::string_view> arguments) {
  constexpr std::uint64_t kCountMax = std::uint64_t{1} << 32;  // so that no sum overflows
  const bool has_count = command.effect == Effect::kPoppedMany
                             ? equals_ignoring_case(arguments[arguments.size() - 2], "count")
                             : command.split == Split::kNever && arguments.size() == 3;
  return has_count ? std::min(resp::parse_uint64(arguments.back()).value_or(1), kCountMax) : 1;
}

}  // namespace

bool is_divisible(const Command& command, std::span<const std::string_view> arguments,
                  std::span<const std::uint32_t> positions) {
  if (has_ids_after_keys(command)) return positions.back() + 1 + positions.size() == arguments.size();
  return (arguments.size() - 1) % words_per_key(command) == 0;
}

std::vector<std::string_view> with_keys(const Command& command, std::span<const std::string_view> arguments,
                                        std::span<const std::uint32_t> positions, std::span<const std::uint32_t> kept) {
  std::vector<std::string_view> words;
  const auto add = [&words](std::span<const std::string_view> some) {
    words.insert(words.end(), some.begin(), some.end());
  };
  add(arguments.first(positions.front()));
  if (command.effect == Effect::kPoppedMany) words.back() = "1";
  for (const std::uint32_t position : kept) add(arguments.subspan(position, words_per_key(command)));
  if (has_ids_after_keys(command)) {
    for (const std::uint32_t position : kept) words.push_back(arguments[position + positions.size()]);
  } else {
    add(arguments.subspan(positions.back() + words_per_key(command)));
  }
  return words;
}

KeyUse use_of_key(const Command& command, std::span<const std::string_view> arguments,
                  std::span<const std::uint32_t> positions, std::uint32_t position) {
  const KeyUse use = position == positions.front() ? command.uses.first : command.uses.others;
  const auto is = [&](std::size_t i, std::string_view word) {
    return i < arguments.size() && equals_ignoring_case(arguments[i], word);
  };
  if (command.split == Split::kAllOrNone && use == KeyUse::kWhole) {
    return is(position + 1, "$") || is(position + 1, ".") ? KeyUse::kPresence : use;  // JSON.MSET of the root
  }
  if (use != KeyUse::kNamedEnd) return use;
  return is(positions.back() + 1, "left") || is(positions.back() + 1, "min") ? KeyUse::kHead : KeyUse::kTail;
}

std::uint32_t types_used_by(const Command& command) {
  using store::Type;
  static constexpr auto kTypesOfCategories = std::to_array<std::pair<std::uint32_t, std::uint32_t>>({
      {kString | kBitmap | kHyperLogLog, type_bit(Type::kString)},
      {kList, type_bit(Type::kList)},
      {kSet | kSortedSet, type_bit(Type::kSet)},  // ZUNION and its relatives also accept sets
      {kSortedSet | kGeo, type_bit(Type::kSortedSet)},
      {kHash, type_bit(Type::kHash)},
      {kStream, type_bit(Type::kStream)},
      {kArrayCategory, type_bit(Type::kArray)},
      {kJsonCategory, type_bit(Type::kJson)},
      {kBloomCategory, type_bit(Type::kBloom)},
      {kKeyspace, kAllTypes},
  });
  std::uint32_t types = 0;
  for (const auto& [categories, bits] : kTypesOfCategories) types |= (command.categories & categories) != 0 ? bits : 0;
  return types == 0 ? kAllTypes : types;
}

// The scores of more than two inputs are added in the order of their sizes, which excerpts do not keep.
std::vector<std::string_view> limiting_inputs(const Command& command, std::span<const std::string_view> arguments) {
  if ((command.categories & (kSet | kSortedSet)) == 0) return {};
  std::vector<std::uint32_t> positions;
  find_key_positions(command, arguments, positions);
  if (positions.size() < 2) return {};
  const auto inputs = std::span(positions).subspan(command.is(kWrite) ? 1 : 0);
  const std::string_view operation = command.name.substr(1);
  if (operation.starts_with("diff")) return {arguments[inputs.front()]};
  if (!operation.starts_with("inter") || ((command.categories & kSortedSet) != 0 && inputs.size() > 2)) return {};
  std::vector<std::string_view> names(inputs.size());
  std::ranges::transform(inputs, names.begin(), [&](std::uint32_t position) { return arguments[position]; });
  return names;
}

void add_elements(Excerpt& excerpt, KeyUse use, const Command& command, std::span<const std::string_view> arguments,
                  std::span<const std::uint32_t> positions) {
  if (use == KeyUse::kHead) excerpt.head += pop_count_of(command, arguments);
  if (use == KeyUse::kTail) excerpt.tail += pop_count_of(command, arguments);
  if (use != KeyUse::kNamed) return;
  const auto names = has_ids_after_keys(command) ? arguments.subspan(1, positions.front() - 1)
                                                 : arguments.subspan(positions.back() + 1);
  for (const std::string_view name : names) excerpt.names.emplace(name);
}

// The read has the command's name without "store", and its arguments without the destination and STOREDIST.
void add_selection(Excerpt& excerpt, const Command& command, std::span<const std::string_view> arguments,
                   std::uint32_t db) {
  excerpt.selection_db = db;
  excerpt.selection = {std::string(command.name.substr(0, command.name.rfind("store")))};
  const bool is_geo = (command.categories & kGeo) != 0;
  for (std::size_t i = 2; i < arguments.size(); ++i) {
    const bool is_member = is_geo && i > 3 && equals_ignoring_case(arguments[i - 1], "frommember");
    if (is_member) excerpt.names.emplace(arguments[i]);
    if (is_member || i == 2 || !is_geo || !equals_ignoring_case(arguments[i], "storedist")) {
      excerpt.selection.emplace_back(arguments[i]);
    }
  }
}

}  // namespace redraft::commands
