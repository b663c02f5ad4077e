#include "server/redis_link/slot_coverage.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>

#include "base/random.h"
#include "server/json/parse.h"
#include "server/json/value.h"
#include "server/redis_link/mapped_file.h"
#include "server/store/slot_set.h"

namespace redraft::redis_link {
namespace {

// The probabilities below which chance is ruled out as the reason for a range of slots without keys.
constexpr double kChanceInCluster = 1e-3;
constexpr double kChanceElsewhere = 1e-9;
constexpr double kChanceOfSplitInputs = 1e-6;
constexpr std::size_t kSlotsOfSplitInputMin = 5;

// ---- The list of nodes

struct ListedMaster {
  std::string address;
  std::vector<std::string> names;  // its own id, and those of its replicas
  store::SlotSet slots;
};

std::string listed_text(const json::Value& node, std::string_view name) {
  const std::optional<json::Value> value = node.find(name);
  std::string scratch;
  if (value && value->is_number()) return value->text();
  return value && value->is_string() ? std::string(value->string(scratch)) : std::string();
}

// Returns the masters that have slots, or nothing if the file is not such a list.
std::vector<ListedMaster> read_masters(const std::string& path) {
  const Result<MappedFile> file = MappedFile::open(path);
  std::string scratch;
  const Result<json::Parsed> parsed = file ? json::parse(file->bytes(), scratch) : file.error();
  if (!parsed) return {};
  std::map<std::string, ListedMaster> by_name;
  for (auto node = json::Value(parsed->text).first(); node && node->is_object(); node = node->next()) {
    const std::string name = listed_text(*node, "name");
    const std::string replicated = listed_text(*node, "replicate");
    if (name.empty()) return {};
    ListedMaster& master = by_name[replicated.empty() ? name : replicated];
    master.names.push_back(name);
    if (!replicated.empty()) continue;
    master.address = listed_text(*node, "host") + ":" + listed_text(*node, "port");
    for (auto range = node->find("slots").value_or(json::Value()).first(); range; range = range->next()) {
      std::vector<double> ends;
      if (!range->read_numbers(ends, 2) || ends.empty()) return {};
      if (ends.front() < 0 || ends.front() > ends.back() || ends.back() >= store::kSlotCount) return {};
      master.slots.add({static_cast<std::uint32_t>(ends.front()), static_cast<std::uint32_t>(ends.back())});
    }
  }
  std::vector<ListedMaster> masters;
  for (auto& [name, master] : by_name) {
    if (!master.slots.empty()) masters.push_back(std::move(master));
  }
  return masters;
}

// redis-cli puts the node's id into the name of its dump. A dump that was renamed is recognized by its keys.
bool is_dump_of(const KeyCensus& input, const ListedMaster& master) {
  const std::string file = std::filesystem::path(input.path).filename();
  if (std::ranges::any_of(master.names, [&](const std::string& id) { return file.contains(id); })) return true;
  const auto own =
      std::ranges::count_if(input.slots, [&](const auto& one) { return master.slots.contains(one.first); });
  return 2 * static_cast<std::size_t>(own) > input.slots.size();
}

std::string ranges_text(const store::SlotSet& slots) {
  constexpr std::size_t kLengthMax = 100;
  const std::string text = slots.text();
  return text.size() <= kLengthMax ? text : text.substr(0, text.rfind(' ', kLengthMax)) + " ...";
}

std::string find_missing_masters(std::span<const KeyCensus> inputs, const std::vector<ListedMaster>& masters,
                                 const std::string& list) {
  store::SlotSet unlisted;
  unlisted.add({0, store::kSlotCount - 1});
  // A dump without keys that was renamed may stand for any master.
  auto anonymous = std::ranges::count_if(
      inputs, [](const KeyCensus& input) { return input.slots.empty() && !is_named_by_redis_cli(input.path); });
  std::string missing;
  for (const ListedMaster& master : masters) {
    unlisted.remove(master.slots);
    const auto is_its_dump = [&](const KeyCensus& input) { return is_dump_of(input, master); };
    if (std::ranges::any_of(inputs, is_its_dump) || anonymous-- > 0) continue;
    missing +=
        fmt::format("{}{} (slots {})", missing.empty() ? "" : " and ", master.address, ranges_text(master.slots));
  }
  if (!missing.empty()) return fmt::format("there is no dump of the master {}, which {} lists", missing, list);
  return unlisted.empty() ? "" : fmt::format("{} lists no master for the slots {}", list, ranges_text(unlisted));
}

// ---- The keys

// A range of slots without keys.
struct EmptyRange {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  double chance = 1;  // an upper bound of the probability that all keys of one server leave such a range empty
};

// Bounds the probability that `used` random slots leave any range empty that should get `share` of them.
double chance_of_empty_range(double share, std::size_t used) {
  return std::min(1.0, static_cast<double>(used + 1) * std::pow(1 - share, static_cast<double>(used)));
}

// CRC16 is linear, so keys that differ in a few digits can avoid whole ranges of slots. Keys that are spliced from two
// such keys avoid them too, unless the keys were selected by their slots. Returns the slots of spliced keys in
// ascending order, or nothing if too few can be made.
std::vector<std::uint32_t> slots_of_spliced_keys(const std::map<std::uint32_t, KeyCensus::Slot>& slots) {
  constexpr std::size_t kSplices = 1024;
  std::map<std::size_t, std::vector<std::string_view>> by_length;
  std::vector<std::string_view> samples;
  samples.reserve(slots.size());
  for (const auto& [number, slot] : slots) by_length[slot.sample.size()].push_back(samples.emplace_back(slot.sample));
  std::vector<std::uint32_t> spliced;
  std::vector<std::size_t> differences;
  for (std::uint64_t i = 0; i < kSplices; ++i) {
    const std::string_view a = samples[mix(3 * i) % samples.size()];
    const std::vector<std::string_view>& alike = by_length[a.size()];
    const std::string_view b = alike[mix(3 * i + 1) % alike.size()];
    differences.clear();
    for (std::size_t at = 0; at < a.size(); ++at) {
      if (a[at] != b[at]) differences.push_back(at);
    }
    if (differences.empty()) continue;
    const std::size_t cut = differences.size() == 1 ? 0 : differences[1 + mix(3 * i + 2) % (differences.size() - 1)];
    spliced.push_back(store::slot_of(std::string(a.substr(0, cut)).append(b.substr(cut))));
  }
  if (spliced.size() < kSplices / 4) return {};
  std::ranges::sort(spliced);
  return spliced;
}

// Returns the empty range that chance explains least, and of equally likely ones the longest.
EmptyRange least_likely_empty_range(const std::map<std::uint32_t, KeyCensus::Slot>& slots) {
  if (slots.empty()) return {0, store::kSlotCount};
  const std::vector<std::uint32_t> spliced = slots_of_spliced_keys(slots);
  EmptyRange found;
  std::uint32_t next = 0;
  const auto end_at = [&](std::uint32_t slot) {
    EmptyRange range{next, slot - next};
    next = slot + 1;
    double share = static_cast<double>(range.count) / store::kSlotCount;
    if (!spliced.empty() && range.count > 0) {
      const auto inside = std::ranges::lower_bound(spliced, slot) - std::ranges::lower_bound(spliced, range.first);
      share = std::min(share, static_cast<double>(inside) / static_cast<double>(spliced.size()));
    }
    range.chance = chance_of_empty_range(share, slots.size());
    if (range.chance < found.chance || (range.chance == found.chance && range.count > found.count)) found = range;
  };
  for (const auto& [number, slot] : slots) end_at(number);
  end_at(store::kSlotCount);
  return found;
}

// Dumps of Redis before 7.4 do not say that they come from a cluster, but each keeps to its own slots.
bool come_from_cluster(std::span<const KeyCensus> inputs) {
  if (std::ranges::any_of(inputs, &KeyCensus::names_slots)) return true;
  if (inputs.size() == 1 || std::ranges::any_of(inputs, &KeyCensus::has_other_databases)) return false;
  std::map<std::uint32_t, const KeyCensus*> owners;
  double chance = 1;
  for (const KeyCensus& input : inputs) {
    chance *= least_likely_empty_range(input.slots).chance;
    for (const auto& [number, slot] : input.slots) owners[number] = &input;
  }
  // The slots of unrelated inputs interleave.
  std::size_t runs = 0;
  const KeyCensus* previous = nullptr;
  for (const auto& [number, owner] : owners) runs += std::exchange(previous, owner) != owner ? 1 : 0;
  const auto has_some = [](const KeyCensus& input) { return input.slots.size() >= kSlotsOfSplitInputMin; };
  return chance < kChanceOfSplitInputs || (runs <= inputs.size() && std::ranges::all_of(inputs, has_some));
}

// Returns whether each input keeps to one of the ranges into which redis-cli divides the slots for `masters` masters.
bool fit_even_shares(std::span<const KeyCensus> inputs, std::size_t masters) {
  return std::ranges::all_of(inputs, [&](const KeyCensus& input) {
    if (input.slots.empty()) return false;
    // redis-cli may round a boundary by one slot.
    return (input.slots.begin()->first + 1) * masters / store::kSlotCount >=
           (std::max(input.slots.rbegin()->first, 1U) - 1) * masters / store::kSlotCount;
  });
}

void find_empty_slots(std::span<const KeyCensus> inputs, bool is_cluster, SlotCoverage& coverage) {
  if (!is_cluster && std::ranges::any_of(inputs, &KeyCensus::has_other_databases)) return;
  std::map<std::uint32_t, KeyCensus::Slot> slots;
  for (const KeyCensus& input : inputs) slots.insert(input.slots.begin(), input.slots.end());
  const EmptyRange range = least_likely_empty_range(slots);
  const std::string text = fmt::format("the slots {}-{}", range.first, range.first + range.count - 1);
  const std::size_t masters = inputs.size() - coverage.repeated.size();
  const double share = static_cast<double>(range.count) / store::kSlotCount;
  // A pattern in the keys is an unlikely reason if the inputs look like those of one more master.
  const bool fits_master = is_cluster && fit_even_shares(inputs, masters + 1) &&
                           chance_of_empty_range(share, slots.size()) < kChanceInCluster;
  if (fits_master || range.chance < (is_cluster ? kChanceInCluster : kChanceElsewhere)) {
    coverage.problem =
        fmt::format("the input comes from a Redis Cluster but has no key in {}, so a master's dump is missing", text);
    return;
  }
  // The range could hold the share of one more master.
  const bool is_wide = range.count * (masters + 2) > store::kSlotCount;
  if (!is_wide || (!is_cluster && inputs.size() == 1)) return;
  coverage.notes.push_back(
      fmt::format("Warning: no key is in {}. There are too few keys, or they are too regular, to tell whether the dump "
                  "of a Redis Cluster's "
                  "master is missing",
                  text));
}

bool share_a_key(const KeyCensus& one, const KeyCensus& other) {
  return std::ranges::any_of(one.slots, [&](const auto& slot) {
    const auto found = other.slots.find(slot.first);
    return found != other.slots.end() && found->second.lowest_hash == slot.second.lowest_hash;
  });
}

void find_repeated_inputs(std::span<const KeyCensus> inputs, bool is_cluster, SlotCoverage& coverage) {
  for (std::size_t later = 1; later < inputs.size(); ++later) {
    const auto earlier = std::ranges::find_if(
        inputs.first(later), [&](const KeyCensus& input) { return share_a_key(input, inputs[later]); });
    if (&*earlier == &inputs[later]) continue;
    const std::string pair = fmt::format("{} and {}", earlier->path, inputs[later].path);
    if (is_cluster && earlier->digest != 0 && earlier->digest == inputs[later].digest) {
      coverage.repeated.insert(later);
      coverage.notes.push_back(pair + " have the same data, which are imported once");
    } else if (is_cluster) {
      coverage.problem = pair + " are different dumps of the same master, or of a master and its replica";
    } else {
      coverage.notes.push_back(fmt::format("Warning: {} have keys in common, which get the value of the latter", pair));
    }
  }
}

}  // namespace

bool is_named_by_redis_cli(const std::string& path) {
  const std::string file = std::filesystem::path(path).filename();
  return file.starts_with("redis-node-") || file.starts_with("valkey-node-");
}

SlotCoverage SlotCoverage::of(std::span<const KeyCensus> inputs, const std::set<std::string>& node_lists) {
  SlotCoverage coverage;
  std::string missing;
  bool is_listed = false;
  for (const std::string& list : node_lists) {
    const std::vector<ListedMaster> masters = read_masters(list);
    is_listed = is_listed || !masters.empty();
    if (masters.empty())
      coverage.notes.push_back(fmt::format("Warning: {} does not list the nodes of a Redis Cluster", list));
    if (!masters.empty() && missing.empty()) missing = find_missing_masters(inputs, masters, list);
  }
  const bool is_cluster = is_listed || come_from_cluster(inputs);
  find_repeated_inputs(inputs, is_cluster, coverage);
  if (!is_listed) find_empty_slots(inputs, is_cluster, coverage);
  if (!missing.empty()) coverage.problem = missing;
  return coverage;
}

}  // namespace redraft::redis_link
