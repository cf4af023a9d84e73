#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "stores/storage/shared/space_budget.hpp"

namespace keel::multi {

// A replica on disk stores each byte twice: in the shared log, and later in its machine's files. The log can drop its
// copy only after that. So a log that had taken all space could never shrink again. This class counts the bytes that
// the machines of a host have yet to store, and decides what else fits beside them. Safe from any thread.
//
//   who claims                          what                          and meanwhile
//   a snapshot or an import             its size, until it is loaded  others begin only if they fit too
//   a snapshot for a replica that lags  the same                      the same, but the working space counts too
//   a machine that loads, or is stuck   the size of its log           its log leaves all claimed bytes free
class DiskBudget {
 public:
  // Space that a machine will need. Use a claim on one thread, and destroy it before its budget.
  class Claim {
   public:
    explicit Claim(DiskBudget& budget) : budget_(budget) {}
    Claim(Claim&& other) noexcept : budget_(other.budget_), bytes_(std::exchange(other.bytes_, 0)) {}
    Claim& operator=(Claim&&) = delete;
    ~Claim() { set(0); }

    // For bytes that are in the log already.
    void set(std::uint64_t bytes) { budget_.claimed_ += bytes - std::exchange(bytes_, bytes); }
    // For a snapshot, of which the log has `stored` bytes so far. False if it does not fit: nothing has changed then.
    [[nodiscard]] bool try_set(std::uint64_t bytes, std::uint64_t stored = 0);
    // Likewise, for a snapshot that replaces a replica's state. A full host can free the old state in no other way, so
    // such snapshots may use the working space.
    [[nodiscard]] bool try_set_to_replace(std::uint64_t bytes, std::uint64_t stored);

   private:
    DiskBudget& budget_;
    std::uint64_t bytes_ = 0;
  };

  DiskBudget(const shared::LogGauge& gauge, std::uint64_t segment_bytes) : gauge_(gauge), segment_(segment_bytes) {}

  // The part of LogGauge::free_bytes that a replica leaves alone while its machine is behind.
  [[nodiscard]] std::uint64_t kept_for_machines() const;

  // Call this now and then while there are machines on disk, whose files the log does not see growing.
  void note_use() { is_used_.store(true, std::memory_order_relaxed); }
  // Whether `note_use` was called since the last call.
  [[nodiscard]] bool take_use() { return is_used_.exchange(false, std::memory_order_relaxed); }

 private:
  const shared::LogGauge& gauge_;
  const std::uint64_t segment_;
  std::atomic<std::uint64_t> claimed_ = 0;
  std::atomic<bool> is_used_ = false;
};

}  // namespace keel::multi
