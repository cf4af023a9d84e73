#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "node/state/result_report.hpp"

namespace keel {

// The hashes of this node's results that the log has not recorded yet.
class OwnResults {
 public:
  // Older hashes are dropped. That happens only with entries from before the program recorded its results.
  static constexpr std::size_t max_hashes = ResultReport::max_hashes;

  // Call this for each applied entry, in order.
  void add(Index index, std::uint32_t hash);
  void forget_up_to(Index index);
  [[nodiscard]] std::size_t size() const { return hashes_.size(); }
  // The newest hashes after `after` that fit `max_bytes`.
  [[nodiscard]] ResultReport report(std::size_t max_bytes, Index after = {}) const;
  struct Difference {
    Index index;
    std::uint32_t own;
    Index last;  // the last entry that differs
  };
  // Looks at the entries after `after` for which both sides have a result.
  [[nodiscard]] std::optional<Difference> first_difference(const ResultReport& theirs, Index after) const;

 private:
  Index last_;
  std::vector<std::uint32_t> hashes_;  // of the entries up to `last_`; the first is not 0
};

}  // namespace keel
