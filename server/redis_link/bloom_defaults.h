#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::redis_link {

// A Redis sends BF commands to its replicas without the defaults that it has used to create a filter. This class adds
// them, so that the filter has the same size here.
class BloomDefaults {
 public:
  static constexpr std::string_view kPattern = "bf-*";

  BloomDefaults() = default;
  // `settings` is the source's reply to CONFIG GET with kPattern.
  explicit BloomDefaults(const std::map<std::string, std::string>& settings);

  // Returns the command with explicit options, or nothing if it needs none. The result refers to this object.
  [[nodiscard]] std::optional<std::vector<std::string_view>> apply(std::span<const std::string_view> words) const;

 private:
  std::map<std::string_view, std::string> options_;  // of BF.INSERT; only those that differ from the usual defaults
};

}  // namespace redraft::redis_link
