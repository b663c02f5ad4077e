#include "server/replica/local/key_sizes.h"

#include <algorithm>
#include <bit>

#include "server/store/key.h"

namespace redraft::replica::local {

namespace {

// In the order of KeySizes::kNames.
constexpr std::array kHistogramTypes{store::Type::kString, store::Type::kList, store::Type::kSet,
                                     store::Type::kSortedSet, store::Type::kHash};

std::string size_bucket_label(std::size_t bit_width) {
  if (bit_width == 0) return "0";
  const std::size_t exponent = bit_width - 1;
  std::string label = std::to_string(1U << (exponent % 10));
  if (exponent >= 10) label += std::string_view("KMGTPE")[exponent / 10 - 1];
  return label;
}

}  // namespace

void KeySizes::add(const store::Key& key) {
  const auto* const type = std::ranges::find(kHistogramTypes, key.type());
  if (type == kHistogramTypes.end()) return;
  const std::uint64_t size = key.size();
  ++counts_[static_cast<std::size_t>(type - kHistogramTypes.begin())][static_cast<std::size_t>(std::bit_width(size))];
}

std::vector<std::pair<std::string_view, std::string>> KeySizes::lines() const {
  std::vector<std::pair<std::string_view, std::string>> result;
  for (std::size_t type = 0; type < kNames.size(); ++type) {
    std::string histogram;
    for (std::size_t bucket = 0; bucket < counts_[type].size(); ++bucket) {
      if (counts_[type][bucket] == 0) continue;
      if (!histogram.empty()) histogram += ',';
      histogram += size_bucket_label(bucket) + '=' + std::to_string(counts_[type][bucket]);
    }
    if (!histogram.empty()) result.emplace_back(kNames[type], std::move(histogram));
  }
  return result;
}

}  // namespace redraft::replica::local
