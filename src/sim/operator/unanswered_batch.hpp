#pragma once

#include <span>
#include <string>
#include <vector>

#include "sim/operator/ledger.hpp"

namespace keel::sim {

// The batch that a server's store is applying. If the process ends, the store may have committed some of it, and then
// never gets those commands again. The ledger must hear of them all the same, because no other server may have applied
// them yet.
class UnansweredBatch {
 public:
  void begin(std::span<const Command> commands);
  // Notes that the command has reached the store, instead of being answered by its session.
  void executed(Index index);
  void answered() { commands_.clear(); }

  // Call this at the next start, when the store has all commands up to `applied`. Reports the unanswered ones to the
  // ledger, and returns false if there are none.
  bool report(Index applied, Ledger& ledger);

 private:
  struct Kept {
    Command command;  // without its bytes
    std::string mark;
    bool is_executed = false;
  };
  std::vector<Kept> commands_;
};

}  // namespace keel::sim
