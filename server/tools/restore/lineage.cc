#include "server/tools/restore/lineage.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <span>

#include "base/check.h"
#include "base/crc32c.h"
#include "server/net/clock.h"
#include "server/net/entropy.h"

namespace redraft::tools {
namespace {

// The positions of the hexadecimal digits in an id. The first digits are random.
constexpr std::size_t kBornAt = 4;
constexpr std::size_t kFamilyAt = 16;
constexpr std::size_t kSinceAt = 26;
constexpr std::size_t kChecksumAt = 38;
constexpr std::size_t kGroupIdDigits = 40;
constexpr std::uint64_t kLineageTimeMax_ms = std::uint64_t{1} << 42U;  // in the year 2109

std::uint64_t parse_hex_digits(std::string_view digits) {
  std::uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return number;
}

// Returns the digits from kBornAt on.
std::string digits_of(const Lineage& lineage) {
  const std::string facts = fmt::format("{:012x}{}{:012x}", lineage.born_ms, lineage.family, lineage.since_ms);
  return fmt::format("{}{:02x}", facts, crc32c(facts) & 0xffU);
}

}  // namespace

Lineage Lineage::of(std::string_view group) {
  if (group.size() != kGroupIdDigits) return {};
  const Lineage read{std::string(group.substr(kFamilyAt, kSinceAt - kFamilyAt)),
                     parse_hex_digits(group.substr(kBornAt, kFamilyAt - kBornAt)),
                     parse_hex_digits(group.substr(kSinceAt, kChecksumAt - kSinceAt))};
  const bool is_plausible = read.since_ms <= read.born_ms && read.born_ms < kLineageTimeMax_ms;
  return is_plausible && group.substr(kBornAt) == digits_of(read) ? read : Lineage{read.family};
}

replica::NewNames names_of_successor(std::string_view source, std::optional<std::uint64_t> restored_ms) {
  replica::NewNames names{};
  net::random_bytes(std::span(reinterpret_cast<char*>(names.data()), names.size()));
  Lineage lineage = Lineage::of(source);
  // A successor is younger than its source and than its data, even if this machine's clock is behind.
  lineage.born_ms = std::max({net::read_clocks().wall_ms, lineage.born_ms + 1, restored_ms.value_or(0) + 1});
  lineage.since_ms = restored_ms.value_or(lineage.born_ms);
  if (lineage.family.empty() || std::max(lineage.born_ms, lineage.since_ms) >= kLineageTimeMax_ms) return names;
  const std::string digits = digits_of(lineage);
  ensure(kBornAt + digits.size() == kGroupIdDigits, "the lineage fills the id after its random digits");
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    names.at((kBornAt + at) / 2) = static_cast<std::uint8_t>(parse_hex_digits(digits.substr(at, 2)));
  }
  return names;
}

}  // namespace redraft::tools
