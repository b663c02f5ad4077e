#include "server/replica/metrics/hot_keys.h"

#include <algorithm>
#include <functional>

#include "server/commands/scripts.h"
#include "server/store/slot.h"

namespace redraft::replica::local {

namespace {

constexpr std::size_t kCountersMax = 1024;
constexpr std::size_t kKeySizeMax = 4096;  // longer keys are ignored

// As in Redis, a script is charged to the keys that it declares.
bool names_keys(const commands::Command& command) {
  if (commands::is_script_call(command) || command.id == commands::CommandId::kWatch) return true;
  return (command.is(commands::kWrite) || command.is(commands::kReadonly)) &&
         !command.is(commands::kTouchesArbitraryKeys);
}

}  // namespace

void TopKeys::add(std::string_view key, std::uint64_t cost) {
  if (key.size() > kKeySizeMax) return;
  auto found = counters_.find(key);
  if (found != counters_.end()) {
    by_cost_.erase({found->second.cost, found->first});
  } else {
    std::uint64_t inherited = 0;
    if (counters_.size() >= kCountersMax) {
      const auto cheapest = by_cost_.begin();
      inherited = cheapest->first;
      const auto gone = counters_.find(cheapest->second);
      by_cost_.erase(cheapest);
      counters_.erase(gone);
    }
    found = counters_.emplace(std::string(key), Counter{inherited, inherited}).first;
  }
  found->second.cost += cost;
  by_cost_.emplace(found->second.cost, found->first);
}

std::vector<TopKeys::Key> TopKeys::first(std::size_t count) const {
  std::vector<Key> keys;
  for (const auto& [name, counter] : counters_) {
    if (counter.cost > counter.inherited) keys.emplace_back(name, counter.cost - counter.inherited);
  }
  std::ranges::stable_sort(keys, std::greater(), &Key::second);
  keys.resize(std::min(keys.size(), count));
  return keys;
}

void HotKeys::start(Wanted wanted, std::uint64_t wall_ms) {
  profile_.emplace();
  profile_->begin_ms = wall_ms;
  if (wanted.duration_ms != 0) profile_->end_ms = wall_ms + wanted.duration_ms;
  profile_->wanted = std::move(wanted);
}

void HotKeys::note_process(const ProcessView& process) {
  profile_->last_process_time = {process.user_cpu_us, process.system_cpu_us};
  if (!profile_->first_process_time) profile_->first_process_time = profile_->last_process_time;
}

void HotKeys::add(const commands::Command& command, std::span<const std::string_view> arguments, std::uint64_t taken_ns,
                  std::uint64_t bytes) {
  HotKeysProfile& profile = *profile_;
  std::vector<std::uint32_t> positions;
  if (names_keys(command)) commands::find_key_positions(command, arguments, positions);
  if (positions.empty()) return;
  const std::size_t named = positions.size();
  const std::vector<std::uint32_t>& slots = profile.wanted.slots;
  std::erase_if(positions, [&](std::uint32_t position) {
    return !slots.empty() && !std::ranges::binary_search(slots, store::slot_of(arguments[position]));
  });
  if (positions.empty()) return;
  profile.cpu_ns.selected += taken_ns;
  profile.net_bytes.selected += bytes;
  if (profile.seen++ % profile.wanted.ratio != 0) return;
  profile.cpu_ns.sampled += taken_ns;
  profile.net_bytes.sampled += bytes;
  for (const std::uint32_t position : positions) {
    if (profile.wanted.cpu) profile.by_cpu.add(arguments[position], taken_ns / named);
    if (profile.wanted.net) profile.by_net.add(arguments[position], bytes / named);
  }
}

}  // namespace redraft::replica::local
