#include <cmath>
#include <limits>

#include <lua5.1/lua.hpp>

#include "server/scripting/portable.h"
#include "server/scripting/quad_math.h"

// Lua's transcendental functions. The last digit of glibc's `double` versions depends on the processor. These are
// computed in long double and then rounded. Only for a result close to the middle between two doubles could the C
// library's last digits decide the rounding, so such a result is computed again in binary128: by quad_math.h, or before
// feature level 4 by the C library. On arm64, long double is binary128 already.

namespace redraft::scripting {

// glibc's headers declare these functions only for some compilers.
namespace quad {
Quad sin(Quad) __asm__("sinf128");
Quad cos(Quad) __asm__("cosf128");
Quad tan(Quad) __asm__("tanf128");
Quad asin(Quad) __asm__("asinf128");
Quad acos(Quad) __asm__("acosf128");
Quad atan(Quad) __asm__("atanf128");
Quad sinh(Quad) __asm__("sinhf128");
Quad cosh(Quad) __asm__("coshf128");
Quad tanh(Quad) __asm__("tanhf128");
Quad exp(Quad) __asm__("expf128");
Quad log(Quad) __asm__("logf128");
Quad log10(Quad) __asm__("log10f128");
Quad pow(Quad, Quad) __asm__("powf128");
Quad atan2(Quad, Quad) __asm__("atan2f128");
}  // namespace quad

namespace {

template <auto kWide, auto kQuad, auto kOwn, class... Doubles>
double evaluate(Doubles... arguments) {
  constexpr long double kErrorMax = 0x1p-59L;  // 16 times the error that glibc documents
  const long double wide = kWide(arguments...);
  const bool is_close = static_cast<double>(wide * (1 - kErrorMax)) != static_cast<double>(wide * (1 + kErrorMax));
  if (is_close && PortableNumbers::uses_own_math()) {
    // The C standard defines the results that are not numbers, and those of infinite arguments.
    const bool is_ordinary = std::isfinite(wide) && (std::isfinite(arguments) && ...);
    return is_ordinary ? static_cast<double>(kOwn(arguments...)) : static_cast<double>(wide);
  }
  const bool is_narrow = std::numeric_limits<long double>::digits < 113;
  if (is_narrow && is_close && PortableNumbers::enabled()) return static_cast<double>(kQuad(arguments...));
  return static_cast<double>(wide);
}

template <auto kWide, auto kQuad, auto kOwn>
int of_one(lua_State* lua) {
  lua_pushnumber(lua, evaluate<kWide, kQuad, kOwn>(luaL_checknumber(lua, 1)));
  return 1;
}

template <auto kWide, auto kQuad, auto kOwn>
int of_two(lua_State* lua) {
  const double first = luaL_checknumber(lua, 1);
  lua_pushnumber(lua, evaluate<kWide, kQuad, kOwn>(first, luaL_checknumber(lua, 2)));
  return 1;
}

}  // namespace

double rounded_power(double base, double exponent) {
  return evaluate<powl, quad::pow, quad_math::pow>(base, exponent);
}

void add_rounded_functions(lua_State* lua) {
  const luaL_Reg functions[] = {
      {"sin", of_one<sinl, quad::sin, quad_math::sin>},     {"cos", of_one<cosl, quad::cos, quad_math::cos>},
      {"tan", of_one<tanl, quad::tan, quad_math::tan>},     {"asin", of_one<asinl, quad::asin, quad_math::asin>},
      {"acos", of_one<acosl, quad::acos, quad_math::acos>}, {"atan", of_one<atanl, quad::atan, quad_math::atan>},
      {"sinh", of_one<sinhl, quad::sinh, quad_math::sinh>}, {"cosh", of_one<coshl, quad::cosh, quad_math::cosh>},
      {"tanh", of_one<tanhl, quad::tanh, quad_math::tanh>}, {"exp", of_one<expl, quad::exp, quad_math::exp>},
      {"log", of_one<logl, quad::log, quad_math::log>},     {"log10", of_one<log10l, quad::log10, quad_math::log10>},
      {"pow", of_two<powl, quad::pow, quad_math::pow>},     {"atan2", of_two<atan2l, quad::atan2, quad_math::atan2>}};
  for (const luaL_Reg& entry : functions) {
    lua_pushcfunction(lua, entry.func);
    lua_setfield(lua, -2, entry.name);
  }
}

}  // namespace redraft::scripting
