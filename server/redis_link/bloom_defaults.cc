#include "server/redis_link/bloom_defaults.h"

#include <array>

#include "resp/number.h"
#include "server/commands/letter_case.h"

namespace redraft::redis_link {
namespace {

struct BloomSetting {
  const char* directive;
  std::string_view option;
  double usual;
};
constexpr std::string_view kExpansionOption = "EXPANSION";
constexpr auto kBloomSettings = std::to_array<BloomSetting>({{"bf-error-rate", "ERROR", 0.01},
                                                             {"bf-initial-size", "CAPACITY", 100},
                                                             {"bf-expansion-factor", kExpansionOption, 2}});

}  // namespace

BloomDefaults::BloomDefaults(const std::map<std::string, std::string>& settings) {
  for (const BloomSetting& setting : kBloomSettings) {
    const auto found = settings.find(setting.directive);
    if (found != settings.end() && resp::parse_double(found->second) != setting.usual) {
      options_.emplace(setting.option, found->second);
    }
  }
}

std::optional<std::vector<std::string_view>> BloomDefaults::apply(std::span<const std::string_view> words) const {
  constexpr std::size_t kPlainReserveSize = 4;
  if (options_.empty() || words.size() < 3) return std::nullopt;
  const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(words[0], name); };
  if (is("bf.reserve") && words.size() == kPlainReserveSize && options_.contains(kExpansionOption)) {
    return std::vector<std::string_view>{words[0], words[1],         words[2],
                                         words[3], kExpansionOption, options_.at(kExpansionOption)};
  }
  if (!is("bf.add") && !is("bf.madd") && !is("bf.insert")) return std::nullopt;
  // BF.INSERT ignores the options if the filter exists, and the command's own options override those before them.
  std::vector<std::string_view> insert{"BF.INSERT", words[1]};
  for (const auto& [option, value] : options_) insert.insert(insert.end(), {option, value});
  if (!is("bf.insert")) insert.emplace_back("ITEMS");
  insert.append_range(words.subspan(2));
  return insert;
}

}  // namespace redraft::redis_link
