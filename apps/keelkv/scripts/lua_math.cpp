// The libraries math and bit.
#include <cfloat>
#include <cmath>
#include <limits>
#include <numbers>

#include "keelkv/scripts/lua_run.hpp"
#include "keelkv/scripts/lua_work.hpp"

namespace keelkv::lua {

// The last bit of `exp`, `sin` and the like depends on the C library's version and on the processor's instructions.
// Their forms with 113 bits are computed in software, and are so exact that rounding them gives one double everywhere.
// They are declared here because the C library's headers hide them from Clang.
#if LDBL_MANT_DIG == 113
using Quad = long double;
#else
using Quad = __float128;
#endif
Quad quad_acos(Quad) __asm__("acosf128");
Quad quad_asin(Quad) __asm__("asinf128");
Quad quad_atan(Quad) __asm__("atanf128");
Quad quad_atan2(Quad, Quad) __asm__("atan2f128");
Quad quad_cos(Quad) __asm__("cosf128");
Quad quad_cosh(Quad) __asm__("coshf128");
Quad quad_exp(Quad) __asm__("expf128");
Quad quad_log(Quad) __asm__("logf128");
Quad quad_log10(Quad) __asm__("log10f128");
Quad quad_pow(Quad, Quad) __asm__("powf128");
Quad quad_sin(Quad) __asm__("sinf128");
Quad quad_sinh(Quad) __asm__("sinhf128");
Quad quad_tan(Quad) __asm__("tanf128");
Quad quad_tanh(Quad) __asm__("tanhf128");

extern "C" int luaopen_bit(lua_State* lua);  // Lua BitOp

namespace {

constexpr std::uint32_t quad_steps = 100;

template <Quad (*function)(Quad)>
int math_rounded(lua_State* lua) {
  charge(quad_steps);
  lua_pushnumber(lua, static_cast<double>(function(luaL_checknumber(lua, 1))));
  return 1;
}

int math_atan2(lua_State* lua) {
  const double y = luaL_checknumber(lua, 1);
  lua_pushnumber(lua, static_cast<double>(quad_atan2(y, luaL_checknumber(lua, 2))));
  return 1;
}

int math_fmod(lua_State* lua) {
  const double dividend = luaL_checknumber(lua, 1);
  lua_pushnumber(lua, std::fmod(dividend, luaL_checknumber(lua, 2)));
  return 1;
}

int math_pow(lua_State* lua) {
  const double base = luaL_checknumber(lua, 1);
  lua_pushnumber(lua, power(base, luaL_checknumber(lua, 2)));
  return 1;
}

// The generator of POSIX's lrand48, so that a script that sets a seed gets the numbers that Redis gives.
double next_random() {
  constexpr std::uint64_t range = std::numeric_limits<std::int32_t>::max();
  std::uint64_t& state = current_run->random;
  state = (state * 0x5deece66d + 11) % (std::uint64_t{1} << 48);
  return static_cast<double>((state >> 17) % range) / range;
}

int math_random(lua_State* lua) {
  const double fraction = next_random();
  const int count = lua_gettop(lua);
  if (count > 2) fail_with(lua, "wrong number of arguments");
  if (count == 0) return lua_pushnumber(lua, fraction), 1;
  const double lowest = count == 2 ? luaL_checkint(lua, 1) : 1;
  const double highest = luaL_checkint(lua, count);
  if (lowest > highest) luaL_argerror(lua, count, "interval is empty");
  lua_pushnumber(lua, lowest + std::floor(fraction * (highest - lowest + 1)));
  return 1;
}

int math_randomseed(lua_State* lua) {
  seed_random(static_cast<std::uint32_t>(luaL_checkint(lua, 1)));
  return 0;
}

constexpr Function math_functions[] = {
    {"abs"},
    {"acos", math_rounded<quad_acos>},
    {"asin", math_rounded<quad_asin>},
    {"atan", math_rounded<quad_atan>},
    {"atan2", math_atan2, 0, quad_steps},
    {"ceil"},
    {"cos", math_rounded<quad_cos>},
    {"cosh", math_rounded<quad_cosh>},
    {"deg"},
    {"exp", math_rounded<quad_exp>},
    {"floor"},
    {"fmod", math_fmod, 0, 32},
    {"frexp"},
    {"ldexp"},
    {"log", math_rounded<quad_log>},
    {"log10", math_rounded<quad_log10>},
    {"max"},
    {"min"},
    {"mod", math_fmod, 0, 32},
    {"modf"},
    {"pow", math_pow},
    {"rad"},
    {"random", math_random},
    {"randomseed", math_randomseed},
    {"sin", math_rounded<quad_sin>},
    {"sinh", math_rounded<quad_sinh>},
    {"sqrt"},
    {"tan", math_rounded<quad_tan>},
    {"tanh", math_rounded<quad_tanh>},
};

// The stock function overruns its buffer for -2^31 digits (CVE-2024-31449). It never writes more than 8.
int bit_tohex(lua_State* lua) {
  if (!lua_isnone(lua, 2)) {
    const double digits = luaL_checknumber(lua, 2);
    lua_pushnumber(lua, digits < -8 ? -8 : digits <= 8 ? digits : 8);
    lua_replace(lua, 2);
  }
  call_stock(lua);
  charge_new_string(lua, -1);
  return 1;
}

constexpr Function bit_functions[] = {
    {"arshift"}, {"band"}, {"bnot"}, {"bor"},    {"bswap"}, {"bxor"},
    {"lshift"},  {"rol"},  {"ror"},  {"rshift"}, {"tobit"}, {"tohex", bit_tohex},
};

}  // namespace

double power(double base, double exponent) {
  constexpr int bits = std::numeric_limits<double>::digits;
  if (base == std::trunc(base) && exponent == std::trunc(exponent) && exponent >= 0 && exponent <= bits) {
    double product = 1;
    for (int i = 0; i < exponent; ++i)
      product *= base;
    charge(4);
    if (std::abs(product) < 0x1p53) return product;  // so no step was rounded
  }
  charge(std::uint64_t{2} * quad_steps);
  return static_cast<double>(quad_pow(base, exponent));
}

void seed_random(std::uint64_t seed) { current_run->random = seed << 16 | 0x330e; }

void open_math(lua_State* lua) {
  push_library(lua, math_functions, luaopen_math);
  lua_pushnumber(lua, std::numbers::pi);
  lua_setfield(lua, -2, "pi");
  lua_pushnumber(lua, std::numeric_limits<double>::infinity());
  lua_setfield(lua, -2, "huge");
}

void open_bit(lua_State* lua) { push_library(lua, bit_functions, luaopen_bit); }

}  // namespace keelkv::lua
