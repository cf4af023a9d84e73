#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "keel/node/state_check.hpp"
#include "node/state/completion_queue.hpp"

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

}  // namespace keel
