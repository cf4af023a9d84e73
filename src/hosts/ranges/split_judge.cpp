#include "hosts/ranges/split_judge.hpp"

#include <utility>

namespace keel::multi {
namespace {

std::unexpected<Error> judge_has_stopped() { return fail(ErrorCode::stopping, "this replica has stopped"); }

}  // namespace

void SplitJudge::judge(ByteView entry, Verdict done) {
  if (is_stopped_) return done(judge_has_stopped());
  const auto child = decode_record<Origin>(entry);
  if (!child) return done(std::unexpected(child.error()));
  if (!child->range) return done(std::nullopt);
  calls_.emplace(child->created, Call{{child->group, child->range->begin}, std::move(done)});
  ask_(*child);
}

void SplitJudge::on_outcome(Index created, const SplitFacts& facts) {
  auto found = calls_.extract(created);
  if (!found) return;
  auto& [split, done] = found.mapped();
  const SplitOutcome outcome = facts.outcome;
  split.birth = facts.birth;
  if (outcome == SplitOutcome::refused) return done(std::nullopt);
  if (outcome == SplitOutcome::made || outcome == SplitOutcome::forgotten) return done(std::move(split));
  done(fail(ErrorCode::no_leader, "this host's catalogue does not know yet whether the range was split; try again"));
}

void SplitJudge::stop() {
  is_stopped_ = true;
  for (auto& [created, call] : std::exchange(calls_, {}))
    call.done(judge_has_stopped());
}

}  // namespace keel::multi
