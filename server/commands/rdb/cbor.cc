#include "server/commands/rdb/cbor.h"

#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

#include "server/commands/rdb/reader.h"

namespace redraft::rdb {
namespace {

enum class CborMajor : std::uint8_t { kUnsigned, kNegative, kBytes, kText, kArray, kMap, kTag, kSimple };

struct CborHead {
  CborMajor major = CborMajor::kUnsigned;
  std::uint64_t argument = 0;
  std::size_t width = 0;  // of the argument, if it follows the first byte
  bool is_indefinite = false;
};

std::uint64_t unsigned_of(std::string_view bytes, bool is_little_endian) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    value = value << 8 | static_cast<unsigned char>(bytes[is_little_endian ? bytes.size() - 1 - i : i]);
  }
  return value;
}

// Widens an IEEE 754 number of 2, 4 or 8 bytes, which is exact.
double double_of(std::uint64_t bits, std::size_t width) {
  if (width == 8) return std::bit_cast<double>(bits);
  if (width == 4) return static_cast<double>(std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
  const auto exponent = static_cast<int>(bits >> 10 & 31);
  const auto fraction = static_cast<double>(bits & 1023);
  if (exponent == 31) return std::numeric_limits<double>::infinity();  // or NaN; JSON has neither
  const double magnitude = exponent == 0 ? std::ldexp(fraction, -24) : std::ldexp(fraction + 1024, exponent - 25);
  return bits >> 15 == 0 ? magnitude : -magnitude;
}

class CborReader {
 public:
  CborReader(std::string_view bytes, json::Builder& to, store::Steps& steps) : from_(bytes), to_(to), steps_(steps) {}

  [[nodiscard]] bool read_all() {
    read_item();
    return from_.ok() && from_.at_end();
  }

 private:
  CborHead read_head() {
    const std::uint8_t first = from_.byte();
    const auto detail = static_cast<std::uint8_t>(first & 31);
    CborHead head{.major = static_cast<CborMajor>(first >> 5), .argument = detail, .is_indefinite = detail == 31};
    if (head.is_indefinite) {
      from_.expect(head.major >= CborMajor::kBytes && head.major <= CborMajor::kMap);
    } else if (detail >= 24 && from_.expect(detail < 28)) {
      head.width = std::size_t{1} << (detail - 24);
      head.argument = unsigned_of(from_.bytes(head.width), false);
    }
    return head;
  }

  // Counts down the children of a container, or looks for the mark that ends one of indefinite length.
  bool has_child(CborHead& container) {
    if (!from_.ok()) return false;
    if (!container.is_indefinite) return container.argument-- > 0;
    if (!from_.rest().starts_with('\xff')) return true;
    static_cast<void>(from_.byte());
    return false;
  }

  std::string_view read_string(CborHead head, CborMajor major) {
    if (!from_.expect(head.major == major)) return {};
    if (!head.is_indefinite) return from_.bytes(head.argument);
    scratch_.clear();
    while (has_child(head)) {
      const CborHead chunk = read_head();
      from_.expect(chunk.major == major && !chunk.is_indefinite);
      scratch_ += from_.bytes(chunk.argument);
      steps_.step();
    }
    return scratch_;
  }

  // The low five bits of the tags 64 to 87 say: floating point, signed, little-endian, and the width in two bits.
  void read_typed_array(std::uint64_t tag) {
    constexpr std::uint64_t kReserved = 76;
    if (!from_.expect(tag >= 64 && tag <= 87 && tag != kReserved)) return;
    const bool is_float = (tag & 16) != 0;
    const std::size_t width = std::size_t{is_float ? 2u : 1u} << (tag & 3);
    std::string_view bytes = read_string(read_head(), CborMajor::kBytes);
    if (!from_.expect(width <= 8 && bytes.size() % width == 0)) return;
    to_.begin_array();
    for (; !bytes.empty() && !to_.failed(); bytes.remove_prefix(width)) {
      const std::uint64_t bits = unsigned_of(bytes.substr(0, width), (tag & 4) != 0);
      const std::size_t unused = 64 - 8 * width;
      if (is_float) {
        to_.number(double_of(bits, width));
      } else if ((tag & 8) != 0) {
        to_.integer(static_cast<std::int64_t>(bits << unused) >> unused);
      } else {
        to_.unsigned_integer(bits);
      }
      steps_.step();
    }
    to_.end_array();
  }

  void read_simple(const CborHead& head) {
    enum : std::uint8_t { kFalse = 20, kTrue = 21, kNull = 22 };
    if (head.width > 1) return to_.number(double_of(head.argument, head.width));
    from_.expect(head.width == 0 && head.argument >= kFalse && head.argument <= kNull);
    head.argument == kNull ? to_.null() : to_.boolean(head.argument == kTrue);
  }

  // The builder's limit on the depth bounds the recursion.
  void read_item() {
    CborHead head = read_head();
    if (!from_.expect(!to_.failed())) return;
    steps_.step();
    switch (head.major) {
      case CborMajor::kUnsigned:
        return to_.unsigned_integer(head.argument);
      case CborMajor::kNegative:
        from_.expect(head.argument >> 63 == 0);
        return to_.integer(static_cast<std::int64_t>(~head.argument));
      case CborMajor::kBytes:
        return from_.fail();
      case CborMajor::kText:
        return to_.string(read_string(head, CborMajor::kText));
      case CborMajor::kArray:
        to_.begin_array();
        while (has_child(head)) read_item();
        return to_.end_array();
      case CborMajor::kMap:
        to_.begin_object();
        while (has_child(head)) {
          to_.name(read_string(read_head(), CborMajor::kText));
          read_item();
        }
        return to_.end_object();
      case CborMajor::kTag:
        return read_typed_array(head.argument);
      case CborMajor::kSimple:
        return read_simple(head);
    }
  }

  Reader from_;
  json::Builder& to_;
  store::Steps& steps_;
  std::string scratch_;
};

}  // namespace

bool read_cbor(std::string_view bytes, json::Builder& to, store::Steps& steps) {
  return CborReader(bytes, to, steps).read_all();
}

}  // namespace redraft::rdb
