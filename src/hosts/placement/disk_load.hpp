#pragma once

#include <algorithm>
#include <cstdint>

#include "hosts/links/host_report.hpp"
#include "runtime/port/disk_space.hpp"

namespace keel::multi {

// A host's disk as it will be when the moves in progress and in the plan have ended. A disk that was not reported has
// space for everything.
//
// The marks are shares of DiskReport::usable, and the reserve counts as used, so a host refuses commands at about 100%.
// A host with 60 GiB of ranges, 1 GiB of overhead and 20 GiB free is 76% full, whatever else is on its file system.
class DiskLoad {
 public:
  // A second replica in one zone is worth little, and a whole zone's replicas would take the space that writes need.
  static constexpr double mark_for_shared_zone = 0.5;
  static constexpr double mark_for_arrivals = 0.8;
  // Far enough above the last mark that no replica comes back.
  static constexpr double mark_for_departures = 0.9;

  // What one replica takes, in bytes.
  struct Replica {
    std::uint64_t bytes = 0;
    std::uint64_t weight = 0;  // ReplicaSizes::weight_on
    std::uint64_t peak = 0;    // while it arrives
  };

  // A range that arrives takes four times its size: see SpaceLedger::admit.
  [[nodiscard]] static std::uint64_t peak_of(std::uint64_t bytes, bool is_range) {
    return is_range ? 4 * bytes : bytes;
  }

  DiskLoad() = default;
  explicit DiskLoad(const DiskReport& disk) : disk_(disk) {}

  void add(const Replica& replica, bool is_arriving) {
    bytes_ += replica.bytes;
    weight_ += replica.weight;
    if (is_arriving) arriving_ += replica.bytes;
  }
  void remove(const Replica& replica) {
    bytes_ = above(bytes_, replica.bytes);
    weight_ = above(weight_, replica.weight);
  }

  [[nodiscard]] bool is_known() const { return disk_.usable != 0; }
  // The files count here, because the space of a replica that has left is free only after a compaction.
  [[nodiscard]] bool can_take(const Replica& replica, double mark = mark_for_arrivals) const {
    if (!is_known()) return true;
    return fullness(std::max(bytes_, disk_.files + arriving_) + replica.bytes) <= mark &&
           arriving_ + replica.peak <= disk_.room;
  }
  // They do not count here, or the host would give away all that it has while it waits for that compaction.
  [[nodiscard]] bool is_too_full() const { return is_known() && fullness(bytes_) > mark_for_departures; }
  // The share of the disk that is used now.
  [[nodiscard]] double used() const { return is_known() ? fullness(std::max(bytes_, disk_.files)) : 0; }

  // The share that placement evens out, after so many more bytes, or fewer.
  [[nodiscard]] double share(double change = 0) const {
    return (static_cast<double>(weight_) + change) /
           static_cast<double>(std::max(disk_.steady_usable, std::uint64_t{1}));
  }
  // Whether moving this weight to `other` brings the two shares closer. With a half in place of 5/8, this would say that
  // the sum of weight² / usable falls. The rest is a margin, so that no error in a size sends a replica back: on equal
  // disks, 4 MiB move only across a gap of more than 5 MiB.
  [[nodiscard]] bool is_evened_by(std::uint64_t weight, const DiskLoad& other) const {
    const auto whole = static_cast<double>(weight);
    return other.share(whole * 5 / 8) < share(-whole * 5 / 8) && other.share(whole) <= share();
  }

  bool operator==(const DiskLoad&) const = default;

 private:
  [[nodiscard]] double fullness(std::uint64_t bytes) const {
    return static_cast<double>(disk_.overhead + bytes) / static_cast<double>(disk_.usable);
  }

  DiskReport disk_;
  std::uint64_t bytes_ = 0;
  std::uint64_t weight_ = 0;
  std::uint64_t arriving_ = 0;  // the part of `bytes_` that is not on the disk yet
};

}  // namespace keel::multi
