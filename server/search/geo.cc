#include "server/search/geo.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr double kSphereRadiusMeters = 6372797.560856;  // as for GEODIST
constexpr double kLatitudeMax = 85.05112878;
constexpr double kRadiansPerDegree = std::numbers::pi / 180;

// A band is about 5.6 km wide.
std::uint64_t band_of(double latitude) {
  return static_cast<std::uint64_t>((std::clamp(latitude, -90.0, 90.0) + 90) * 20);
}

std::uint64_t key_in_band(std::uint64_t band, double longitude) {
  return band << 32 | static_cast<std::uint64_t>((std::clamp(longitude, -180.0, 180.0) + 180) * 1e7);
}

}  // namespace

std::optional<GeoPoint> GeoPoint::parse(std::string_view text) {
  if (text.size() > 128) return std::nullopt;
  text = trim_spaces(text);
  const std::size_t split = text.find(text.contains(',') ? ',' : ' ');
  if (split == std::string_view::npos) return std::nullopt;
  const std::optional<double> longitude = parse_number(trim_spaces(text.substr(0, split)));
  const std::optional<double> latitude = parse_number(trim_spaces(text.substr(split + 1)));
  if (!longitude || !latitude) return std::nullopt;
  const GeoPoint point{*longitude, *latitude};
  return point.is_valid() ? std::optional(point) : std::nullopt;
}

bool GeoPoint::is_valid() const {
  return std::fabs(longitude) <= 180 && std::fabs(latitude) <= kLatitudeMax;
}

std::uint64_t GeoPoint::key() const {
  return key_in_band(band_of(latitude), longitude);
}

// Uses the haversine formula.
bool GeoCircle::contains(GeoPoint point) const {
  const double north = std::sin((point.latitude - center.latitude) * kRadiansPerDegree / 2);
  const double east = std::sin((point.longitude - center.longitude) * kRadiansPerDegree / 2);
  const double narrowing = std::cos(center.latitude * kRadiansPerDegree) * std::cos(point.latitude * kRadiansPerDegree);
  const double haversine = std::min(1.0, north * north + narrowing * east * east);
  return 2 * kSphereRadiusMeters * std::asin(std::sqrt(haversine)) <= radius_meters;
}

std::vector<KeyRange> GeoCircle::key_ranges() const {
  constexpr std::uint64_t kBandsMax = 48;
  const double angle = radius_meters / kSphereRadiusMeters + 1e-7;  // the margin covers rounding errors
  const std::uint64_t first = band_of(center.latitude - angle / kRadiansPerDegree);
  const std::uint64_t last = band_of(center.latitude + angle / kRadiansPerDegree);
  if (last - first >= kBandsMax) return {{key_in_band(first, -180), key_in_band(last, 180)}};
  // The circle is now too small to reach a pole, so the sine is below 1.
  const double reach = std::asin(std::sin(angle) / std::cos(center.latitude * kRadiansPerDegree)) / kRadiansPerDegree;
  const double west = center.longitude - reach;
  const double east = center.longitude + reach;
  std::vector<KeyRange> ranges;
  for (std::uint64_t band = first; band <= last; ++band) {
    ranges.push_back({key_in_band(band, west), key_in_band(band, east)});
    if (west < -180) ranges.push_back({key_in_band(band, west + 360), key_in_band(band, 180)});
    if (east > 180) ranges.push_back({key_in_band(band, -180), key_in_band(band, east - 360)});
  }
  return ranges;
}

}  // namespace redraft::search
