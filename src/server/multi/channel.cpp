#include "server/multi/channel.hpp"

#include <exception>

namespace keel::multi {

void Channel::add(Task task) {
  if (batch_.empty()) from_.post([this] { flush(); });
  batch_.push_back(std::move(task));
}

// If a user's callback throws, the remaining tasks of the batch must still run.
void Channel::flush() {
  if (batch_.empty()) return;
  to_.post([tasks = std::exchange(batch_, {})]() mutable {
    std::exception_ptr thrown;
    for (Task& task : tasks) {
      try {
        std::exchange(task, nullptr)();
      } catch (...) {
        thrown = std::current_exception();
      }
    }
    if (thrown) std::rethrow_exception(thrown);
  });
}

}  // namespace keel::multi
