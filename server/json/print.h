#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "server/json/value.h"

namespace redraft::json {

// The INDENT, NEWLINE and SPACE options of JSON.GET.
struct Format {
  std::string_view indent = {};
  std::string_view newline = {};
  std::string_view space = {};
  [[nodiscard]] bool compact() const { return indent.empty() && newline.empty() && space.empty(); }
};

// Appends the value's text, indented as if it stood inside `level` containers. Returns false and stops early when `to`
// has grown beyond `size_max`. `Value::append_text` is the short way to compact text.
[[nodiscard]] bool print(const Value& value, const Format& format, std::size_t level, std::size_t size_max,
                         std::string& to, Budget* budget = nullptr);
// Appends the line break and the indentation before a child or a closing bracket, with the same limit.
[[nodiscard]] bool print_break(const Format& format, std::size_t level, std::size_t size_max, std::string& to);

// These functions append the canonical text of a scalar.
void print_integer(std::int64_t value, std::string& to);
void print_double(double value, std::string& to);  // requires a finite value
void print_string(std::string_view bytes, std::string& to);

// Convert between a string's bytes and its canonical text without the quotes.
void escape(std::string_view bytes, std::string& to);
void unescape(std::string_view canonical, std::string& to, const Budget* budget = nullptr);

}  // namespace redraft::json
