#include "server/multi/catalogue/open_splits.hpp"

#include <utility>
#include <vector>

namespace keel::multi {

void OpenSplits::when_reached(const Origin& child, Completion<SplitOutcome> done) {
  waiting_.emplace(child.created, Waiter{child.group, false, {}, std::move(done)});
}

void OpenSplits::when_decided(const Origin& child, std::optional<Error> refusal, Completion<SplitOutcome> done) {
  waiting_.emplace(child.created, Waiter{child.group, true, std::move(refusal), std::move(done)});
}

const Error* OpenSplits::refusal_of(const Origin& child) const {
  const auto found = waiting_.find(child.created);
  if (found == waiting_.end()) return nullptr;
  const std::optional<Error>& refusal = found->second.refusal;
  return refusal ? &*refusal : nullptr;
}

// A completion resumes its parent, which may at once add its next split to `waiting_`. So the answers are collected
// first.
void OpenSplits::run() {
  read_catalogue();
  std::vector<std::pair<Completion<SplitOutcome>, SplitOutcome>> answers;
  for (auto each = waiting_.begin(); each != waiting_.end();) {
    const SplitOutcome outcome = catalogue_.outcome_of(each->second.child, each->first);
    const bool may_be_open = has_caught_up_ && !each->second.needs_decision;
    if (outcome == SplitOutcome::not_reached || (outcome == SplitOutcome::open && !may_be_open)) {
      ++each;
      continue;
    }
    answers.emplace_back(std::move(each->second.done), outcome);
    each = waiting_.erase(each);
  }
  for (auto& [done, outcome] : answers) {
    if (!is_stopped_) done(outcome);
  }
}

void OpenSplits::read_catalogue() {
  if (has_caught_up_ || is_stopped_ || std::exchange(is_reading_, true)) return;
  catalogue_calls_.read({}, [this](const Result<ReadPoint>& fresh) {
    is_reading_ = false;
    has_caught_up_ = fresh.has_value();
  });
}

}  // namespace keel::multi
