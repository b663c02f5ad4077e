#include "server/commands/table.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/commands/docs.h"
#include "server/commands/letter_case.h"
#include "server/commands/missing_commands.h"
#include "server/commands/table/families.h"

// The command table: the records of all families, sorted by name, as what every request looks up and as documentation.
// All of it is made at compile time.

namespace redraft::commands {

namespace {

// The number that a text begins with.
constexpr int leading_number(std::string_view text) {
  const bool negative = text.starts_with('-');
  int number = 0;
  for (const char c : text.substr(negative ? 1 : 0)) {
    if (c < '0' || c > '9') break;
    number = 10 * number + (c - '0');
  }
  return negative ? -number : number;
}

// What older clients understand of key specifications (server.c, populateCommandLegacyRangeSpec).
struct Places {
  KeyRange range;
  bool movable = false;  // the range does not tell them all
};

constexpr Places places_of(std::string_view specs) {
  Places places;
  while (!specs.empty()) {
    const std::size_t end = std::min(specs.find("; "), specs.size());
    const std::string_view spec = specs.substr(0, std::min(specs.find(" !"), end));
    specs.remove_prefix(std::min(end + 2, specs.size()));
    const std::size_t last_blank = spec.rfind(' ');
    const std::string_view begin = spec.substr(spec.rfind(' ', last_blank - 1) + 1);
    const std::string_view find = spec.substr(last_blank + 1);
    if (!begin.starts_with('@') || find.starts_with('#') || find.starts_with('?')) {
      places.movable = true;
      continue;
    }
    const int first = leading_number(begin.substr(1));
    const int last = leading_number(find);
    if (places.range.first == 0) places.range.first = static_cast<std::int8_t>(first);
    places.range.last = static_cast<std::int8_t>(last < 0 ? last : first + last);
    places.range.step = static_cast<std::int8_t>(leading_number(find.substr(find.find(':') + 1)));
  }
  return places;
}

// The ACL categories that follow from the flags (server.c, setImplicitACLCategories).
constexpr std::uint32_t implied_categories(const Record& record) {
  std::uint32_t implied = (record.flags & kFast) != 0 ? kFastCategory : kSlow;
  if ((record.flags & kWrite) != 0) implied |= kWriteCategory;
  if ((record.flags & kReadonly) != 0 && (record.categories & kScripting) == 0) implied |= kRead;
  if ((record.flags & kAdmin) != 0) implied |= kAdminCategory | kDangerous;
  if ((record.flags & kPubsub) != 0) implied |= kPubsubCategory;
  if ((record.flags & kBlocking) != 0) implied |= kBlockingCategory;
  return implied;
}

constexpr Command to_command(const Record& record) {
  const Places places = places_of(record.keys);
  return {.name = record.name,
          .id = record.id,
          .arity = static_cast<std::int16_t>(record.arity),
          .flags = places.movable ? record.flags | kMovableKeys : record.flags,
          .categories = record.categories | implied_categories(record),
          .range = places.range,
          .where = record.handler.where,
          .handler = record.handler.on_data,
          .find_keys = record.find_keys,
          .is_container = record.handler.is_container,
          .level = record.level,
          .effect = record.effect == Effect::kUndeclared ? Effect::kValues : record.effect,
          .growth = record.growth,
          .split = record.split,
          .uses = record.uses,
          .merge = record.merge,
          .reach = record.reach,
          .traits = record.traits};
}

constexpr CommandDocs to_docs(const Record& record, std::string_view group) {
  return {.group = group,
          .since = record.since,
          .summary = record.summary,
          .complexity = record.complexity,
          .tips = record.tips,
          .keys = record.keys,
          .arguments = record.arguments,
          .history = record.history,
          .deprecated = record.deprecated,
          .system = record.system,
          .differs = record.differs};
}

struct Line {
  const Record* record = nullptr;
  std::string_view group;
  [[nodiscard]] constexpr std::string_view name() const { return record->name; }
};

constexpr std::size_t kCount = count_records();

consteval std::array<Line, kCount> sorted_lines() {
  std::array<Line, kCount> lines;
  std::size_t used = 0;
  for (const Family& family : kFamilies) {
    for (const Record& record : family.records) lines[used++] = {&record, family.group};
  }
  std::ranges::sort(lines, {}, &Line::name);
  return lines;
}

consteval std::array<Command, kCount> make_commands() {
  std::array<Command, kCount> commands;
  std::ranges::transform(sorted_lines(), commands.begin(), [](const Line& line) { return to_command(*line.record); });
  for (Command& command : commands) {
    const std::size_t bar = command.name.find('|');
    if (bar == std::string_view::npos) continue;
    command.container = std::ranges::lower_bound(commands, command.name.substr(0, bar), {}, &Command::name)->id;
  }
  return commands;
}
constexpr auto kCommands = make_commands();

consteval std::array<CommandDocs, kCount> make_docs() {
  std::array<CommandDocs, kCount> docs;
  std::ranges::transform(sorted_lines(), docs.begin(),
                         [](const Line& line) { return to_docs(*line.record, line.group); });
  return docs;
}
constexpr auto kDocs = make_docs();

// What the compiler refuses, besides a record without one of the parts that have no default.

template <class Rule>
consteval bool each_record(Rule rule) {
  return std::ranges::all_of(sorted_lines(), [rule](const Line& line) { return rule(*line.record); });
}
static_assert(each_record([](const Record& record) { return record.arity != 0; }), "a command has no arity");
static_assert(each_record([](const Record& record) { return !record.since.empty() && !record.summary.empty(); }),
              "a command has no documentation");
static_assert(each_record([](const Record& record) {
                return places_of(record.keys).movable == (record.find_keys != nullptr);
              }),
              "a command has `find_keys` if and only if its `keys` do not tell all positions");
static_assert(each_record([](const Record& record) {
                return (record.flags & kWrite) == 0 ||
                       (record.effect != Effect::kUndeclared && record.growth != Growth::kUndeclared);
              }),
              "a write does not declare its `effect` and its `growth`");
static_assert(each_record([](const Record& record) {
                const bool is_checked = record.growth > Growth::kUnchecked;
                return (record.flags & kWrite) == 0 || is_checked == ((record.flags & kDenyOom) != 0);
              }),
              "a write has kDenyOom if and only if its `growth` is checked");

consteval bool families_are_sorted() {
  return std::ranges::all_of(
      kFamilies, [](const Family& family) { return std::ranges::is_sorted(family.records, {}, &Record::name); });
}
static_assert(families_are_sorted(), "the commands of a family are not sorted by name");
static_assert(std::ranges::adjacent_find(kCommands, {}, &Command::name) == kCommands.end(),
              "two commands have the same name");

constexpr std::size_t kNumbers = count_numbers();
static_assert(kFirstNumber + kNumbers <= kCommandIdsEnd, "what is kept by number has no place for a command");

consteval bool numbers_differ() {
  std::array<bool, kNumbers> taken{};
  return std::ranges::all_of(
      kCommands, [&taken](const Command& command) { return !std::exchange(taken[index_of(command.id)], true); });
}
static_assert(numbers_differ(), "two commands have the same number");

// Every request looks its command up, so by a hash table that is made at compile time: open addressing, at most a
// quarter full. FNV-1a over the lower-case name; of a subcommand over "container|sub".
constexpr std::size_t kSlots = 4096;
constexpr std::uint16_t kEmpty = 0xffff;
constexpr std::size_t kNameMax = 40;
constexpr std::uint32_t kHashSeed = 2166136261u;

constexpr std::uint32_t hash_more(std::uint32_t hash, std::string_view text) {
  for (const char c : text) {
    hash = (hash ^ static_cast<unsigned char>(to_lower(c))) * 16777619u;
  }
  return hash;
}

constexpr std::size_t slot_of(std::uint32_t hash) {
  return (hash ^ (hash >> 15)) % kSlots;
}

static_assert(kCount * 4 <= kSlots);

consteval std::array<std::uint16_t, kSlots> index_by_name() {
  std::array<std::uint16_t, kSlots> slots{};
  slots.fill(kEmpty);
  for (std::size_t i = 0; i < kCount; ++i) {
    std::size_t slot = slot_of(hash_more(kHashSeed, kCommands[i].name));
    while (slots[slot] != kEmpty) slot = (slot + 1) % kSlots;
    slots[slot] = static_cast<std::uint16_t>(i);
  }
  return slots;
}
constexpr auto kByName = index_by_name();

consteval std::array<std::uint16_t, kNumbers> index_by_number() {
  std::array<std::uint16_t, kNumbers> places{};
  places.fill(kEmpty);
  for (std::size_t i = 0; i < kCount; ++i) places[index_of(kCommands[i].id)] = static_cast<std::uint16_t>(i);
  return places;
}
constexpr auto kByNumber = index_by_number();

// Where the subcommands of the i-th command are: names sort such that "client|..." follow "client", though not
// necessarily at once.
struct Children {
  std::uint16_t first = 0;
  std::uint16_t count = 0;
};

consteval std::array<Children, kCount> index_children() {
  std::array<Children, kCount> children{};
  for (std::size_t i = 0; i < kCount; ++i) {
    const std::size_t bar = kCommands[i].name.find('|');
    if (bar == std::string_view::npos) continue;
    const std::string_view name = kCommands[i].name.substr(0, bar);
    const auto* container = std::ranges::lower_bound(kCommands, name, {}, &Command::name);
    Children& range = children[static_cast<std::size_t>(container - kCommands.begin())];
    if (range.count == 0) range.first = static_cast<std::uint16_t>(i);
    ++range.count;
  }
  return children;
}
constexpr auto kChildren = index_children();

const Children& children_of(const Command& command) {
  return kChildren[static_cast<std::size_t>(&command - kCommands.data())];
}

// Most requests name a command of three to seven letters without subcommands. Such a name is looked up as one word,
// which holds its size and its bytes with the bit for lower case set. Only letters become letters that way.
constexpr std::size_t kWordNameMin = 3;
constexpr std::size_t kWordNameMax = 7;
constexpr int kWordSlotBits = 9;

constexpr std::uint64_t word_of_name(std::string_view name) {
  std::uint64_t word = name.size();
  for (const char c : name) word = word << 8 | static_cast<unsigned char>(c) | ('a' - 'A');
  return word;
}

constexpr std::size_t slot_of_word(std::uint64_t word) {
  return word * 0x9e3779b97f4a7c15U >> (64 - kWordSlotBits);
}

struct WordSlot {
  std::uint64_t word = 0;
  std::size_t command = 0;
};
using WordSlots = std::array<WordSlot, std::size_t{1} << kWordSlotBits>;

consteval WordSlots index_by_word() {
  WordSlots slots{};
  for (std::size_t i = 0; i < kCount; ++i) {
    const std::string_view name = kCommands[i].name;
    if (name.size() < kWordNameMin || name.size() > kWordNameMax || kChildren[i].count != 0) continue;
    if (!std::ranges::all_of(name, [](char c) { return c >= 'a' && c <= 'z'; })) continue;
    std::size_t slot = slot_of_word(word_of_name(name));
    while (slots[slot].word != 0) slot = (slot + 1) % slots.size();
    slots[slot] = {word_of_name(name), i};
  }
  return slots;
}
constexpr WordSlots kByWord = index_by_word();

const Command* look_up_word(std::string_view name) {
  if (name.size() < kWordNameMin || name.size() > kWordNameMax) return nullptr;
  const std::uint64_t word = word_of_name(name);
  for (std::size_t slot = slot_of_word(word); kByWord[slot].word != 0; slot = (slot + 1) % kByWord.size()) {
    if (kByWord[slot].word == word) return &kCommands[kByWord[slot].command];
  }
  return nullptr;
}

// `name` is the whole name, or the container's when `sub` is given.
const Command* look_up(std::string_view name, std::string_view sub, bool has_sub) {
  if (name.size() + sub.size() >= kNameMax) return nullptr;
  std::uint32_t hash = hash_more(kHashSeed, name);
  if (has_sub) hash = hash_more(hash_more(hash, "|"), sub);
  const std::size_t size = name.size() + (has_sub ? 1 + sub.size() : 0);
  for (std::size_t slot = slot_of(hash); kByName[slot] != kEmpty; slot = (slot + 1) % kSlots) {
    const Command& command = kCommands[kByName[slot]];
    if (command.name.size() != size || !equals_ignoring_case(name, command.name.substr(0, name.size()))) continue;
    if (!has_sub) return &command;
    if (command.name[name.size()] == '|' && equals_ignoring_case(sub, command.name.substr(name.size() + 1))) {
      return &command;
    }
  }
  return nullptr;
}

// Redis formats user input with C's %.*s: at most `limit` bytes and nothing behind a NUL.
std::string_view printable(std::string_view text, std::size_t limit) {
  return text.substr(0, std::min(limit, text.find('\0')));
}

}  // namespace

std::span<const Command> all_commands() {
  return kCommands;
}

const CommandDocs& docs_of(const Command& command) {
  return kDocs[static_cast<std::size_t>(&command - kCommands.data())];
}

std::span<const Command> subcommands(const Command& command) {
  const Children& children = children_of(command);
  return std::span(kCommands).subspan(children.first, children.count);
}

const Command* find_command_named(std::string_view full_name) {
  return look_up(full_name, {}, false);
}

const Command* find_command(std::span<const std::string_view> arguments) {
  if (arguments.empty()) return nullptr;
  if (const Command* const usual = look_up_word(arguments[0])) return usual;
  const Command* command = look_up(arguments[0], {}, false);
  if (command == nullptr) return nullptr;
  if (children_of(*command).count != 0) {
    return arguments.size() == 1 ? command : look_up(arguments[0], arguments[1], true);
  }
  // "client|kill" is a name only for COMMAND INFO and the like.
  return command->container == CommandId::kNone ? command : nullptr;
}

const Command* find_command(CommandId id) {
  const std::size_t place = index_of(id);
  return place < kByNumber.size() && kByNumber[place] != kEmpty ? &kCommands[kByNumber[place]] : nullptr;
}

void Unknown::append_error(std::span<const std::string_view> arguments, std::string& error_line) {
  constexpr std::size_t kShown = 128;
  const std::string_view name = arguments.empty() ? std::string_view() : arguments[0];
  const Command* command = look_up(name, {}, false);
  if (command != nullptr && children_of(*command).count != 0) {
    if (arguments.size() == 1) {
      error_line.append("ERR wrong number of arguments for '").append(command->name).append("' command");
      return;
    }
    error_line.append("ERR unknown subcommand '").append(printable(arguments[1], kShown)).append("'. Try ");
    for (const char c : name) error_line.push_back(to_upper(c));
    error_line.append(" HELP.");
    return;
  }
  if (is_unsupported_search_command(name)) {
    error_line.append("ERR ").append(name).append(" is not supported");
    return;
  }
  error_line.append("ERR unknown command '").append(printable(name, kShown)).append("', with args beginning with: ");
  std::size_t shown = 0;
  for (std::size_t i = 1; i < arguments.size() && shown < kShown; ++i) {
    const std::string_view text = printable(arguments[i], kShown - shown);
    error_line.append("'").append(text).append("' ");
    shown += text.size() + 3;
  }
}

void find_key_positions(const Command& command, std::span<const std::string_view> arguments,
                        std::vector<std::uint32_t>& positions) {
  if (command.find_keys != nullptr) return command.find_keys(arguments, positions);
  if (command.range.first == 0) return;
  const auto count = static_cast<std::int64_t>(arguments.size());
  std::int64_t last = command.range.last;
  if (last < 0) last += count;
  for (std::int64_t at = command.range.first; at <= last && at < count; at += command.range.step) {
    positions.push_back(static_cast<std::uint32_t>(at));
  }
}

}  // namespace redraft::commands
