// Cuts the power after each write of a split, a move and a removal: of one host, or of all.
#include "seeds.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

enum class RangeChange : std::uint8_t { split, move, removal };

// Range 1 has the keys before "t", and range 2 the others. Both have come from one range, on hosts 1 to 3 of 4.
class CrashedChange : public VirtualHosts {
 public:
  CrashedChange(RangeChange change, std::uint64_t seed) : VirtualHosts(seed, seed % 2 == 0 ? 1 : 2), change_(change) {}

  // Returns false if the change had ended before this many writes.
  bool crash_after(std::uint64_t writes, const std::vector<std::uint64_t>& victims, bool keeps_unflushed) {
    prepare();
    const std::uint64_t end = writes_so_far() + writes;
    begin_change(1, [](const Result<void>&) {});
    if (!run_until([&] { return writes_so_far() >= end; }, 8s)) return false;
    for (const std::uint64_t id : victims) {
      cut_power(id);
      server(id).ranges.set_keeps_unflushed(keeps_unflushed);
    }
    for (const std::uint64_t id : victims)
      start(id);
    finish_and_check();
    return true;
  }

 private:
  void prepare() {
    found(4, with_ranges());
    ASSERT_TRUE(create(new_range(1)));
    ASSERT_TRUE(submit_on(*this, 1, 1, "add a add n add x timer o 40 set big " + std::string(30'000, 'v')));
    ASSERT_TRUE(split(1, {.child = 2, .key = "t"}));
    for (int round = 0; change_ == RangeChange::move && round < 3; ++round) {
      ASSERT_TRUE(submit_on(*this, 1, 1, "set big " + std::string(30'000, 'w')));
      run_for(1100ms);
    }
    ASSERT_EQ(submit_on(*this, 1, 1, "add a add n"), "2");
    ASSERT_EQ(submit_on(*this, 1, 2, "add x"), "2");
  }

  std::uint64_t writes_so_far() {
    std::uint64_t writes = 0;
    for (std::uint64_t id = 1; id <= size(); ++id)
      writes += server(id).computer.media.ops(sim::DiskOp::write) + server(id).ranges.operations();
    return writes;
  }

  void begin_change(std::uint64_t through, Completion<void> done) {
    if (change_ == RangeChange::split)
      on(through).split(GroupId(1), {.child = 3, .key = "m"}, 1min, std::move(done));
    else if (change_ == RangeChange::move)
      on(through).move(GroupId(1), {3, 4}, 1min, std::move(done));
    else
      on(through).remove(GroupId(1), 1min, std::move(done));
  }

  void finish_and_check() {
    const auto repeated = wait<void>([this](auto done) { begin_change(2, std::move(done)); });
    ASSERT_TRUE(repeated) << repeated.error().message;
    run_for(40s);
    Remote& client = add_client(true);
    const bool is_removed = change_ == RangeChange::removal;
    for (const auto& [key, count] : {std::pair("a", "3"), {"n", "3"}, {"o", "2"}, {"x", "3"}}) {
      const std::string reply =
          word_of(call_for_key(*this, client, client::RequestKind::command, key, "add " + std::string(key)));
      EXPECT_EQ(reply, is_removed && *key != 'x' ? "not_found" : count) << key;
    }
    for (const GroupStatus& range : list(1).groups)
      EXPECT_EQ(verify_range(*this, 1, range.info.id), CheckOutcome::equal) << range.info.id;
    const bool is_moved = change_ == RangeChange::move;
    const std::size_t all = is_removed ? 1 : 5;
    const std::vector<std::size_t> expected{all, all, is_moved ? 1 : all, is_moved ? all - 1 : 0};
    for (std::uint64_t id = 1; id <= size(); ++id) {
      EXPECT_EQ(count_stored(*this, id), expected.at(id - 1)) << "host " << id;
      EXPECT_EQ(count_stored(*this, id, multi::RangeTag::garbage), 0u) << "host " << id;
    }
  }

  const RangeChange change_;
};

class RangeCrashes : public testing::TestWithParam<RangeChange> {};
INSTANTIATE_TEST_SUITE_P(Of, RangeCrashes,
                         testing::Values(RangeChange::split, RangeChange::move, RangeChange::removal));

// Each write gets a cut of all hosts, and one of a single host. KEEL_SEED_BASE varies which, and the timing.
TEST_P(RangeCrashes, LoseNothingAndLeaveNothingBehind) {
  const std::uint64_t seed = number_in_environment("KEEL_SEED_BASE", 0) % 1000;
  const std::uint64_t stride = all_seeds ? 1 : 10;
  std::uint64_t writes = 1 + (seed % stride);
  for (bool is_in_change = true; is_in_change; writes += stride) {
    const std::uint64_t turn = seed + writes;
    for (const auto& victims : {std::vector<std::uint64_t>{1, 2, 3, 4}, {1 + (turn / 2 % 4)}}) {
      CrashedChange hosts(GetParam(), seed);
      is_in_change = hosts.crash_after(writes, victims, turn % 2 == victims.size() % 2);
      ASSERT_FALSE(HasFailure()) << fmt::format("after {} writes, hosts {}\n{}", writes, victims, hosts.log);
    }
  }
  EXPECT_GT(writes, 15u);
}

}  // namespace
}  // namespace keel::test
