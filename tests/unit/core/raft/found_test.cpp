// Scenarios printed by keel-check. Each fails while the bug with which it was found is present.
#include <gtest/gtest.h>

#include "group.hpp"

namespace keel::test {
namespace {

// node 1 and node 3 lead in term 2
// keel-check --nodes 3 --terms 2 --inflight 3 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0 --transfers 0
// --step-downs 0 --unreachables 0 --reads 0 --commands 0 --losses 0 --duplicates 0 --crashes 1 --no-pre-vote
// --no-check-quorum
TEST(Found, VoteForgottenInCrash) {
  Group group(3, [](RaftOptions& options) {
    options.write_stall_timeout = {};
    options.pre_vote = false;
    options.check_quorum = options.stickiness = false;
  });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.fire(3, Timer::election);
    group.deliver_first(reads("Vote? 1→3 t2 last 1@1"));
    group.finish_one_write(3);
    group.deliver_first(reads("Vote- 3→1 t2 voted_for_another chose 3"));
    group.finish_one_write(2);
    group.crash(2, 0, 0);
    group.restart(2);
    group.deliver_first(reads("Vote? 3→2 t2 last 1@1"));
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_first(reads("Vote? 3→1 t2 last 1@1"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→3 t2"));
  });
}

// node 1 committed an entry of an earlier term by counting replicas at index 1
// keel-check --nodes 3 --terms 1 --inflight 3 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0
// --transfers 0 --step-downs 0 --unreachables 0 --reads 0 --commands 0 --losses 0 --duplicates 1 --crashes 1
// --no-pre-vote --no-check-quorum
TEST(Found, CountingReplicasOfOldTerms) {
  Group group(3, [](RaftOptions& options) {
    options.write_stall_timeout = {};
    options.pre_vote = false;
    options.check_quorum = options.stickiness = false;
  });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(2);
    group.deliver_first(reads("Append+ 2→1 t2 2"));
  });
}

// node 1 commits index 2 of term 2, which is not durable on a quorum
// keel-check --nodes 3 --terms 1 --inflight 3 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0
// --transfers 0 --step-downs 0 --unreachables 0 --reads 0 --commands 0 --losses 0 --duplicates 1 --crashes 1
// --no-pre-vote --no-check-quorum
TEST(Found, TruncatingAcknowledgedEntries) {
  Group group(3, [](RaftOptions& options) {
    options.write_stall_timeout = {};
    options.pre_vote = false;
    options.check_quorum = options.stickiness = false;
  });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_copy_of_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(1);
    group.finish_one_write(2);
    group.crash(2, 0, 2);
    group.restart(2);
    group.deliver_first(reads("Append+ 2→1 t2 2"));
  });
}

// node 2 decreased its commit index
// keel-check --nodes 3 --terms 1 --inflight 3 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0
// --transfers 0 --step-downs 0 --unreachables 0 --reads 0 --commands 0 --losses 0 --duplicates 1 --crashes 1
// --no-pre-vote --no-check-quorum
TEST(Found, DecreasingCommitIndex) {
  Group group(3, [](RaftOptions& options) {
    options.write_stall_timeout = {};
    options.pre_vote = false;
    options.check_quorum = options.stickiness = false;
  });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.deliver_first(reads("Vote? 1→3 t2 last 1@1"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_copy_of_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(1);
    group.finish_one_write(2);
    group.deliver_first(reads("Append+ 2→1 t2 2"));
    group.deliver_first(reads("Beat? 1→2 t2 commit 2 round 0"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
  });
}

// node 1 commits an entry of term 2 at index 3, where one of term 3 was committed
// keel-check --nodes 3 --terms 2 --inflight 2 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0 --transfers 0
// --step-downs 0 --unreachables 0 --reads 0 --commands 1 --losses 0 --duplicates 0 --crashes 0 --snapshots 1
// --no-pre-vote --no-check-quorum
TEST(Found, LogThatContradictsASnapshot) {
  Group group(3, [](RaftOptions& options) {
    options.write_stall_timeout = {};
    options.pre_vote = false;
    options.check_quorum = options.stickiness = false;
  });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.deliver_first(reads("Vote? 1→3 t2 last 1@1"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.deliver_first(reads("Append? 1→3 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(2);
    group.deliver_first(reads("Append+ 2→1 t2 2"));
    group.fire(2, Timer::election);
    group.finish_one_write(2);
    group.deliver_first(reads("Vote? 2→3 t3 last 2@2"));
    (void)group.propose(1, "1");
    group.deliver_first(reads("Append? 1→2 t2 prev 2@2 +1 commit 0"));
    group.deliver_first(reads("Append- 2→1 t3 0 hint 0@0"));
    group.deliver_first(reads("Vote? 2→1 t3 last 2@2"));
    group.finish_one_write(3);
    group.deliver_first(reads("Vote+ 3→1 t2"));
    group.finish_one_write(3);
    group.deliver_first(reads("Append+ 3→1 t2 2"));
    group.finish_one_write(3);
    group.deliver_first(reads("Vote+ 3→2 t3"));
    group.deliver_first(reads("Append? 2→3 t3 prev 2@2 +1 commit 0"));
    group.finish_one_write(2);
    group.finish_one_write(3);
    group.deliver_first(reads("Append+ 3→2 t3 3"));
    group.compact(2, group.raft(2).status().applied);
    group.install(1, LogPosition{Term(3), Index(3)});
  });
}

// node 1 delayed its campaign because of a message that must not delay it
// keel-check --nodes 2 --terms 2 --inflight 2 --elections 2 --heartbeats 0 --quorum-checks 0 --stalls 0 --transfers 0
// --step-downs 0 --unreachables 0 --reads 0 --commands 1 --losses 0 --duplicates 0 --crashes 0 --lost-tails 1
TEST(Found, DamagedNodePostponesItsCampaign) {
  Group group(2, [](RaftOptions& options) { options.write_stall_timeout = {}; });
  for (auto& [id, member] : group.nodes)
    member.instant_disk = false;
  group.as_far_as_it_goes([&] {
    group.fire(1, Timer::election);
    group.deliver_first(reads("PreVote? 1→2 t2 last 1@1"));
    group.deliver_first(reads("PreVote+ 2→1 t2"));
    group.finish_one_write(1);
    group.deliver_first(reads("Vote? 1→2 t2 last 1@1"));
    group.finish_one_write(2);
    group.deliver_first(reads("Vote+ 2→1 t2"));
    group.deliver_first(reads("Append? 1→2 t2 prev 1@1 +1 commit 0"));
    group.finish_one_write(1);
    (void)group.propose(1, "1");
    group.finish_one_write(1);
    group.lose_the_last_entry(1);
    group.deliver_first(reads("TimeoutNow 1→2 t2 last 0@0"));
    group.finish_one_write(2);
    group.finish_one_write(2);
    group.deliver_first(reads("Vote? 2→1 t3 last 2@2 transfer"));
  });
}

}  // namespace
}  // namespace keel::test
