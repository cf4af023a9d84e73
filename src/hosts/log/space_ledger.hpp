#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "runtime/port/disk_space.hpp"

namespace keel::shared {

// The disk space of a host, in bytes: what is free, what is reserved, and the floor of each use, which disk_space.hpp
// explains. The shared log keeps it up to date. Safe from any thread.
class SpaceLedger {
  using Total = std::shared_ptr<std::atomic<std::uint64_t>>;

 public:
  // Bytes that are going to be written. The destructor releases them. A reservation may outlive its ledger.
  class Reservation {
   public:
    explicit Reservation(Total total) : total_(std::move(total)) {}
    Reservation(Reservation&& other) noexcept
        : total_(std::move(other.total_)), bytes_(std::exchange(other.bytes_, 0)) {}
    Reservation& operator=(Reservation&&) = delete;
    ~Reservation() { set(0); }

    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
    void set(std::uint64_t bytes) {
      if (bytes != bytes_) *total_ += bytes - std::exchange(bytes_, bytes);
    }
    void release(std::uint64_t bytes) { set(above(bytes_, bytes)); }
    // Sets `bytes` unless the other reservations of this kind exceed `max_others`.
    [[nodiscard]] bool try_set(std::uint64_t bytes, std::uint64_t max_others);

   private:
    Total total_;
    std::uint64_t bytes_ = 0;
  };

  explicit SpaceLedger(std::uint64_t segment_bytes) : segment_(segment_bytes) {}

  void set_free_bytes(std::uint64_t bytes) { free_.store(bytes, std::memory_order_release); }
  void set_floors(const HostDisk& disk);
  // The pressure is high before the log can no longer grow by half of HostOptions::log_bytes.
  void set_planned_log_bytes(std::uint64_t bytes) { planned_ = bytes; }

  [[nodiscard]] std::uint64_t segment_bytes() const { return segment_; }
  [[nodiscard]] std::uint64_t floor(SpaceUse use) const { return floors_[std::to_underlying(use)]; }
  // The bytes that this use may still take.
  [[nodiscard]] std::uint64_t room_for(SpaceUse use) const { return above(unreserved(use), floor(use)); }
  [[nodiscard]] bool fits(SpaceUse use, std::uint64_t cost = 0) const {
    return fits_above(unreserved(use), floor(use), cost);
  }
  // By how much a snapshot may make its group larger for good. An eighth is left for the overhead of its pieces.
  [[nodiscard]] std::uint64_t room_to_grow() const { return room_for(SpaceUse::command) / 8 * 7; }
  [[nodiscard]] Pressure pressure() const;

  // For entries that a node has accepted and the log does not have yet. They count against all uses but votes.
  [[nodiscard]] Reservation reserve_entries() { return Reservation(entries_); }
  // For the rest of a snapshot that is being saved. It counts against other snapshots.
  [[nodiscard]] Reservation reserve_snapshot() { return Reservation(snapshots_); }
  // For what a state machine on disk has yet to store: a snapshot, an import, or its log while it lags. The log can
  // drop its copy only afterwards. These bytes count against further arrivals, and against the logs of machines that
  // lag.
  [[nodiscard]] Reservation reserve_machine_files() { return Reservation(machine_files_); }
  [[nodiscard]] std::uint64_t kept_for_machines() const { return *machine_files_ + (segments_to_load * segment_); }

  // A state that a machine on disk is to load.
  struct Arrival {
    std::uint64_t bytes = 0;
    std::uint64_t stored = 0;  // in the log so far
    bool replaces_state = false;
  };
  // Sets a reservation of machine files if the arrival fits, and otherwise changes nothing.
  [[nodiscard]] bool admit(const Arrival& arrival, Reservation& files) const;

  // Hosts' heartbeats and the LogStats of groups give free space on a scale on which each use has a fixed mark, because
  // peers do not know each other's floors. Only these functions know that scale.
  [[nodiscard]] std::uint64_t reported_bytes() const { return to_reported(unreserved(SpaceUse::command)); }
  [[nodiscard]] std::uint64_t to_reported(std::uint64_t free) const;
  [[nodiscard]] std::uint64_t mark_of(SpaceUse use) const;
  [[nodiscard]] bool fits_on_peer(std::uint64_t reported, SpaceUse use, std::uint64_t cost = 0) const {
    return fits_above(reported, mark_of(use), cost / 2);
  }

  // Call this now and then while there are machines on disk, whose files the log does not see growing.
  void note_other_files() { has_other_files_.store(true, std::memory_order_relaxed); }
  [[nodiscard]] bool take_note_of_other_files() { return has_other_files_.exchange(false, std::memory_order_relaxed); }

  // Call this on the log's executor.
  void check_invariants() const;

 private:
  // A load pauses with fewer free segments. The log may have allocated up to three of them already.
  static constexpr std::uint64_t segments_to_load = 4;

  [[nodiscard]] std::uint64_t unreserved(SpaceUse use) const {
    if (use == SpaceUse::vote) return free_;
    // Read first, so that a write which reaches the log now counts at least once.
    const std::uint64_t reserved = use == SpaceUse::snapshot ? *entries_ + *snapshots_ : 2 * *entries_;
    return above(free_, reserved);
  }

  const std::uint64_t segment_;
  std::atomic<std::uint64_t> planned_ = 0;
  std::atomic<std::uint64_t> free_ = 0;
  std::array<std::atomic<std::uint64_t>, space_uses> floors_{};
  const Total entries_ = std::make_shared<Total::element_type>();
  const Total snapshots_ = std::make_shared<Total::element_type>();
  const Total machine_files_ = std::make_shared<Total::element_type>();
  std::atomic<bool> has_other_files_ = false;
};

}  // namespace keel::shared
