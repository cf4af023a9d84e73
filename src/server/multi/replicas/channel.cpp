#include "server/multi/replicas/channel.hpp"

#include <exception>

namespace keel::multi {

void Channel::add(Task task) {
  if (batch_.empty()) from_.post([this] { flush(); });
  batch_.push_back(std::move(task));
}

void Channel::flush() {
  if (!batch_.empty()) post_batch(to_, std::exchange(batch_, {}));
}

void post_batch(Executor& to, std::vector<Task> batch) {
  to.post([tasks = std::move(batch)]() mutable {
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
