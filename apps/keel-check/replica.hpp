#pragma once

#include <cstdint>
#include <vector>

#include "disk.hpp"
#include "input.hpp"
#include "keel/raft/raft.hpp"

namespace keel::check {

// One node: a production Raft, its disk, and the writes that are not durable yet.
struct Replica {
  Raft raft;
  Instant now{};
  Disk disk;
  std::vector<Write> writes{};      // issued, not yet durable
  std::vector<HeldMessage> held{};  // messages waiting for one of these writes
  WriteId noticed{};                // the last write reported durable since the restart
  bool repeats = false;             // the notice before that one may be repeated; always false without late notices
  std::vector<ReadId> asked{};      // pending reads, ascending
  std::uint64_t question = 0;       // context of the last ReadIndexRequest since the restart; 0: none
  unsigned life = 0;                // number of restarts; stays 0 without reads, where it makes no difference

  [[nodiscard]] Disk issued() const;
  // A hash of everything except time that a later step can depend on (docs/internals/testing.md).
  [[nodiscard]] std::uint64_t identity() const;
  // Whether this node ignores this candidate only because of what it has heard, or promised, within an election timeout.
  [[nodiscard]] bool holds_back(NodeId candidate) const;
  [[nodiscard]] std::vector<Cut> cuts() const;
};

}  // namespace keel::check
