#pragma once

#include <utility>

namespace keel {

// A completion that ignores all calls but the first. The pilot's parts may be the user's own, and a second call must
// not end the next operation, or count the same bytes twice.
template <class Call>
[[nodiscard]] auto once(Call call) {
  return [call = std::move(call), is_called = false]<class Outcome>(Outcome&& outcome) mutable {
    if (!std::exchange(is_called, true)) call(std::forward<Outcome>(outcome));
  };
}

}  // namespace keel
