#include "server/threads/posted_answers.hpp"

#include <iterator>
#include <utility>

#include <boost/asio/post.hpp>

namespace keel {

void PostedAnswers::add(Completion<Applied>&& done, Result<Applied>&& result) {
  std::unique_lock lock(mutex_);
  queued_.emplace_back(std::move(done), std::move(result));
  if (queued_.size() > 1) return;
  lock.unlock();
  post();
}

void PostedAnswers::post() {
  boost::asio::post(loop_, [self = shared_from_this()] { self->run(); });
}

// A callback may throw, or run the loop itself. So each call first continues with the answers that another has left.
void PostedAnswers::run() {
  if (next_ == running_.size()) {
    running_.clear();
    next_ = 0;
  }
  {
    const std::scoped_lock lock(mutex_);
    if (running_.empty()) running_.swap(queued_);
    std::ranges::move(queued_, std::back_inserter(running_));
    queued_.clear();
  }
  try {
    while (next_ < running_.size()) {
      Answer& answer = running_[next_++];
      std::exchange(answer.done, nullptr)(std::move(answer.result));
    }
  } catch (...) {
    post();
    throw;
  }
}

}  // namespace keel
