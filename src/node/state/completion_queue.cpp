#include "node/state/completion_queue.hpp"

namespace keel {

void CompletionQueue::run_queued() {
  if (next_ == running_.size()) {
    running_.clear();
    next_ = 0;
    running_.swap(queued_);
  }
  while (next_ < running_.size()) {
    Item& item = running_[next_++];  // a nested `run` continues after this one
    try {
      std::visit([](auto& call) { call(); }, item);
    } catch (...) {
      ++caught_;
    }
  }
}

void CompletionQueue::run_all() {
  do {
    run();
  } while (!queued_.empty());
}

}  // namespace keel
