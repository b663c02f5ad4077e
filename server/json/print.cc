#include "server/json/print.h"

#include <charconv>
#include <cmath>

#include "base/hex.h"
#include "resp/number.h"
#include "server/json/pieces.h"
#include "server/json/tokens.h"

namespace redraft::json {

bool print_break(const Format& format, std::size_t level, std::size_t size_max, std::string& to) {
  if (to.size() + format.newline.size() + level * format.indent.size() > size_max) return false;
  to += format.newline;
  for (std::size_t i = 0; i < level && !format.indent.empty(); ++i) to += format.indent;
  return true;
}

bool print(const Value& value, const Format& format, std::size_t level, std::size_t size_max, std::string& to,
           Budget* budget) {
  const auto print_piece = [&](std::string_view piece) {
    const char* const end = piece.data() + piece.size();
    for (const char* at = piece.data(); at != end;) {
      const std::size_t before = to.size();
      const char* const token = at++;
      if (*token == ':') {
        to.append(":").append(format.space);
      } else if (*token == ']' || *token == '}') {
        if (!print_break(format, --level, size_max, to)) return false;
        to += *token;
      } else if (*token != ',' && *token != '[' && *token != '{') {
        at = skip_scalar(token, end, budget);
        append_long(to, {token, at}, budget);
      } else if (*token != ',' && (*at == ']' || *at == '}')) {
        to.append(token, ++at);
      } else {
        to += *token;
        if (!print_break(format, *token == ',' ? level : ++level, size_max, to)) return false;
      }
      if (budget != nullptr) budget->spend((to.size() - before + 8) / 16);
      if (to.size() > size_max) return false;
    }
    if (budget != nullptr) budget->spend_on_text(piece.size());
    return true;
  };
  const Position end = value.end(budget);
  if (!format.compact()) return for_each_piece(value.pages(), value.begin(), end, print_piece);
  const std::size_t size = distance(value.pages(), value.begin(), end);
  if (to.size() + size > size_max) return false;
  reserve_more(to, size, budget);
  append_between(value.pages(), value.begin(), end, to, budget);
  return true;
}

void print_integer(std::int64_t value, std::string& to) {
  char digits[resp::kIntegerTextMax];
  to.append(digits, resp::format_int64(value, digits));
}

// The C++ standard defines the shortest digits exactly, so every library produces the same ones. They are laid out in
// decimal notation from 1e-5 to below 1e16, always with a fraction, and otherwise with an exponent.
void print_double(double value, std::string& to) {
  if (std::signbit(value)) to += '-';
  char text[32];
  char* const end = std::to_chars(text, text + sizeof text, std::fabs(value), std::chars_format::scientific).ptr;
  const std::string_view scientific(text, end);  // d[.ddd]e±dd
  const std::size_t e = scientific.rfind('e');
  int exponent = 0;
  std::from_chars(text + e + (text[e + 1] == '+' ? 2 : 1), end, exponent);
  const std::string_view fraction = e == 1 ? std::string_view() : scientific.substr(2, e - 2);
  if (exponent < -5 || exponent >= 16) {
    to.append(scientific.substr(0, e + 1));
    return print_integer(exponent, to);
  }
  if (exponent < 0) {
    to.append("0.").append(static_cast<std::size_t>(-exponent - 1), '0').append(1, text[0]).append(fraction);
    return;
  }
  const auto whole = static_cast<std::size_t>(exponent);
  to.append(1, text[0]).append(fraction.substr(0, whole));
  if (fraction.size() > whole) {
    to.append(".").append(fraction.substr(whole));
  } else {
    to.append(whole - fraction.size(), '0').append(".0");
  }
}

void print_string(std::string_view bytes, std::string& to) {
  to += '"';
  escape(bytes, to);
  to += '"';
}

namespace {

constexpr std::string_view kEscapedBytes = "\"\\\b\f\n\r\t";
constexpr std::string_view kEscapeLetters = "\"\\bfnrt";

}  // namespace

void escape(std::string_view bytes, std::string& to) {
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && c != '"' && c != '\\') {
      to += c;
    } else if (const std::size_t known = kEscapedBytes.find(c); known != std::string_view::npos) {
      to.append(1, '\\').append(1, kEscapeLetters[known]);
    } else {
      to.append("\\u00").append(1, kHexDigits[byte >> 4]).append(1, kHexDigits[byte & 15]);
    }
  }
}

void unescape(std::string_view canonical, std::string& to, const Budget* budget) {
  reserve_more(to, canonical.size(), budget);
  for (std::size_t yielded = to.size();;) {
    if (budget != nullptr && to.size() - yielded >= kSliceBytes) {
      budget->yield();
      yielded = to.size();
    }
    const std::size_t backslash = canonical.find('\\');
    append_long(to, canonical.substr(0, backslash), budget);
    if (backslash == std::string_view::npos) return;
    canonical.remove_prefix(backslash + 1);
    if (canonical.front() == 'u') {
      unsigned byte = 0;
      std::from_chars(canonical.data() + 1, canonical.data() + 5, byte, 16);
      to += static_cast<char>(byte);
      canonical.remove_prefix(5);
    } else {
      to += kEscapedBytes[kEscapeLetters.find(canonical.front())];
      canonical.remove_prefix(1);
    }
  }
}

}  // namespace redraft::json
