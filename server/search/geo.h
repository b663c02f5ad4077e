#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "server/search/index/number_tree.h"

namespace redraft::search {

// In degrees.
struct GeoPoint {
  double longitude = 0;
  double latitude = 0;

  // Reads "longitude,latitude", or the two numbers with a space between them.
  [[nodiscard]] static std::optional<GeoPoint> parse(std::string_view text);
  // The limits are those of GEOADD.
  [[nodiscard]] bool is_valid() const;
  // Returns the key in a NumberTree, which sorts by bands of latitude and then by longitude.
  [[nodiscard]] std::uint64_t key() const;
};

struct GeoCircle {
  GeoPoint center;
  double radius_meters = 0;

  [[nodiscard]] bool contains(GeoPoint point) const;
  // Returns a few dozen disjoint ranges at most, which have the keys of all points in the circle.
  [[nodiscard]] std::vector<KeyRange> key_ranges() const;
};

}  // namespace redraft::search
