#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace redraft::search {

// These numbers may be stored, so they never change.
enum class VectorType : std::uint8_t { kFloat32, kFloat64, kFloat16, kBfloat16, kInt8, kUint8 };
enum class Metric : std::uint8_t {
  kL2,      // the squared Euclidean distance
  kIp,      // 1 - the inner product
  kCosine,  // 1 - the cosine, from 0 to 2; 1 if either vector is zero
};

inline constexpr std::size_t kVectorDimensionMax = 32768;

// The names are those of FT.CREATE, such as "FLOAT32" and "COSINE". Parsing ignores case.
[[nodiscard]] std::optional<VectorType> parse_vector_type(std::string_view name);
[[nodiscard]] std::optional<Metric> parse_metric(std::string_view name);
[[nodiscard]] std::string_view name_of(VectorType type);
[[nodiscard]] std::string_view name_of(Metric metric);
[[nodiscard]] std::size_t element_size(VectorType type);

struct VectorSpace {
  VectorType type = VectorType::kFloat32;
  Metric metric = Metric::kL2;
  std::size_t dimension = 0;  // from 1 to kVectorDimensionMax

  [[nodiscard]] std::size_t blob_size() const { return dimension * element_size(type); }
  friend bool operator==(const VectorSpace&, const VectorSpace&) = default;
};

// The unit in which vectors are stored and compared. A vector's last block is padded with zeros.
struct alignas(64) VectorBlock {
  char bytes[64];
};

// How much sums with a vector's upper plane (planes.h) can differ from those with the vector.
struct PlaneError {
  double norm = 0;  // of the vector
  // The distance between the vector and its upper plane, plus a margin for the rounding of the kernels. It is infinite
  // if sums might overflow or vanish.
  double slack = 0;
};

// A vector of a document or a query, prepared for a VectorStore.
class Vector {
 public:
  // Reads little-endian elements. Fails unless the blob has `space.blob_size()` bytes.
  [[nodiscard]] static std::optional<Vector> from_blob(const VectorSpace& space, std::string_view blob);
  // Rounds the numbers of a JSON array to the element type. Fails unless there are `space.dimension` numbers, or if an
  // integer type cannot hold one of them exactly.
  [[nodiscard]] static std::optional<Vector> from_numbers(const VectorSpace& space, std::span<const double> numbers);

  [[nodiscard]] const VectorSpace& space() const { return space_; }
  [[nodiscard]] std::span<const VectorBlock> blocks() const { return blocks_; }
  // Returns the inner product of the vector with itself for Metric::kCosine, and 0 for the other metrics.
  [[nodiscard]] double squared_norm() const { return squared_norm_; }
  // If the space has planes (planes.h), returns the upper one followed by the lower one.
  [[nodiscard]] std::span<const VectorBlock> planes() const { return planes_; }
  [[nodiscard]] PlaneError plane_error() const { return plane_error_; }

 private:
  explicit Vector(const VectorSpace& space);
  void prepare();
  void compute_norm();

  VectorSpace space_;
  std::vector<VectorBlock> blocks_;
  double squared_norm_ = 0;
  std::vector<VectorBlock> planes_;
  PlaneError plane_error_;
};

[[nodiscard]] inline std::size_t block_count(const VectorSpace& space) {
  return (space.blob_size() + sizeof(VectorBlock) - 1) / sizeof(VectorBlock);
}

}  // namespace redraft::search
