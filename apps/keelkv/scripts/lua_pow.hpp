#pragma once

namespace keelkv::lua {

// Lua's compiler computes a power of two constants with the C library's `pow`, whose last bit depends on its version and
// on the processor. So this program defines `pow` itself. While one of these objects lives, calls on its thread give
// the result of `power`, and all others go to the C library.
class PortablePowScope {
 public:
  PortablePowScope();
  ~PortablePowScope();
  PortablePowScope(const PortablePowScope&) = delete;
  PortablePowScope& operator=(const PortablePowScope&) = delete;
};

}  // namespace keelkv::lua
