#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "keel/keel.h"

namespace keel::c {

// Recognizes a state that an earlier replica of this process has left behind. The address in keel_machine::user proves
// nothing, because a program may have reset the state there, or made a new one. So each replica notes a hash of the state
// that it leaves, and the next one compares its first state with those.
class UsedStates {
 public:
  // Throws a Refusal if the machine has such a state. `machine` must outlive this object.
  UsedStates(const keel_machine& machine, std::string cluster, std::string directory);
  // Call this when the machine gets no more calls. `bytes_taken`: the commands and snapshots that it has got.
  void note_end(std::uint64_t bytes_taken) const;

 private:
  const keel_machine& machine_;
  const std::string cluster_;
  const std::string directory_;
  const std::optional<std::uint64_t> first_hash_;
};

}  // namespace keel::c
