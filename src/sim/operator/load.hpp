#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "sim/operator/site.hpp"

namespace keel::sim {

// Callers in the members' own programs, who submit one large command after the other, each time at the next member. Every answer
// goes to the ledger. Only for the simulator's own machine.
//
// Meanwhile commands are slow, so that few of them saturate a machine that has a thread: 24 callers ask for 160 commands per
// second, and the machine applies 100.
class Load {
 public:
  static constexpr std::size_t saturating_callers = 24;
  static constexpr std::size_t command_bytes = 2u << 10;
  static constexpr Duration command_time = std::chrono::milliseconds(10);
  static constexpr Duration shortest_cycle = std::chrono::milliseconds(150);  // from a caller's command to its next one

  Load(Site& site, std::vector<Server*> members, std::size_t callers);
  // No further calls begin, and commands are fast again.
  ~Load();
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  [[nodiscard]] std::uint64_t acknowledged_bytes() const;

 private:
  class Callers;
  std::shared_ptr<Callers> callers_;  // also held by their calls
};

}  // namespace keel::sim
