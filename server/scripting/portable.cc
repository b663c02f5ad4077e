#include "server/scripting/portable.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include <lua5.1/lua.hpp>

#include "resp/subnormal.h"

namespace redraft::scripting {
namespace {

thread_local std::uint64_t formatting_work = 0;

int format_lua_number(char* into, std::size_t size, double number) {
  const bool is_plain_integer = number >= 1 && number < 1e14 && number == std::floor(number);
  formatting_work += is_plain_integer ? 10 : 80;
  if (!is_plain_integer) return std::snprintf(into, size, LUA_NUMBER_FMT, portable_nan(number));
  char* const end = std::to_chars(into, into + size - 1, static_cast<std::int64_t>(number)).ptr;
  *end = '\0';
  return static_cast<int>(end - into);
}

constexpr double kTwoToThe63 = 0x1p63;
// A NaN with this payload bit was parsed from text, so its sign is the same on every processor.
constexpr std::uint64_t kParsed = std::uint64_t{1} << 50;

// These convert as x86-64 does. For a number that is out of range, arm64 would give the nearest integer instead.
std::int64_t to_signed(double number) {
  const bool fits = number >= -kTwoToThe63 && number < kTwoToThe63;
  return fits ? static_cast<std::int64_t>(number) : std::numeric_limits<std::int64_t>::min();
}

std::uint64_t to_unsigned(double number) {
  if (!(number >= kTwoToThe63)) return static_cast<std::uint64_t>(to_signed(number));
  return static_cast<std::uint64_t>(to_signed(number - kTwoToThe63)) ^ std::uint64_t{1} << 63;
}

int to_int(double number) {
  return number > -0x1p31 - 1 && number < 0x1p31 ? static_cast<int>(number) : std::numeric_limits<int>::min();
}

// Returns the position of the conversion letter of the specification whose flags begin at `at`. Returns the size of
// the format if Lua would reject the specification.
std::size_t conversion_position(std::string_view format, std::size_t at) {
  const auto skip = [&](std::string_view characters, std::size_t most) {
    const std::size_t count = std::min(format.find_first_not_of(characters, at), format.size()) - at;
    at = count > most ? format.size() : at + count;
  };
  skip("-+ #0", 5);
  skip("0123456789", 2);
  if (at < format.size() && format[at] == '.') {
    ++at;
    skip("0123456789", 2);
  }
  return at;
}

// Replaces the argument of one conversion if its text would depend on the processor. An integer that no double can
// stand for becomes a string, and the function then returns true.
bool replace_argument(lua_State* lua, int index, std::string_view specification) {
  const char conversion = specification.back();
  if (conversion == 's' || conversion == 'q' || lua_isnumber(lua, index) == 0) return false;
  const double number = lua_tonumber(lua, index);
  const bool is_unsigned = std::string_view("ouxX").contains(conversion);
  if (is_unsigned && !(number >= 0 && number < 2 * kTwoToThe63)) {
    const std::string format = std::string(specification.substr(0, specification.size() - 1)) + "ll" + conversion;
    std::array<char, 128> text{};
    std::snprintf(text.data(), text.size(), format.c_str(), static_cast<unsigned long long>(to_unsigned(number)));
    lua_pushstring(lua, text.data());
    lua_replace(lua, index);
    return true;
  }
  const bool is_signed = conversion == 'd' || conversion == 'i';
  lua_pushnumber(lua, is_signed           ? static_cast<double>(to_signed(number))
                      : conversion == 'c' ? to_int(number)
                                          : portable_nan(number));
  lua_replace(lua, index);
  return false;
}

}  // namespace

std::uint64_t take_formatting_work() {
  return std::exchange(formatting_work, 0);
}

double portable_nan(double number) {
  if (!std::isnan(number) || !PortableNumbers::enabled()) return number;
  constexpr std::uint64_t kDefaultNan = std::uint64_t{0xfff8} << 48;
  const auto bits = std::bit_cast<std::uint64_t>(number);
  return std::bit_cast<double>((bits & kParsed) != 0 ? bits & ~kParsed : kDefaultNan);
}

void make_format_portable(lua_State* lua) {
  if (!PortableNumbers::enabled() || lua_type(lua, 1) != LUA_TSTRING) return;
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, 1, &size);
  const std::string_view format(bytes, size);
  std::string changed;  // the new format, up to `copied` in the old one
  std::size_t copied = 0;
  int argument = 1;
  for (std::size_t at = format.find('%'); at < size && argument < lua_gettop(lua); at = format.find('%', at + 1)) {
    const std::size_t begin = at;
    at = conversion_position(format, at + 1);
    if (at == size) break;
    if (format[at] == '%' || !replace_argument(lua, ++argument, format.substr(begin, at + 1 - begin))) continue;
    changed.append(format.substr(copied, begin - copied)).append("%s");
    copied = at + 1;
  }
  if (copied == 0) return;
  changed += format.substr(copied);
  lua_pushlstring(lua, changed.data(), changed.size());
  lua_replace(lua, 1);
}

}  // namespace redraft::scripting

// The linker sends these calls of Lua's library here (--wrap, CMakeLists.txt).
extern "C" {

// The operator `^`, also where Lua's compiler folds constants.
double __wrap_pow(double base, double exponent) {
  return redraft::scripting::rounded_power(base, exponent);
}

// tonumber, cjson.decode, and strings in arithmetic.
double __real_strtod(const char* text, char** end);
double __wrap_strtod(const char* text, char** end) {
  double number = __real_strtod(text, end);
  if (redraft::scripting::PortableNumbers::uses_own_math()) number = redraft::resp::correct_subnormal(number, text);
  if (!std::isnan(number) || !redraft::scripting::PortableNumbers::enabled()) return number;
  return std::bit_cast<double>(std::bit_cast<std::uint64_t>(number) | redraft::scripting::kParsed);
}

// Integer arguments of library functions.
lua_Integer __wrap_lua_tointeger(lua_State* lua, int index) {
  return redraft::scripting::to_signed(lua_tonumber(lua, index));
}

// tostring and the operator `..`, which convert numbers with LUA_NUMBER_FMT.
int __wrap___sprintf_chk(char* into, int /*flag*/, std::size_t size, const char* format, ...) {
  std::va_list arguments;
  va_start(arguments, format);
  size = std::min<std::size_t>(size, std::numeric_limits<int>::max());
  const int length = std::string_view(format) == LUA_NUMBER_FMT
                         ? redraft::scripting::format_lua_number(into, size, va_arg(arguments, double))
                         : std::vsnprintf(into, size, format, arguments);
  va_end(arguments);
  return length;
}
}
