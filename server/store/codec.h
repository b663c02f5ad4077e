#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "server/store/part.h"

namespace redraft::store {

// A record lists its fields once, for both directions:
//
//   void fields(auto& codec) { codec(placed, at_most(slot, kSlotCount - 1), names); }
//   bool well_formed() const;  // optional: the decoder rejects a record for which it returns false
//
// A field is a number, a flag, a string, a pair, a record, or a container, which is written as a count and its
// elements. A decoded string_view refers into the input. A class with a layout of its own has the members
// `encode(Encoder&)` and `decode(Decoder&)` instead of `fields`.

// Builds a sequence of variable-length numbers and length-prefixed strings.
class Encoder {
 public:
  template <class... Fields>
  Encoder& operator()(const Fields&... fields) {
    (put(fields), ...);
    return *this;
  }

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
  template <class Field>
  void put(const Field& field) {
    if constexpr (std::is_integral_v<Field> || std::is_enum_v<Field>) {
      number(static_cast<std::uint64_t>(field));
    } else if constexpr (std::is_convertible_v<const Field&, std::string_view>) {
      bytes(field);
    } else if constexpr (requires { field.encode(*this); }) {
      field.encode(*this);
    } else if constexpr (requires { field.second; }) {
      (*this)(field.first, field.second);
    } else if constexpr (requires { field.size(); }) {
      number(field.size());
      for (const auto& element : field) put(element);
    } else if constexpr (!std::is_empty_v<Field>) {
      const_cast<Field&>(field).fields(*this);  // an encoder only reads the fields
    }
  }

  std::string out_;
};

// Reads what an Encoder wrote. After a malformed field all reads return zero or an empty string, so the caller needs to
// check only once, at the end.
class Decoder {
 public:
  explicit Decoder(std::string_view bytes) : rest_(bytes) {}

  // Reads into fields that have their default values. An enumerator needs `at_most`.
  template <class... Fields>
  Decoder& operator()(Fields&&... fields) {
    (get(fields), ...);
    return *this;
  }
  template <class Field>
  [[nodiscard]] Field read() {
    Field field{};
    get(field);
    return field;
  }
  // Reads one element, and adds it to the container unless it is malformed.
  template <class Container>
  void append_to(Container& container) {
    if constexpr (requires { typename Container::mapped_type; }) {
      auto entry = read<std::pair<typename Container::key_type, typename Container::mapped_type>>();
      if (ok_) container.insert(std::move(entry));
    } else {
      auto element = read<typename Container::value_type>();
      if (ok_) container.insert(container.end(), std::move(element));
    }
  }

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
  template <class Field>
  void get(Field& field) {
    if constexpr (std::is_unsigned_v<Field>) {
      field = static_cast<Field>(number(std::numeric_limits<Field>::max()));
    } else if constexpr (std::is_same_v<Field, std::int64_t>) {
      field = signed_number();
    } else if constexpr (std::is_convertible_v<const Field&, std::string_view>) {
      field = bytes();
    } else if constexpr (requires { field.decode(*this); }) {
      field.decode(*this);
    } else if constexpr (requires { field.second; }) {
      (*this)(field.first, field.second);
    } else if constexpr (requires { field.size(); }) {
      for (std::size_t left = count(); left > 0 && ok_; --left) append_to(field);
    } else if constexpr (!std::is_empty_v<Field>) {
      field.fields(*this);
      if constexpr (requires { field.well_formed(); }) ok_ = ok_ && field.well_formed();
    }
  }

  std::string_view rest_;
  bool ok_ = true;
};

template <class Number>
struct AtMost {
  Number& value;
  Number max;

  void encode(Encoder& to) const { to(value); }
  void decode(Decoder& from) { value = static_cast<Number>(from.number(static_cast<std::uint64_t>(max))); }
};
// A number or an enumerator that is malformed if it is greater than `max`.
template <class Number>
AtMost<Number> at_most(Number& value, std::type_identity_t<Number> max) {
  return {value, max};
}

template <class Container>
struct UntilEnd {
  Container& container;

  void encode(Encoder& to) const {
    for (const auto& element : container) to(element);
  }
  void decode(Decoder& from) {
    while (from.more()) from.append_to(container);
  }
};
// A last field that is a container without a count.
template <class Container>
UntilEnd<Container> until_end(Container& container) {
  return {container};
}

template <class Field>
struct IfSet {
  Field& field;

  void encode(Encoder& to) const {
    if (field != Field{}) to(field);
  }
  void decode(Decoder& from) {
    if (from.more()) from(field);
  }
};
// A last field that is left out if it is false or empty.
template <class Field>
IfSet<Field> if_set(Field& field) {
  return {field};
}

template <class... Fields>
[[nodiscard]] std::string encode(const Fields&... fields) {
  return Encoder()(fields...).take();
}

// Returns nothing unless the bytes are exactly one well-formed record.
template <class Record>
[[nodiscard]] std::optional<Record> decode(std::string_view bytes) {
  std::optional<Record> record = Record{};
  if (!Decoder(bytes)(*record).done()) record.reset();
  return record;
}

}  // namespace redraft::store
