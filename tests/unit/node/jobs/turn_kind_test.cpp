#include "node/turn_kind.hpp"

#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "decision_table.hpp"

namespace keel::test {
namespace {

// `due` says which jobs may have work now: none, those of every turn, or also those that steady turns skip. With `none`
// and `routine`, the skipped jobs have a later deadline or none at all.
TEST(KindOfTurn, FollowsTheTable) {
  const DecisionTable table("steady due input deadline", {{"no  *       *           yes|no", "full"},
                                                          {"yes skipped *           *", "full"},
                                                          {"yes routine *           *", "steady"},
                                                          {"yes none    other       *", "steady"},
                                                          {"yes none    replication *", "replication"}});
  table.check([](const DecisionTable::Case& is) -> std::string {
    const Instant now(std::chrono::hours(1));
    const Instant later = now + Duration(1);
    TurnFacts facts{.input = is.at("input") == "other" ? TurnInput::other : TurnInput::replication,
                    .is_steady = is.at("steady") == "yes",
                    .now = now,
                    .jobs_rest_until = is.at("due") == "none" ? later : now,
                    .steady_until = {}};
    if (is.at("deadline") == "yes") facts.steady_until = later;
    if (is.at("due") == "skipped") facts.steady_until = now;
    const TurnKind kind = kind_of_turn(facts);
    if (kind == TurnKind::full) return "full";
    return kind == TurnKind::steady ? "steady" : "replication";
  });
}

}  // namespace
}  // namespace keel::test
