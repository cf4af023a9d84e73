#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "keel/base/error.hpp"

namespace train {

// Training cannot go on after an error. The exception stops its servers on the way out.
template <class T>
T value_or_throw(keel::Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  return std::move(result).value();
}

struct Call {
  bool is_read = false;
  std::size_t key = 0;
  std::string_view value;
};

// Ends a call, on any thread.
using Done = std::function<void(bool has_succeeded)>;
using Caller = std::function<void(const Call&, Done)>;

// Makes calls of many sizes, with several shares of reads and numbers in flight, for `duration` in all. Throws unless
// most of them succeed, because the profile would then describe failures.
void run_mixed_load(std::string_view name, const Caller& caller, std::chrono::milliseconds duration);

}  // namespace train
