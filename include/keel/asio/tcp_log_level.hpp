// For programs of 0.1.
#pragma once

#include <cstdint>

#include "keel/base/log_level.hpp"

namespace keel {
namespace detail {

// Behaves like an enumeration. A LogLevel converts to it, so a function that takes it fits TcpOptions::log.
class InfoOrWarning {
 public:
  enum Value : std::uint8_t { info, warning };

  constexpr InfoOrWarning(Value value = info) : value_(value) {}
  constexpr InfoOrWarning(LogLevel level) : value_(level < LogLevel::warn ? info : warning) {}
  constexpr operator Value() const { return value_; }
  friend constexpr bool operator==(LogLevel level, Value value) { return InfoOrWarning(level).value_ == value; }

 private:
  Value value_;
};

}  // namespace detail

// The level of a line of TcpOptions::log: `info` or `warning`.
using TcpLogLevel [[deprecated("use LogLevel")]] = detail::InfoOrWarning;

}  // namespace keel
