#include "random_removals.hpp"

namespace keel::test {
namespace {

TEST_P(RandomRemovals, NothingThatIsSentAfterwardsIsApplied) { run_rounds(); }

// A node misses the end of a restriction, or joins after it, while the node that it concerned leads.
TEST_P(RandomRemovals, NoNodeStaysBehindARestrictionThatWasLifted) {
  found(5, [](ReplicaOptions& options) { options.tls.mode = TlsMode::optional; });
  for (int round = 0; round < 3; ++round) {
    SCOPED_TRACE(round);
    Server& leader = any_but();
    Server* late = &any_but(&leader);
    const TlsOptions with_tls = leader.options.tls;
    const bool drops_tls = random_.next() % 2 == 0;
    command(leader, "/tls", R"({"require":true})");
    run_for(1s);
    if (!drops_tls) revoke_stopped(leader, *late);
    close(*late);
    const Server& through = any_but(&leader);
    if (drops_tls) {
      command(leader, "/tls", R"({"require":false})");
      close(leader);
      leader.options.tls = {};
    }
    readmit(leader, through);
    make_leader(leader);
    if (random_.next() % 2 == 0) {
      late = &add_server(late->options.id, 0);
      late->options.tls.mode = TlsMode::optional;
      late->options.join_through = {through.options.admin.listen};
    }
    start(*late);
    run_for(random_.below(Duration(1s)));
    if (random_.next() % 2 == 0) start(*late);
    ASSERT_NO_FATAL_FAILURE(settle());
    ASSERT_EQ(access_of(*late), access_of(through));
    leader.options.tls = with_tls;
    start(leader);
    run_for(5s);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomRemovals, testing::Range<std::uint64_t>(1, 1 + seed_count(4)));

}  // namespace
}  // namespace keel::test
