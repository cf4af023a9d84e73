#include "random_removals.hpp"

namespace keel::test {
namespace {

TEST_P(RandomRemovals, NothingThatIsSentAfterwardsIsApplied) { run_rounds(); }

INSTANTIATE_TEST_SUITE_P(Seeds, RandomRemovals, testing::Range<std::uint64_t>(1, 1 + seed_count(4)));

}  // namespace
}  // namespace keel::test
