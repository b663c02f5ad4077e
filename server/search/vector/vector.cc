#include "server/search/vector/vector.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <limits>

#include "base/check.h"
#include "base/little_endian.h"
#include "server/search/vector/half.h"
#include "server/search/vector/kernels.h"
#include "server/search/vector/planes.h"

namespace redraft::search {
namespace {

constexpr std::array<std::string_view, 6> kTypeNames = {"FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"};
constexpr std::array<std::size_t, 6> kElementSizes = {4, 8, 2, 2, 1, 1};
constexpr std::array<std::string_view, 3> kMetricNames = {"L2", "IP", "COSINE"};

template <class Enum>
std::optional<Enum> find_name(std::span<const std::string_view> names, std::string_view name) {
  const auto same = [](char given, char upper) { return (given >= 'a' ? given - ('a' - 'A') : given) == upper; };
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (std::ranges::equal(name, names[i], same)) return static_cast<Enum>(i);
  }
  return std::nullopt;
}

template <class Integer>
bool store_integer(char* at, double number) {
  const bool fits = number >= std::numeric_limits<Integer>::min() && number <= std::numeric_limits<Integer>::max();
  if (!fits || number != std::trunc(number)) return false;
  store_little(at, static_cast<Integer>(number));
  return true;
}

bool store_element(VectorType type, char* at, double number) {
  switch (type) {
    case VectorType::kFloat32:
      store_little(at, static_cast<float>(number));
      break;
    case VectorType::kFloat64:
      store_little(at, number);
      break;
    case VectorType::kFloat16:
      store_little(at, to_float16(static_cast<float>(number)));
      break;
    case VectorType::kBfloat16:
      store_little(at, to_bfloat16(static_cast<float>(number)));
      break;
    case VectorType::kInt8:
      return store_integer<std::int8_t>(at, number);
    case VectorType::kUint8:
      return store_integer<std::uint8_t>(at, number);
  }
  return true;
}

// Requires FLOAT32, FLOAT64 or BFLOAT16.
double load_wide_element(VectorType type, const char* at) {
  if (type == VectorType::kFloat64) return load_little<double>(at);
  return type == VectorType::kFloat32 ? load_little<float>(at) : from_bfloat16(load_little<std::uint16_t>(at));
}

// Multiplies a vector by the power of two that brings its largest element near 1. The direction stays the same.
void rescale(const VectorSpace& space, char* bytes) {
  const std::size_t size = element_size(space.type);
  double largest = 0;
  for (std::size_t i = 0; i < space.dimension; ++i) {
    largest = std::max(largest, std::fabs(load_wide_element(space.type, bytes + i * size)));
  }
  if (largest == 0 || std::isinf(largest)) return;
  const int exponent = std::ilogb(largest);
  for (std::size_t i = 0; i < space.dimension; ++i) {
    char* const at = bytes + i * size;
    store_element(space.type, at, std::ldexp(load_wide_element(space.type, at), -exponent));
  }
}

}  // namespace

std::optional<VectorType> parse_vector_type(std::string_view name) {
  return find_name<VectorType>(kTypeNames, name);
}

std::optional<Metric> parse_metric(std::string_view name) {
  return find_name<Metric>(kMetricNames, name);
}

std::string_view name_of(VectorType type) {
  return kTypeNames.at(static_cast<std::size_t>(type));
}

std::string_view name_of(Metric metric) {
  return kMetricNames.at(static_cast<std::size_t>(metric));
}

std::size_t element_size(VectorType type) {
  return kElementSizes.at(static_cast<std::size_t>(type));
}

Vector::Vector(const VectorSpace& space) : space_(space) {
  ensure(space.dimension >= 1 && space.dimension <= kVectorDimensionMax, "a vector's dimension was checked");
  blocks_.resize(block_count(space));
}

std::optional<Vector> Vector::from_blob(const VectorSpace& space, std::string_view blob) {
  if (blob.size() != space.blob_size()) return std::nullopt;
  Vector vector(space);
  std::memcpy(vector.blocks_.data(), blob.data(), blob.size());
  vector.prepare();
  return vector;
}

std::optional<Vector> Vector::from_numbers(const VectorSpace& space, std::span<const double> numbers) {
  if (numbers.size() != space.dimension) return std::nullopt;
  Vector vector(space);
  const std::size_t size = element_size(space.type);
  char* const bytes = reinterpret_cast<char*>(vector.blocks_.data());
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (!store_element(space.type, bytes + i * size, numbers[i])) return std::nullopt;
  }
  vector.prepare();
  return vector;
}

void Vector::prepare() {
  if (space_.metric == Metric::kCosine) compute_norm();
  if (!has_planes(space_)) return;
  planes_.resize(2 * plane_blocks(space_));
  plane_error_ = split_planes(blocks_, planes_.data(), planes_.data() + plane_blocks(space_));
}

void Vector::compute_norm() {
  const Kernel kernel = best_kernels().select(space_.type, Sum::kProducts);
  const VectorBlock* const self = blocks_.data();
  kernel(self, blocks_.size(), {&self, 1}, &squared_norm_);

  // The squares of very large or small elements overflow or vanish. The other types have too narrow a range for that.
  const bool wide = element_size(space_.type) >= 4 || space_.type == VectorType::kBfloat16;
  if (wide && (squared_norm_ < 0x1p-60 || squared_norm_ > 0x1p60)) {
    rescale(space_, reinterpret_cast<char*>(blocks_.data()));
    kernel(self, blocks_.size(), {&self, 1}, &squared_norm_);
  }
}

}  // namespace redraft::search
