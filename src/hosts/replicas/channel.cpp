#include "hosts/replicas/channel.hpp"

namespace keel::multi {

void Channel::add(Task task) {
  if (batch_.empty()) from_.post([this] { flush(); });
  batch_.push_back(std::move(task));
}

void Channel::flush() {
  close_bundles();
  if (!batch_.empty()) post_batch(to_, std::exchange(batch_, {}));
}

void post_batch(Executor& to, std::vector<Task> batch) {
  to.post([tasks = std::move(batch)]() mutable {
    run_for_each(tasks, [](Task& task) { std::exchange(task, nullptr)(); });
  });
}

}  // namespace keel::multi
