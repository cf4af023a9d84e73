#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "hosts/ranges/damage_repair.hpp"
#include "keel/base/time.hpp"

namespace keel::multi {

// The work on a host's database that no replica asks for: it scrubs the files, repairs damage, and compacts erased keys.
// Use it from one thread. It blocks.
class RangeUpkeep {
 public:
  // `scrub_bytes` are read in each run.
  RangeUpkeep(std::shared_ptr<RangeTable> table, std::uint64_t scrub_bytes)
      : table_(std::move(table)), scrub_bytes_(scrub_bytes) {}

  // Call this about once per second.
  [[nodiscard]] Result<ErasedKeys::Progress> run(bool may_compact);
  // How long the next compaction must wait after a run that has taken this long, so that writes keep most of the disk.
  [[nodiscard]] static Duration pause_after(ErasedKeys::Progress progress, Duration taken);

 private:
  void scrub();

  const std::shared_ptr<RangeTable> table_;
  const std::uint64_t scrub_bytes_;
  DamageRepair repair_{*table_};
  int runs_to_next_pass_ = 0;
};

}  // namespace keel::multi
