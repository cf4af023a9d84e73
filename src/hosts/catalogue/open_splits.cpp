#include "hosts/catalogue/open_splits.hpp"

#include <utility>
#include <vector>

namespace keel::multi {

void OpenSplits::when_reached(const Origin& child, Completion<SplitOutcome> done) {
  waiting_.emplace(child.created, Waiter{child.group, false, {}, std::move(done)});
}

void OpenSplits::when_decided(const Origin& child, std::optional<Error> refusal, Completion<SplitOutcome> done) {
  waiting_.emplace(child.created, Waiter{child.group, true, std::move(refusal), std::move(done)});
}

void OpenSplits::when_merged(const Origin& child, EmptyParent parent, Completion<SplitOutcome> done) {
  waiting_.emplace(child.created, Waiter{child.group, true, {}, std::move(done), parent});
}

std::vector<OpenSplits::EmptyParent> OpenSplits::empty_parents_of(const Origin& child) const {
  std::vector<EmptyParent> parents;
  for (auto [each, end] = waiting_.equal_range(child.created); each != end; ++each) {
    if (const std::optional<EmptyParent>& parent = each->second.empty_parent) parents.push_back(*parent);
  }
  return parents;
}

const Error* OpenSplits::refusal_of(const Origin& child) const {
  for (auto [each, end] = waiting_.equal_range(child.created); each != end; ++each) {
    if (const std::optional<Error>& refusal = each->second.refusal) return &*refusal;
  }
  return nullptr;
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
