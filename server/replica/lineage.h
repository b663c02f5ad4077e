#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/crc32c.h"

namespace redraft::replica {

// Where a group's data came from. A restored or recovered group has this in its id, which is in every snapshot, in the
// name of every archive folder, and in what a node tells a proxy (docs/internals/shard-backups.md, "Lineage").
struct Lineage {
  std::string family;          // the same for a bootstrapped group and for all groups that were made from its data
  std::uint64_t born_ms = 0;   // when the group was restored or recovered; 0 for the first of a family
  std::uint64_t since_ms = 0;  // up to this time, its history is that of its source

  // Takes a group's id in hex.
  [[nodiscard]] static Lineage of(std::string_view group) {
    if (group.size() != kGroupIdDigits) return {};
    const Lineage read{std::string(group.substr(kFamilyAt, kSinceAt - kFamilyAt)),
                       parse_hex(group.substr(kBornAt, kFamilyAt - kBornAt)),
                       parse_hex(group.substr(kSinceAt, kChecksumAt - kSinceAt))};
    return read.is_plausible() && group.substr(kBornAt) == read.digits() ? read : Lineage{read.family};
  }

  // A recovered group replaces its source, while a restored one may run beside it.
  [[nodiscard]] bool is_recovered() const { return born_ms != 0 && since_ms == born_ms; }
  [[nodiscard]] bool is_later_than(const Lineage& other) const {
    return family == other.family && born_ms > other.born_ms;
  }

  // Turns the random bytes `id` into the id of a group that gets this group's data at `now_ms`: its state of
  // `restored_ms`, or without that time its log after a forced recovery.
  void name_successor(std::span<std::uint8_t> id, std::uint64_t now_ms,
                      std::optional<std::uint64_t> restored_ms) const {
    // A successor is younger than its source and than its data, even if this machine's clock is behind.
    const std::uint64_t birth_ms = std::max({now_ms, born_ms + 1, restored_ms.value_or(0) + 1});
    const Lineage successor{family, birth_ms, restored_ms.value_or(birth_ms)};
    if (family.empty() || !successor.is_plausible()) return;
    const std::string text = successor.digits();
    ensure(kBornAt + text.size() == kGroupIdDigits && 2 * id.size() >= kGroupIdDigits,
           "the lineage fills the id after its random digits");
    for (std::size_t at = 0; at < text.size(); at += 2) {
      id[(kBornAt + at) / 2] = static_cast<std::uint8_t>(parse_hex(text.substr(at, 2)));
    }
  }

 private:
  // The positions of the hexadecimal digits in an id. The first digits are random.
  static constexpr std::size_t kBornAt = 4;
  static constexpr std::size_t kFamilyAt = 16;
  static constexpr std::size_t kSinceAt = 26;
  static constexpr std::size_t kChecksumAt = 38;
  static constexpr std::size_t kGroupIdDigits = 40;
  static constexpr std::uint64_t kTimeMax_ms = std::uint64_t{1} << 42U;  // in the year 2109

  [[nodiscard]] static std::uint64_t parse_hex(std::string_view text) {
    std::uint64_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number, 16);
    return number;
  }
  [[nodiscard]] bool is_plausible() const { return since_ms <= born_ms && born_ms < kTimeMax_ms; }
  // Returns the digits from kBornAt on.
  [[nodiscard]] std::string digits() const {
    const std::string facts = fmt::format("{:012x}{}{:012x}", born_ms, family, since_ms);
    return fmt::format("{}{:02x}", facts, crc32c(facts) & 0xffU);
  }
};

}  // namespace redraft::replica
