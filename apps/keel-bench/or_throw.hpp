#pragma once

#include <stdexcept>
#include <utility>

#include "keel/base/error.hpp"

namespace bench {

// A benchmark cannot go on after an error. The exception stops its servers and removes their data on the way out.
template <class T>
T value_or_throw(keel::Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(result).value();
}

}  // namespace bench
