// The short way of an append through the shared log, and the index of runs.
#include <algorithm>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "hosts/log/stored_group.hpp"
#include "keel/raft/random.hpp"

namespace keel::shared {
namespace {

using RunFields = std::tuple<Index, Index, Index, std::uint32_t>;

std::vector<RunFields> fields_of_runs(const auto& runs) {
  std::vector<RunFields> all;
  for (const PlacedRun& run : runs)
    all.emplace_back(run.entries.first, run.entries.last, run.place.chunk, run.place.bytes);
  return all;
}

std::vector<std::byte> bytes_of_change(const auto& change) {
  std::vector<std::byte> bytes{std::byte{7}};  // of an earlier change
  encode(change, bytes);
  return bytes;
}

TEST(SharedAppend, HasTheBytesAndTheEffectOfItsChange) {
  Random random(1);
  StoredGroup written;
  StoredGroup replayed;
  Term term(1);
  for (int step = 0; step < 200; ++step) {
    term += random.below(4) == 0 ? 1 : 0;
    const Index first = written.last().next();
    const PlacedRun run{{first, first + random.below(3)},
                        {Index(random.below(1ULL << 60)), static_cast<std::uint32_t>(random.next())}};
    const Append append{GroupId(random.next()), term, run};
    const Change change{
        .group = append.group, .appended_until = run.entries.last, .terms = {{first, term}}, .runs = {run}};
    ASSERT_EQ(bytes_of_change(append), bytes_of_change(change));
    written.apply(append);
    replayed.apply(change, Index(1), 0);
  }
  EXPECT_EQ(bytes_of_change(written.summary(GroupId(1))), bytes_of_change(replayed.summary(GroupId(1))));
  EXPECT_EQ(fields_of_runs(written.runs()), fields_of_runs(replayed.runs()));
  EXPECT_EQ(written.live_bytes(), replayed.live_bytes());
}

TEST(RunIndex, AgreesWithASortedList) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    RunIndex index;
    std::vector<PlacedRun> list;
    for (std::uint64_t step = 1; step <= 1500; ++step) {
      const bool drops_many = random.below(200) == 0;
      const Index first(1 + random.below(2000));
      const IndexRange range{first, first + random.below(drops_many ? 700 : 3)};
      const auto is_apart = [&](const PlacedRun& run) {
        return run.entries.last < range.first || run.entries.first > range.last;
      };
      auto overlapping = list;
      std::erase_if(overlapping, is_apart);
      ASSERT_EQ(fields_of_runs(index.extract(range)), fields_of_runs(overlapping)) << seed;
      std::erase_if(list, [&](const PlacedRun& run) { return !is_apart(run); });
      ASSERT_EQ(index.find(first), nullptr);
      if (drops_many) continue;

      const PlacedRun run{range, {Index(step), 1}};
      index.insert(run);
      list.insert(std::ranges::find_if(list, [&](const PlacedRun& each) { return each.entries.first > first; }), run);
      ASSERT_NE(index.find(range.last), nullptr);
      ASSERT_EQ(index.find(range.last)->place.chunk, Index(step));
    }
    EXPECT_EQ(fields_of_runs(index.all()), fields_of_runs(list)) << seed;
  }
}

}  // namespace
}  // namespace keel::shared
