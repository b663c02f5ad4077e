#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "server/store/part.h"

namespace redraft::store {

// Builds a sequence of variable-length numbers and length-prefixed strings.
class Encoder {
 public:
  Encoder& number(std::uint64_t value) {
    put_number(out_, value);
    return *this;
  }
  // A negative number takes ten bytes.
  Encoder& signed_number(std::int64_t value) { return number(static_cast<std::uint64_t>(value)); }
  Encoder& flag(bool value) { return number(value ? 1 : 0); }
  Encoder& bytes(std::string_view value) {
    put_bytes(out_, value);
    return *this;
  }

  [[nodiscard]] std::size_t size() const { return out_.size(); }
  [[nodiscard]] std::string take() { return std::exchange(out_, {}); }

 private:
  std::string out_;
};

// Reads what an Encoder wrote. After a malformed field all reads return zero or an empty string, so the caller needs to
// check only once, at the end.
class Decoder {
 public:
  explicit Decoder(std::string_view bytes) : rest_(bytes) {}

  // Reads a number. One that is larger than `max` counts as malformed.
  std::uint64_t number(std::uint64_t max = ~std::uint64_t{0}) {
    std::uint64_t value = 0;
    ok_ = ok_ && take_number(rest_, value) && value <= max;
    return ok_ ? value : 0;
  }
  std::int64_t signed_number() { return static_cast<std::int64_t>(number()); }
  std::uint32_t number32(std::uint32_t max = ~std::uint32_t{0}) { return static_cast<std::uint32_t>(number(max)); }
  bool flag() { return number(1) != 0; }
  // Reads an enumerator that is not greater than `last`.
  template <class Enum>
  Enum enumerator(Enum last) {
    return static_cast<Enum>(number(static_cast<std::uint64_t>(last)));
  }
  // Reads the length of a list whose elements take at least one byte each.
  std::size_t count() { return static_cast<std::size_t>(number(rest_.size())); }
  std::string_view bytes() {
    std::string_view value;
    ok_ = ok_ && take_bytes(rest_, value);
    return ok_ ? value : std::string_view();
  }

  void fail() { ok_ = false; }
  [[nodiscard]] bool ok() const { return ok_; }
  // Returns true if everything so far was well-formed and there are bytes left.
  [[nodiscard]] bool more() const { return ok_ && !rest_.empty(); }
  // Returns true if everything was well-formed and no bytes are left.
  [[nodiscard]] bool done() const { return ok_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace redraft::store
