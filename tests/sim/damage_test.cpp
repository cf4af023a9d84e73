// One flipped bit anywhere in the data directory of one node of three: the cluster heals without an operator.
#include <cstdlib>
#include <iostream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/register_machine.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Each run damages every fifth byte, so at least one of every field of eight. KEEL_SEED_BASE decides which, so that all
// bytes have their turn.
constexpr std::uint64_t stride = 5;

WorldOptions small_directories(bool snapshots, std::uint64_t segment_bytes) {
  WorldOptions options;
  options.keep_events = true;
  options.tail = 0;
  options.segment_bytes = segment_bytes;
  options.snapshot_part_bytes = 4096;
  options.node.snapshot_log_bytes = snapshots ? 1500 : 1u << 30;
  options.bootstrapped = false;
  return options;
}

// The directories of a cluster that has been switched off, and what the checks know about it.
class SwitchedOff {
 public:
  explicit SwitchedOff(bool snapshots, std::uint64_t segment_bytes = 4096)
      : snapshots_(snapshots), segment_bytes_(segment_bytes), checks_(3) {
    World world(small_directories(snapshots, segment_bytes));
    world.elect(1);
    for (int i = 0; i < commands; ++i) {
      const std::string command = "k" + std::to_string(i) + "=" + std::to_string(i) + std::string(100, '.');
      // Without the number that the World puts before its own commands: the next World gives the same numbers.
      world.node(1).submit(std::as_bytes(std::span(command)), {}, {});
      world.run_for(40ms);
    }
    world.settle();
    world.run_for(2s);
    for (const NodeId id : world.all())
      world.stop(id);
    for (const NodeId id : world.all())
      disks_.push_back(world.disk(id).copy(id.value()));
    checks_ = world.checks();
  }

  [[nodiscard]] const SimMedia& disk(NodeId id) const { return disks_[static_cast<std::size_t>(id.value()) - 1]; }

  // Switches the cluster on with one flipped bit in the directory of node 3, or else an unreadable sector. Returns
  // whether the node noticed it.
  [[nodiscard]] bool heals(const std::string& file, std::uint64_t at, std::optional<unsigned> bit) const {
    World world(small_directories(snapshots_, segment_bytes_));
    for (const NodeId id : world.all()) {
      world.crash(id);
      world.replace_disk(id, disk(id).copy(at));
    }
    world.checks() = checks_;
    bit ? world.disk(3).flip(file, at, *bit) : world.disk(3).set_unreadable(file, at);
    world.checks().expect(NodeId(3), Trouble::storage_rots);
    for (const NodeId id : world.all())
      world.restart(id);
    world.elect();
    world.settle();
    // It votes again: of the others, only one is left.
    world.crash(1);
    EXPECT_TRUE(world.submit("again=1").ok());
    world.settle();
    const auto& machine = dynamic_cast<RegisterMachine&>(world.machine(3));
    for (int i = 0; i < commands; ++i)
      EXPECT_THAT(machine.get("k" + std::to_string(i)), testing::StartsWith(std::to_string(i) + "."));
    const std::size_t began = world.events_of<RepairStarted>(3).size();
    EXPECT_EQ(began, world.events_of<RepairEnded>(3).size());
    EXPECT_LE(began, 1u);
    return began > 0 || !world.events_of<SnapshotFailed>(3).empty();
  }

 private:
  static constexpr int commands = 24;
  bool snapshots_;
  std::uint64_t segment_bytes_;
  std::vector<SimMedia> disks_;
  SafetyChecks checks_;
};

// Whether the byte is one of many that are alike: in a part of a file that is never read, or in the middle of free space.
bool is_like_others(const std::string& file, ByteView bytes, std::uint64_t at) {
  if (file == notes_file_name) return at % notes_copy_distance >= 1024;
  if (file == vote_file_name) return at % vote_slot_distance >= sector_bytes;
  const std::uint64_t first = at - std::min<std::uint64_t>(at, 16);
  const auto near = bytes.subspan(first, std::min<std::uint64_t>(32, bytes.size() - first));
  return at % 61 != 0 && std::ranges::all_of(near, [](std::byte b) { return b == std::byte{}; });
}

class FlippedBit : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(In, FlippedBit, testing::Bool(),
                         [](const auto& with) { return with.param ? "LogAndSnapshots" : "LogAlone"; });

// scenario: D-03
// hazard: H51
TEST_P(FlippedBit, AnywhereInOneDirectoryHeals) {
  const SwitchedOff cluster(GetParam());
  std::uint64_t cases = 0;
  std::uint64_t noticed = 0;
  const char* const base = std::getenv("KEEL_SEED_BASE");
  std::uint64_t next = base == nullptr ? 0 : std::stoull(base);
  for (const std::string& file : cluster.disk(NodeId(3)).files()) {
    const std::vector<std::byte> bytes = cluster.disk(NodeId(3)).contents(file);
    for (std::uint64_t at = 0; at < bytes.size(); ++at) {
      if (is_like_others(file, bytes, at) || next++ % stride != 0) continue;
      ++cases;
      SCOPED_TRACE(file + " byte " + std::to_string(at));
      try {
        noticed += cluster.heals(file, at, static_cast<unsigned>(at * 5 + 3) % 8) ? 1 : 0;
      } catch (const std::exception& failed) {
        FAIL() << failed.what();
      }
      if (testing::Test::HasFailure()) return;
    }
  }
  std::cout << cases << " flipped bits, " << noticed << " of them noticed, all healed\n";
  EXPECT_GT(noticed * stride, 1000u);
}

TEST_P(FlippedBit, AndAnUnreadableSectorHealAlike) {
  int noticed = 0;
  for (const std::uint64_t segment_bytes : {4096u, 16'384u}) {
    const SwitchedOff cluster(GetParam(), segment_bytes);
    for (const std::string& file : cluster.disk(NodeId(3)).files()) {
      const std::uint64_t step = file == notes_file_name ? notes_copy_distance : 4096;
      for (std::uint64_t at = 0; at < cluster.disk(NodeId(3)).size(file) && !HasFailure(); at += step) {
        SCOPED_TRACE(file + " byte " + std::to_string(at));
        noticed += cluster.heals(file, at, std::nullopt) ? 1 : 0;
      }
    }
  }
  EXPECT_GT(noticed, 2);
}

}  // namespace
}  // namespace keel::sim
