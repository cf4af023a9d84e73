#include "multi/open_splits.hpp"

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace keel::multi {

void OpenSplits::ask(GroupId parent, const Origin& child, Completion<void> done) {
  asked_[parent] = {.child = child.group, .created = child.created, .resume = std::move(done)};
}

void OpenSplits::note_split(GroupId parent, const Origin& child) { applied_[parent] = {child.group, child.created}; }

void OpenSplits::note_refusal(GroupId parent, const Origin& child, Error why, Completion<void> resume) {
  applied_[parent] = {child.group, child.created, std::move(why), std::move(resume)};
}

const Error* OpenSplits::refusal_of(const Origin& child) const {
  const auto found = applied_.find(child.parent);
  if (found == applied_.end() || found->second.created != child.created) return nullptr;
  const std::optional<Error>& refusal = found->second.refusal;
  return refusal ? &*refusal : nullptr;
}

// A completion lets its parent go on, perhaps at once to the next split. So the parents are listed first.
void OpenSplits::run() {
  read_catalogue();
  std::vector<GroupId> decided;
  for (const auto& [parent, split] : applied_) {
    const SplitOutcome outcome = catalogue_.outcome_of(split.child, split.created);
    if (outcome != SplitOutcome::not_reached && outcome != SplitOutcome::open) decided.push_back(parent);
  }
  for (const GroupId parent : decided) {
    if (!is_stopped_) end(parent, std::move(applied_.extract(parent).mapped()));
  }
  answer_questions();
}

void OpenSplits::read_catalogue() {
  if (has_caught_up_ || is_stopped_ || std::exchange(is_reading_, true)) return;
  catalogue_calls_.read({}, [this](const Result<ReadPoint>& fresh) {
    is_reading_ = false;
    has_caught_up_ = fresh.has_value();
  });
}

void OpenSplits::end(GroupId parent, Split split) {
  const SplitOutcome outcome = catalogue_.outcome_of(split.child, split.created);
  std::string difference;
  if (outcome == SplitOutcome::made && split.refusal)
    difference = "its state machine has refused what the others did: " + split.refusal->message;
  if (outcome == SplitOutcome::refused && !split.refusal) difference = "the split was refused elsewhere";
  loops_.tell(parent, [parent, child = split.child, created = split.created, difference](GroupLoop& loop) {
    HostedGroup* const group = loop.find_started(parent);
    if (group == nullptr || group->node() == nullptr) return;
    if (difference.empty()) return group->confirm_split(created);
    group->fail_with({ErrorCode::failed, fmt::format("this replica differs since the split into group {}, because {}; "
                                                     "restart this host, or move the replica",
                                                     child.value(), difference)});
  });
  if (split.resume) split.resume({});
}

void OpenSplits::answer_questions() {
  std::vector<std::pair<Completion<void>, bool>> answers;
  for (auto each = asked_.begin(); each != asked_.end();) {
    const SplitOutcome outcome = catalogue_.outcome_of(each->second.child, each->second.created);
    if (outcome == SplitOutcome::not_reached || (outcome == SplitOutcome::open && !has_caught_up_)) {
      ++each;
      continue;
    }
    answers.emplace_back(std::move(each->second.resume), outcome == SplitOutcome::refused);
    each = asked_.erase(each);
  }
  for (auto& [done, is_refused] : answers) {
    if (!is_stopped_) done(is_refused ? fail(ErrorCode::discarded, "this split was refused") : Result<void>());
  }
}

void OpenSplits::forget(GroupId parent) {
  asked_.erase(parent);
  applied_.erase(parent);
}

void OpenSplits::release() {
  asked_.clear();
  applied_.clear();
}

}  // namespace keel::multi
