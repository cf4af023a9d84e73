#pragma once

#include <span>
#include <string>
#include <vector>

#include "sim/operator/ledger.hpp"

namespace keel::sim {

// The batch that a server's store is applying. If the process ends, the store may have committed some of it, and then never gets
// those commands again. The ledger must hear of them all the same, because no other server may have applied them yet.
class UnansweredBatch {
 public:
  void begin(std::span<const Command> commands);
  // The command has reached the store: its session has not answered it.
  void executed(Index index);
  void answered() { commands_.clear(); }

  // At the next start, where the store has all commands up to `applied`. False if none of them was unanswered.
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
