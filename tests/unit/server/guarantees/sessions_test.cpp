// Commands that are applied exactly once.
#include "guarantees.hpp"

namespace keel::test {
namespace {

TEST_P(Guarantees, AClientsCommandIsAppliedOnceWheneverAllMembersCrash) {
  found({.has_sessions = true, .log_bytes = 32u << 10});
  for (std::uint64_t round = 0; round < 12; ++round) {
    const std::string command = sim::KeyWrite{.key = "b", .padding = 5000}.text();
    must(farm().wait<std::string>([&](auto done) { cluster().send(command, std::move(done)); }));
    const auto reply = farm().wait<std::string>([&](auto done) {
      cluster().send(command, std::move(done));
      farm().run_for(static_cast<int>(round) * 80us);
      for (std::uint64_t id = 1; id <= 3; ++id)
        cluster().kill(id);
      start_all();
    });
    ASSERT_EQ(must(reply), std::to_string(2 * round + 2));
  }
  EXPECT_EQ(must(count_on(1, "b")), 24u);
}

TEST_P(Guarantees, AMembersSessionOutlivesALeaderWhoseAnswerIsLost) {
  found({.has_sessions = true});
  const std::uint64_t old = leader();
  const std::uint64_t id = old % 3 + 1;
  CallQueue& calls = must(cluster().member(id)).calls;
  const auto session =
      must(farm().wait<std::shared_ptr<CallQueue::Session>>([&](auto done) { calls.open_session(std::move(done)); }));
  farm().set_cut(old, id, true);
  const auto applied = farm().wait<Applied>([&](auto done) {
    calls.submit(session, sim::KeyWrite{.key = "b"}.text(), 20s, std::move(done));
    farm().run_for(100ms);
    cluster().kill(old);
  });
  EXPECT_EQ(cluster().decode(must(applied).reply), "1");
  EXPECT_EQ(must(count_on(id, "b")), 1u);
}

TEST_P(Guarantees, AMemberThatRestartsWithoutTheOptionKeepsItsSessions) {
  found({.has_sessions = true});
  must(farm().wait<std::string>([&](auto done) { cluster().send(sim::KeyWrite{.key = "b"}.text(), std::move(done)); }));
  cluster().kill(3);
  farm().server(3).options.sessions.reset();
  start(3);
  expect_all_writes();
  EXPECT_EQ(must(count_on(3, "b")), 1u);
}

}  // namespace
}  // namespace keel::test
