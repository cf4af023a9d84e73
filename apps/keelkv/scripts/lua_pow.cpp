#include "keelkv/scripts/lua_pow.hpp"

#include <dlfcn.h>

#include "keelkv/scripts/lua_run.hpp"

namespace keelkv::lua {
namespace {

thread_local bool is_pow_portable = false;

}  // namespace

PortablePowScope::PortablePowScope() { is_pow_portable = true; }
PortablePowScope::~PortablePowScope() { is_pow_portable = false; }

// `power` throws only when steps run out, and the compiler has no limit.
extern "C" [[gnu::visibility("default")]] double portable_pow(double base, double exponent) __asm__("pow");
double portable_pow(double base, double exponent) {
  static const auto stock = reinterpret_cast<double (*)(double, double)>(dlsym(RTLD_NEXT, "pow"));
  return is_pow_portable ? power(base, exponent) : stock(base, exponent);
}

}  // namespace keelkv::lua
