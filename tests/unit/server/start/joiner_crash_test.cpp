// A server that crashes while it joins, at each operation of its disk.
#include <gtest/gtest.h>

#include "fleet.hpp"

namespace keel::test {
namespace {

struct JoinerCrash {
  ServerKind kind;
  Start start;
  std::uint64_t id;  // 3 replaces a member that has lost its volume, and 4 is new
  bool loses_power;
};

// Returns false if the server had joined before that operation.
bool crash_and_rejoin(const JoinerCrash& crash, std::uint64_t operation) {
  Fleet fleet(crash.kind, 3, operation);
  EXPECT_TRUE(fleet.start({1, 2, 3}) && fleet.becomes_whole() && fleet.write(1, 7));
  Fleet::Server& joiner = crash.id == 4 ? fleet.add(crash.start == Start::join_or_found ? 3 : 4) : fleet.at(3);
  fleet.lose_volume(crash.id);
  joiner.options.start = crash.start;
  if (crash.start != Start::join_or_found) joiner.options.join_through = {"kv-1:9101", "kv-2:9101"};

  sim::SimMedia& media = joiner.computer.media;
  const std::uint64_t last = media.ops() + operation;
  const auto is_due = [&] { return crash.loses_power ? media.troubles().power_cuts > 0 : media.ops() >= last; };
  if (crash.loses_power) {
    media.crash_at(operation);
    media.slow_down(400ms);  // so the request to join may overtake the first writes
  }
  if (fleet.start({crash.id})) fleet.run_until([&] { return is_due() || joiner.is_ready_voter(); });
  const bool has_crashed = is_due();
  fleet.kill(crash.id);
  media.crash_at(0);
  media.heal();

  fleet.run_for(operation % 3 * 2s);
  EXPECT_TRUE(fleet.start({crash.id}) && fleet.becomes_whole() && fleet.has(crash.id, 7))
      << "operation " << operation << "\n"
      << fleet.log();
  return has_crashed;
}

using Joins = std::tuple<ServerKind, Start, std::uint64_t, bool>;
class CrashedJoiner : public testing::TestWithParam<Joins> {};

INSTANTIATE_TEST_SUITE_P(Each, CrashedJoiner,
                         testing::Combine(testing::Values(ServerKind::replica, ServerKind::host),
                                          testing::Values(Start::existing, Start::join_or_found),
                                          testing::Values(std::uint64_t{3}, std::uint64_t{4}), testing::Bool()));

TEST_P(CrashedJoiner, GetsItsDataAndItsVoteAfterARestart) {
  const auto crash = std::make_from_tuple<JoinerCrash>(GetParam());
  std::uint64_t operation = 1;
  while (crash_and_rejoin(crash, operation) && !HasFailure())
    ++operation;
  EXPECT_GT(operation, 10u);
}

}  // namespace
}  // namespace keel::test
