#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <vector>

#include <boost/asio/io_context.hpp>

#include "server/group/call_queue.hpp"

namespace keel {

// Runs the callbacks of a Replica's commands on its loop, in order, with one handler for all that have their results
// together. Hold it in a shared_ptr: the handlers share it, so a callback may destroy the Replica.
class PostedAnswers final : public CallQueue::Answers, public std::enable_shared_from_this<PostedAnswers> {
 public:
  explicit PostedAnswers(boost::asio::io_context& loop) : loop_(loop) {}

  void add(Completion<Applied>&& done, Result<Applied>&& result) override;

 private:
  struct Answer {
    Completion<Applied> done;
    Result<Applied> result;
  };

  void post();
  void run();

  boost::asio::io_context& loop_;
  std::mutex mutex_;  // guards `queued_`
  std::vector<Answer> queued_;
  std::vector<Answer> running_;  // used only on the loop
  std::size_t next_ = 0;         // in `running_`
};

}  // namespace keel
