#include "client/groups/consumer_name.hpp"

#include <algorithm>
#include <utility>

#include "client/consumer_core.hpp"
#include "client/follow_protocol.hpp"
#include "client/pending_calls.hpp"
#include "core/base/timeout.hpp"

namespace keel::client {
namespace {

constexpr std::size_t most_calls_for_name = 64;
constexpr Duration pause_after_failed_hold = std::chrono::seconds(1);
// The hosts hear of a name within a few seconds, so the first question may miss what the last run has just left.
constexpr Duration time_between_searches_for_strays = std::chrono::seconds(15);

}  // namespace

void ConsumerName::need(std::uint64_t group, Index first) {
  Mark& mark = marks_[group];
  if (mark.wanted != Index() && mark.wanted <= first) return;
  mark.wanted = first;
  if (mark.is_missing()) run_soon();
}

void ConsumerName::acknowledge(std::uint64_t group, Index first) {
  const auto found = marks_.find(group);
  if (found == marks_.end() || std::exchange(found->second.wanted, first) == first) return;
  if (found->second.is_urgent() || !next_run_.is_set()) run_soon();
}

void ConsumerName::note_command(std::uint64_t group, Index index) {
  Index& last = marks_.at(group).last_command;
  last = std::max(last, index);
}

void ConsumerName::note_split(std::uint64_t parent, Index index, std::uint64_t child) {
  note_command(parent, index);
  Mark& mark = marks_.at(parent);
  mark.last_split = std::max(mark.last_split, index);
  mark.children.push_back(child);
}

void ConsumerName::record_again(std::uint64_t group) {
  marks_.at(group).recorded = {};
  run_soon();
}

bool ConsumerName::lets_read(std::uint64_t group) const { return marks_.at(group).lets_read; }

std::optional<Error> ConsumerName::take_refusal(std::uint64_t group) {
  return std::exchange(marks_.at(group).refusal, std::nullopt);
}

bool ConsumerName::is_settled() const { return awaited_calls_ == 0 && !runs_soon_ && !is_missing_anywhere(); }

bool ConsumerName::is_missing_anywhere() const {
  return std::ranges::any_of(marks_, [](const auto& each) { return each.second.is_missing(); });
}

void ConsumerName::ask_for_groups(bool wants_all, Duration timeout, Completion<NamedGroups> done) {
  const NameQuestion question{needs_.name, needs_.keys, wants_all};
  needs_.call({.kind = RequestKind::read,
               .sequence = sequence_of_name_questions,
               .body = encode_body(question),
               .group = range_directory},
              timeout, [weak = weak_from_this(), done = std::move(done)](const Result<Answer>& answer) mutable {
                const auto self = weak.lock();
                if (self == nullptr) return;
                done(answer ? decode_named_groups(answer->body) : std::unexpected(answer.error()));
                self->run_soon();
              });
}

void ConsumerName::find_strays() {
  const std::size_t awaited = std::exchange(has_asked_, true) ? 0 : 1;
  awaited_calls_ += awaited;
  ask_for_groups(false, longest_attempt, [this, awaited](const Result<NamedGroups>& found) {
    awaited_calls_ -= awaited;
    if (is_ending_) return;
    strays_ = found.value_or(NamedGroups());
    next_question_.after(time_between_searches_for_strays, [this] { find_strays(); });
  });
}

// What an earlier run has left may be all that holds the log for this one, until the name is at all its positions.
void ConsumerName::adopt_strays() {
  if (strays_.empty() || is_missing_anywhere() || !needs_.knows_all_groups()) return;
  for (const GroupId group : std::exchange(strays_, {}))
    marks_.try_emplace(group.value());
}

// The completions of a GroupRouter must not call that router.
void ConsumerName::run_soon() {
  if (!std::exchange(runs_soon_, true)) next_run_.after(Duration(), [this] { run(); });
}

bool ConsumerName::is_due(const Mark& mark) const {
  if (is_ending_) return released_ && !mark.has_failed;
  if (mark.is_missing()) return true;
  const auto lacks_name = [this](std::uint64_t child) {
    return marks_.contains(child) && marks_.at(child).is_missing();
  };
  const bool has_moved = mark.wanted > mark.recorded && mark.last_command >= mark.recorded;
  return (mark.wanted == Index() || has_moved) && std::ranges::none_of(mark.children, lacks_name);
}

// Each call that ends leads to another run.
void ConsumerName::run() {
  const auto self = shared_from_this();
  runs_soon_ = false;
  adopt_strays();
  std::vector<std::pair<Instant, std::uint64_t>> due;
  std::optional<Instant> next;
  for (const auto& [group, mark] : marks_) {
    if (mark.is_busy || !is_due(mark)) continue;
    const Instant when = mark.is_urgent() && !mark.has_failed ? Instant::min() : mark.next_call;
    if (when <= now()) due.emplace_back(when, group);
    if (when > now()) next = std::min(next.value_or(when), when);
  }
  std::ranges::sort(due);
  if (next) next_run_.at(*next, [this] { run(); });
  for (auto each = due.begin(); each != due.end() && calls_ < most_calls_for_name; ++each)
    send(each->second, marks_.at(each->second));
  if (released_ && due.empty() && calls_ == 0) return std::exchange(released_, nullptr)(release_result_);
  needs_.changed();
}

void ConsumerName::send(std::uint64_t group, Mark& mark) {
  const std::size_t awaited = mark.has_failed ? 0 : 1;
  mark.is_busy = true;
  ++calls_;
  awaited_calls_ += awaited;
  const Duration timeout = is_ending_ ? std::max(release_ends_ - now(), Duration(1))
                                      : std::min(bounded_timeout(needs_.timeout), longest_attempt);
  needs_.call({.kind = RequestKind::hold,
               .body = encode_body(FollowRequest{.from = mark.wanted, .name = needs_.name}),
               .group = GroupId(group)},
              timeout, [weak = weak_from_this(), group, first = mark.wanted, awaited](const Result<Answer>& answer) {
                const auto self = weak.lock();
                if (self == nullptr) return;
                --self->calls_;
                self->awaited_calls_ -= awaited;
                self->sent(group, first, answer);
                self->run_soon();
              });
}

// A group that is gone needs no name, and the consumer finds that out when it reads.
void ConsumerName::sent(std::uint64_t group, Index first, const Result<Answer>& answer) {
  Mark& mark = marks_.at(group);
  const bool has_worked = answer || answer.error().code == ErrorCode::not_found;
  if (has_worked && first == Index() && mark.wanted == Index()) return void(marks_.erase(group));
  mark.is_busy = false;
  mark.has_failed = !has_worked && (!is_ending_ || first == Index());
  mark.next_call = now() + (has_worked ? ConsumerCore::hold_interval : pause_after_failed_hold);
  // A call that has failed may have moved the name forward. That frees only what was acknowledged.
  if (has_worked || first == Index()) mark.recorded = first;
  if (has_worked && first > mark.last_split) mark.children.clear();
  if (has_worked || is_temporary(answer.error().code)) {
    mark.lets_read = true;
  } else if (!mark.lets_read && first != Index()) {
    mark.refusal = answer.error();
  }
  if (is_ending_ && mark.has_failed) release_result_ = std::unexpected(answer.error());
}

void ConsumerName::release(Completion<void> done) {
  is_ending_ = true;
  next_question_.cancel();
  strays_.clear();
  release_ends_ = now() + bounded_timeout(needs_.timeout);
  ask_for_groups(true, bounded_timeout(needs_.timeout) / 2,
                 [this, done = std::move(done)](const Result<NamedGroups>& found) mutable {
                   for (const GroupId group : found.value_or(NamedGroups()))
                     marks_.try_emplace(group.value());
                   for (auto& [group, mark] : marks_) {
                     mark.wanted = {};
                     mark.has_failed = false;
                   }
                   release_result_ = found ? Result<void>() : std::unexpected(found.error());
                   released_ = std::move(done);
                 });
}

}  // namespace keel::client
