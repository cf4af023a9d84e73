#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"

namespace keel {

// Decides what a node does when its log or its snapshots run out of space. No step needs free space or a new command:
//
//   the log refuses entries    take a snapshot; if there is nothing new to save, make room
//   a snapshot does not fit    make room, and try again with the reserve that the store keeps for the log
//   make room                  read the newest snapshot through; if it is intact, drop the older ones and the log before it
//
// A log that took the space for the next snapshot could never shrink again. So while a snapshot is saved to a disk that
// also limits the log, and as long as one does not fit, the log may grow only by an allowance.
class SnapshotSpace {
 public:
  // A snapshot that is being read through, and how far that has come.
  struct Check {
    Index snapshot;
    std::uint64_t offset = 0;
  };

  // A state that the machine has failed to save. Its log may grow only so far, or it would fill the disk.
  struct Unsaved {
    Index newest;  // the snapshot that is still the newest
    std::uint64_t bytes_left = 0;
    std::string why;
  };

  void set_unsaved(std::optional<Unsaved> unsaved) { unsaved_ = std::move(unsaved); }
  [[nodiscard]] const std::optional<Unsaved>& unsaved() const { return unsaved_; }
  [[nodiscard]] bool is_unsaved_too_long() const { return unsaved_ && unsaved_->bytes_left == 0; }

  void log_refused(Instant now) { is_log_full_ = is_log_full_ || now >= settles_at_; }
  // A follower has refused a command that frees space. It gets a new allowance if the next snapshot does not fit
  // either.
  void deletion_refused() { is_deletion_waiting_ = true; }
  void log_grew(std::uint64_t bytes) {
    if (allowance_) *allowance_ -= std::min(*allowance_, bytes);
    if (unsaved_) unsaved_->bytes_left -= std::min(unsaved_->bytes_left, bytes);
  }
  // How many of the log's free bytes commands may use.
  [[nodiscard]] std::uint64_t allowed(std::uint64_t free_bytes) const {
    return std::min(free_bytes, allowance_.value_or(free_bytes));
  }

  // Saving a snapshot: the node's own, or one that it receives.
  void save_begins(Instant now, std::uint64_t log_free_bytes);
  // Keeps this many bytes of the disk from the log, until the node's own snapshot is saved.
  void set_aside(std::uint64_t bytes);
  // `settled`: by then the compaction that follows has freed its space.
  void saved(Instant settled);
  // Returns whether the save has already used the reserve. If not, it can be tried again as soon as room is made.
  [[nodiscard]] bool did_not_fit(bool is_own);
  // The node's own snapshot has failed, but not for lack of space.
  void failed_otherwise() { allowance_.reset(); }
  [[nodiscard]] Duration time_saving(Instant now) const { return now - save_began_; }

  [[nodiscard]] bool is_log_full() const { return is_log_full_; }
  [[nodiscard]] bool wants_snapshot() const { return is_log_full_ || allowance_.has_value(); }
  [[nodiscard]] bool needs_reserve() const { return needs_reserve_; }

  // Making room.
  void want_room() { wants_room_ = true; }
  [[nodiscard]] bool wants_room() const { return wants_room_; }
  // The next read that verifies this snapshot. Empty while a read is in progress.
  [[nodiscard]] std::optional<Check> next_read(Index snapshot);
  void read_ended(std::uint64_t bytes);
  // No snapshot is saved before `resume`, and refusals of the log count again from `settled` on.
  void end_making_room(Instant resume, Instant settled);
  [[nodiscard]] bool delays_saving(Instant now) const { return wants_room_ || now < resume_at_; }
  [[nodiscard]] std::optional<Instant> next_deadline(Instant now) const;

 private:
  bool is_log_full_ = false;
  bool needs_reserve_ = false;  // the last save did not fit
  bool is_deletion_waiting_ = false;
  bool wants_room_ = false;
  bool is_reading_ = false;
  Check check_{};
  std::optional<std::uint64_t> allowance_;  // set only while the node's own snapshot is due
  std::optional<Unsaved> unsaved_;
  std::uint64_t free_bytes_before_save_ = 0;
  Instant save_began_{};
  Instant settles_at_{};
  Instant resume_at_{};
};

}  // namespace keel
