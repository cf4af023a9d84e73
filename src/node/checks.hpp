#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "keel/node/state_check.hpp"
#include "node/completion_queue.hpp"

namespace keel {

// The callers of Node::verify.
class Verifiers {
 public:
  struct Caller {
    Index after;  // waits for a check after this entry
    Instant deadline;
    Completion<StateCheck> done;
  };
  static constexpr std::size_t max_callers = 1024;

  [[nodiscard]] bool is_full() const { return callers_.size() >= max_callers; }
  [[nodiscard]] bool empty() const { return callers_.empty(); }
  void add(Caller caller) { callers_.push_back(std::move(caller)); }
  // The highest `after`; 0 without callers.
  [[nodiscard]] Index wanted_after() const { return callers_.empty() ? Index() : callers_.back().after; }
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    if (callers_.empty()) return std::nullopt;
    return std::ranges::min_element(callers_, {}, &Caller::deadline)->deadline;
  }
  // Completes each caller for which `result_for` returns something.
  template <class ResultFor>
  void answer(CompletionQueue& completions, ResultFor result_for) {
    std::erase_if(callers_, [&](Caller& caller) {
      std::optional<Result<StateCheck>> result = result_for(caller);
      if (result) completions.add<StateCheck>(std::move(caller.done), std::move(*result));
      return result.has_value();
    });
  }
  void end_all(const Error& why, CompletionQueue& completions) {
    answer(completions, [&](const Caller&) { return std::optional(Result<StateCheck>(std::unexpected(why))); });
  }

 private:
  std::vector<Caller> callers_;  // oldest first
};

// When a leader appends the next check.
class CheckSchedule {
 public:
  CheckSchedule(Duration interval, Instant now) : interval_(interval), regular_(after(now, interval)) {}

  // This node has finished a digest. Regular checks use at most a hundredth of its time, and stop its loop for at most a
  // ten-thousandth.
  void finished(Instant now, Duration total, Duration blocking) {
    regular_ = after(now, std::max({interval_, 100 * total, 10'000 * blocking}));
  }
  void appended(LogPosition check, Instant now) {
    appended_ = check;
    appended_at_ = now;
    regular_ = std::max(regular_, after(now, interval_));
  }
  // Raft has refused a check, for example during a transfer of the leadership.
  void retry_at(Instant when) { retry_at_ = when; }
  [[nodiscard]] bool may_try(Instant now) const { return now >= retry_at_; }
  // The last check that this node has appended in this term; 0: none.
  [[nodiscard]] Index appended_in(Term term) const { return appended_.term == term ? appended_.index : Index(); }
  [[nodiscard]] Instant appended_at() const { return appended_at_; }
  [[nodiscard]] bool is_due(Instant now) const { return interval_ > Duration() && now >= regular_; }

 private:
  static Instant after(Instant now, Duration pause) { return now + std::min(pause, Duration::max() / 4); }

  Duration interval_;
  Instant regular_;
  LogPosition appended_;
  Instant appended_at_{};
  Instant retry_at_{};
};

}  // namespace keel
