#pragma once

#include <algorithm>
#include <cstdint>

#include "hosts/log/shared_log.hpp"
#include "keel/raft/options.hpp"

namespace keel::multi {

// Notices that the disk of the shared log hangs. Sleeping groups write nothing, so an idle disk gets a write now and
// then. Time is counted in ticks, so that a pause of the whole process does not count.
//
// It also has the log look at the free space, while machines share its disk.
class DiskWatch {
 public:
  static constexpr Duration probe_interval = std::chrono::seconds(5);
  static constexpr Duration look_interval = std::chrono::seconds(1);

  DiskWatch(shared::SharedLog& log, Duration tick)
      : log_(log),
        ticks_to_look_(std::max<std::int64_t>(look_interval / tick, 1)),
        ticks_to_probe_(probe_interval / tick),
        patience_(RaftOptions{.seed = 0}.write_stall_timeout / tick) {}

  void tick() {
    if (++ticks_ % ticks_to_look_ == 0 && log_.ledger().take_note_of_other_files()) log_.look_at_disk();
    const LogStats stats = log_.stats();
    if (std::exchange(syncs_, stats.syncs) != stats.syncs) idle_ticks_ = 0;
    writing_ticks_ = log_.is_writing() && idle_ticks_ > 0 ? writing_ticks_ + 1 : 0;
    if (++idle_ticks_ > ticks_to_probe_ && !log_.is_writing() && log_.ledger().room_for(SpaceUse::snapshot) > 0)
      log_.when_durable([](const Result<void>&) {});  // an error stops the host
  }
  [[nodiscard]] bool is_stalled() const { return writing_ticks_ > patience_; }

 private:
  shared::SharedLog& log_;
  const std::int64_t ticks_to_look_;
  const std::int64_t ticks_to_probe_;
  const std::int64_t patience_;
  std::int64_t ticks_ = 0;
  std::uint64_t syncs_ = 0;
  std::int64_t idle_ticks_ = 0;  // since the last sync
  std::int64_t writing_ticks_ = 0;
};

}  // namespace keel::multi
