// Ranges whose snapshots have several pieces, on virtual time.
#pragma once

#include "virtual_ranges.hpp"

namespace keel::test {

class LargeRangesTest : public RangesTest {
 protected:
  static std::string key_of(std::uint64_t number) { return std::string(1, static_cast<char>('a' + number)); }
  sim::SimMedia& disk(std::uint64_t id) { return server(id).computer.media; }
  void leave_free(std::uint64_t id, std::uint64_t bytes) { disk(id).set_capacity(disk(id).used_bytes() + bytes); }
  // Keys of 100 kB each, which begin with `prefix`.
  void fill_range(std::uint64_t id, std::uint64_t group, const std::string& prefix, int keys) {
    for (int count = 0; count < keys; ++count)
      ASSERT_EQ(run(id, group, fmt::format("set {}{} {}", prefix, count, std::string(100'000, 'v'))), "");
  }
  void begin_move(std::uint64_t group, GroupMove move) {
    on(1).move(GroupId(group), move, 10min, [](const Result<void>&) {});
  }
  // Range 1 has six large keys, and host 4 has loaded some of them.
  void move_halfway() {
    found_range(4);
    fill_range(1, 1, "a", 6);
    outlast_log(1, 1, "filler");
    begin_move(1, {3, 4});
    ASSERT_TRUE(run_until([this] { return count_stored(*this, 4) > 0; }));
    ASSERT_LT(count_stored(*this, 4), 6u);
  }
  bool is_changing() { return !host(1).parts().catalogue.changing().empty(); }
};

}  // namespace keel::test
