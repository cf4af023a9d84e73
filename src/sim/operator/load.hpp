#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "sim/operator/site.hpp"

namespace keel::sim {

// Callers in the members' own programs, who submit one large command after the other, each time at the next member. Every answer
// goes to the ledger. Only for the simulator's own machine.
//
// Meanwhile commands are slow, so that few of them saturate a machine that has a thread: 16 callers ask for 80 commands per
// second, and the machine applies 50.
class Load {
 public:
  static constexpr std::size_t saturating_callers = 16;
  static constexpr std::size_t command_bytes = 4u << 10;
  static constexpr Duration command_time = std::chrono::milliseconds(20);
  static constexpr Duration shortest_cycle = std::chrono::milliseconds(200);  // from a caller's command to its next one

  Load(Site& site, std::vector<Server*> members, std::size_t callers);
  // No further calls begin, and commands are fast again.
  ~Load();
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

 private:
  class Callers;
  std::shared_ptr<Callers> callers_;  // also held by their calls
};

}  // namespace keel::sim
