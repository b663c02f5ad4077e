#include "server/replica/clients/cross_shard/info_totals.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "resp/number.h"
#include "resp/reply_reader.h"
#include "server/commands/letter_case.h"
#include "server/replica/local/info_page.h"

namespace redraft::replica {
namespace {

constexpr auto kSectionsWithTotals = std::to_array<std::string_view>(
    {"clients", "memory", "persistence", "stats", "cpu", "commandstats", "errorstats", "latencystats", "keysizes"});

enum class InfoRule : std::uint8_t { kSum, kOwn, kLargest, kSmallest, kFailure };

// The first of these that begins a field's name decides. Any other field is summed, except in the section Persistence.
constexpr auto kInfoRules = std::to_array<std::pair<std::string_view, InfoRule>>({
    {"maxclients", InfoRule::kOwn},
    {"maxmemory_policy", InfoRule::kOwn},
    {"mem_allocator", InfoRule::kOwn},
    {"paused_", InfoRule::kOwn},
    {"proxied_clients", InfoRule::kOwn},
    {"proxy_error", InfoRule::kOwn},
    {"total_system_memory", InfoRule::kOwn},
    {"number_of_functions", InfoRule::kOwn},
    {"number_of_libraries", InfoRule::kOwn},
    {"allocator_frag_ratio", InfoRule::kOwn},
    {"rss_overhead_ratio", InfoRule::kOwn},
    {"expired_stale_perc", InfoRule::kOwn},
    {"client_recent_max_", InfoRule::kLargest},
    {"used_memory_peak_time", InfoRule::kLargest},
    {"number_of_cached_scripts", InfoRule::kLargest},
    {"instantaneous_eventloop_duration_usec", InfoRule::kLargest},
    {"slowlog_commands_time_ms_max", InfoRule::kLargest},
    {"latency_percentiles_usec_", InfoRule::kLargest},
    // A proxied client's keyspace channels and tracked prefixes are on all shards.
    {"pubsub_channels", InfoRule::kLargest},
    {"pubsub_patterns", InfoRule::kLargest},
    {"tracking_total_prefixes", InfoRule::kLargest},
    {"rdb_changes_since_last_save", InfoRule::kSum},
    {"aof_current_size", InfoRule::kSum},
    {"rdb_bgsave_in_progress", InfoRule::kLargest},
    {"rdb_saves_consecutive_failures", InfoRule::kLargest},
    {"rdb_last_save_time", InfoRule::kSmallest},
    {"rdb_last_bgsave_status", InfoRule::kFailure},
    {"aof_last_bgrewrite_status", InfoRule::kFailure},
    {"aof_last_write_status", InfoRule::kFailure},
});

// The fields that are computed from two totals. A name that ends with "_perc" is a percentage.
struct InfoRatio {
  std::string_view name;
  std::string_view part;
  std::string_view whole;
};
constexpr auto kInfoRatios = std::to_array<InfoRatio>({
    {"used_memory_peak_perc", "used_memory", "used_memory_peak"},
    {"used_memory_dataset_perc", "used_memory_dataset", "used_memory"},
    {"allocator_rss_ratio", "allocator_resident", "allocator_allocated"},
    {"mem_fragmentation_ratio", "used_memory_rss", "used_memory"},
    {"avg_pipeline_length", "avg_pipeline_length_sum", "avg_pipeline_length_cnt"},
    {"usec_per_call", "usec", "calls"},
});

// Returns true for the statistics of a command that the proxy sends to every leader, such as "cmdstat_slowlog|get".
bool counts_on_every_leader(std::string_view name) {
  name.remove_prefix(name.find('_') + 1);
  const std::array words{name.substr(0, name.find('|')), name.substr(name.find('|') + 1)};
  const commands::Command* const command = commands::find_command(words);
  return command != nullptr && command->reach == commands::Reach::kEveryLeader;
}

InfoRule info_rule(std::string_view section, std::string_view name) {
  if (section == "Commandstats" && counts_on_every_leader(name)) return InfoRule::kLargest;
  for (const auto& [start, rule] : kInfoRules) {
    if (name.starts_with(start)) return rule;
  }
  return section == "Persistence" ? InfoRule::kOwn : InfoRule::kSum;
}

// Named values in the order of their first appearance: the fields of a section, or the parts of "calls=1,usec=2".
class InfoValues {
 public:
  InfoValues() = default;
  InfoValues(std::string_view text, char between, char after_name) {
    while (!text.empty()) {
      std::string_view item = text.substr(0, text.find(between));
      text.remove_prefix(std::min(item.size() + 1, text.size()));
      if (item.ends_with('\r')) item.remove_suffix(1);
      const std::size_t split = item.find(after_name);
      if (split != std::string_view::npos) (*this)[item.substr(0, split)] = item.substr(split + 1);
    }
  }

  std::string& operator[](std::string_view name) {
    const auto [found, is_new] = positions_.try_emplace(std::string(name), items_.size());
    if (is_new) items_.emplace_back(name, "");
    return items_[found->second].second;
  }
  [[nodiscard]] std::string_view find(std::string_view name) const {
    const auto found = positions_.find(name);
    return found == positions_.end() ? std::string_view() : items_[found->second].second;
  }
  [[nodiscard]] const std::vector<std::pair<std::string, std::string>>& items() const { return items_; }

  // Computes the ratios and the sizes in human form again.
  void derive() {
    constexpr std::string_view kHuman = "_human";
    for (auto& [name, value] : items_) {
      if (name.ends_with(kHuman)) {
        value = local::human(resp::parse_uint64(find(name.substr(0, name.size() - kHuman.size()))).value_or(0));
      }
      const auto* const ratio = std::ranges::find(kInfoRatios, name, &InfoRatio::name);
      if (ratio == kInfoRatios.end()) continue;
      const double whole = resp::parse_double(find(ratio->whole)).value_or(0);
      const double quotient = whole > 0 ? resp::parse_double(find(ratio->part)).value_or(0) / whole : 0;
      value = name.ends_with("_perc") ? local::fixed(quotient * 100, 2) + "%" : local::fixed(quotient, 2);
    }
  }

 private:
  std::vector<std::pair<std::string, std::string>> items_;
  std::map<std::string, std::size_t, std::less<>> positions_;
};

std::string combine_info_numbers(InfoRule rule, std::string_view total, std::string_view value) {
  if (total.empty() || (rule == InfoRule::kFailure && value != "ok")) return std::string(value);
  const std::optional<double> left = resp::parse_double(total);
  const std::optional<double> right = resp::parse_double(value);
  if (!left || !right) return std::string(total);
  if (rule != InfoRule::kSum) return std::string((*left < *right) == (rule == InfoRule::kLargest) ? value : total);
  const std::size_t point = value.find('.');
  if (point != std::string_view::npos) return local::fixed(*left + *right, static_cast<int>(value.size() - point - 1));
  const std::uint64_t first = resp::parse_uint64(total).value_or(0);
  return std::to_string(first + std::min(resp::parse_uint64(value).value_or(0), UINT64_MAX - first));
}

// Orders the buckets of a histogram, whose names are like "512" and "1K".
std::pair<std::size_t, std::size_t> bucket_order(const std::pair<std::string, std::string>& bucket) {
  const std::size_t unit = std::string_view("KMGTPE").find(bucket.first.back()) + 1;
  return {unit, resp::parse_uint64(bucket.first.substr(0, bucket.first.find_first_of("KMGTPE"))).value_or(0)};
}

std::string combine_info_values(std::string_view section, InfoRule rule, std::string_view total,
                                std::string_view value) {
  if (!value.contains('=')) return combine_info_numbers(rule, total, value);
  InfoValues parts(total, ',', '=');
  const InfoValues added(value, ',', '=');
  for (const auto& [name, number] : added.items()) {
    parts[name] = combine_info_numbers(name.ends_with("_max") ? InfoRule::kLargest : rule, parts.find(name), number);
  }
  parts.derive();
  std::vector<std::pair<std::string, std::string>> ordered = parts.items();
  if (section == "Keysizes") std::ranges::sort(ordered, {}, bucket_order);
  std::string text;
  for (const auto& [name, number] : ordered) text.append(text.empty() ? "" : ",").append(name + '=' + number);
  return text;
}

// Returns the lines of the section with this title, without its heading.
std::string_view info_section(std::string_view info, std::string_view title) {
  const std::string heading = "# " + std::string(title) + "\r\n";
  const std::size_t begin = info.find(heading);
  if (begin == std::string_view::npos) return {};
  info.remove_prefix(begin + heading.size());
  return info.starts_with("\r\n") ? std::string_view() : info.substr(0, info.find("\r\n\r\n"));
}

std::string section_with_totals(std::string_view title, std::string_view own, std::span<const std::string> shards) {
  InfoValues fields(own, '\n', ':');
  const auto is_own = [title](std::string_view name) { return info_rule(title, name) == InfoRule::kOwn; };
  const InfoValues own_fields = fields;
  for (const auto& [name, value] : own_fields.items()) {
    if (!is_own(name)) fields[name].clear();
  }
  for (const std::string& shard : shards) {
    const InfoValues added(info_section(shard, title), '\n', ':');
    for (const auto& [name, value] : added.items()) {
      if (!is_own(name)) fields[name] = combine_info_values(title, info_rule(title, name), fields.find(name), value);
    }
  }
  if (!shards.empty()) fields.derive();
  std::string text;
  for (const auto& [name, value] : fields.items()) {
    if (!value.empty() || !shards.empty()) text.append(name + ':' + value + "\r\n");
  }
  return text;
}

}  // namespace

bool has_totals(std::string_view section) {
  return std::ranges::any_of(
      kSectionsWithTotals, [section](std::string_view name) { return commands::equals_ignoring_case(section, name); });
}

std::string with_totals_of(std::span<const ShardReply> answers, std::string_view info) {
  std::vector<std::string> shards;
  for (const ShardReply& answer : answers) {
    resp::ReplyRead read = resp::read_reply(answer.text.substr(resp::read_reply(answer.text).consumed));
    if (read.outcome == resp::ReplyRead::Outcome::kReply) shards.push_back(std::move(read.reply.text));
  }
  std::string text;
  while (info.starts_with("# ")) {
    const std::string_view heading = info.substr(0, info.find('\n') + 1);
    const std::size_t next = info.find("\r\n# ", heading.size());
    const std::string_view lines = info.substr(0, next).substr(heading.size());
    const std::string_view title = heading.substr(2, heading.size() - 4);
    text.append(heading).append(has_totals(title) ? section_with_totals(title, lines, shards) : std::string(lines));
    if (next == std::string_view::npos) return text;
    text += "\r\n";
    info.remove_prefix(next + 2);
  }
  return text.append(info);
}

}  // namespace redraft::replica
