#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <functional>
#include <utility>

#include "keel/port/executor.hpp"

namespace keel {

// Holds back the requests of one connection while their replies would take too much memory. A reply's size is known
// only after its command has run, so the latest replies are the estimate. Requests begin in their order.
class ReplyWindow {
 public:
  // The replies that are expected or not yet sent may take this much. One request may run, however large its reply.
  static constexpr std::size_t max_bytes = 16u << 20;

  // `unsent` returns the bytes that wait for the socket.
  explicit ReplyWindow(std::function<std::size_t()> unsent) : unsent_(std::move(unsent)) {}

  // Whether a request may begin now. If so, `answered` must follow.
  [[nodiscard]] bool try_begin() {
    if (!held_.empty() || !has_room()) return false;
    ++running_;
    return true;
  }
  // `release` calls `begin`, in place of a successful `try_begin`.
  void hold(Task begin) { held_.push_back(std::move(begin)); }
  [[nodiscard]] std::size_t held() const { return held_.size(); }

  void answered(std::size_t reply_bytes) {
    --running_;
    expected_bytes_ = std::max(reply_bytes, expected_bytes_ - (expected_bytes_ / 8));
    has_moved_ = true;
  }
  // Begins the held requests that fit now.
  void release() {
    if (std::exchange(is_releasing_, true)) return;
    while (!held_.empty() && has_room()) {
      Task begin = std::move(held_.front());
      held_.pop_front();
      ++running_;
      begin();
    }
    is_releasing_ = false;
  }
  // Call this regularly while requests are held. On a host, the running ones may all belong to a group that cannot
  // commit, which must not hold up the others.
  void widen_if_still() {
    if (!std::exchange(has_moved_, false) && unsent_() == 0) expected_bytes_ /= 2;
  }

 private:
  static constexpr std::size_t first_requests = 64;

  [[nodiscard]] bool has_room() const {
    const std::size_t unsent = unsent_();
    return unsent < max_bytes && (running_ == 0 || (running_ + 1) * expected_bytes_ <= max_bytes - unsent);
  }

  const std::function<std::size_t()> unsent_;
  std::deque<Task> held_;
  std::size_t running_ = 0;
  std::size_t expected_bytes_ = max_bytes / first_requests;  // of each reply
  bool has_moved_ = false;                                   // a request was answered since `widen_if_still`
  bool is_releasing_ = false;
};

}  // namespace keel
