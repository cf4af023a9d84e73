#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "hosts/ranges/range_table.hpp"

namespace keel::multi {

// Rids the database of damage, in three steps:
//
//   1. It tells the table which replicas have lost keys. The Rebuilder reloads those into new key spaces.
//   2. It waits until no record covers a lost key, and no view is left from the time when one did.
//   3. It flushes, and lets the database discard what it cannot read.
//
// Nothing about this is stored. Until step 3 each read of a lost key fails, also after a restart or in an older release,
// so no replica with missing keys looks whole. A replica that gets no healthy copy keeps all that it has.
//
// Step 3 blanks single blocks, because deleting their file would cost every replica in it.
//
// Use it from one thread. It blocks.
class DamageRepair {
 public:
  explicit DamageRepair(RangeTable& table) : table_(table) {}

  // Call this about once per second. Damage in the records fails the table.
  [[nodiscard]] Result<void> run();
  [[nodiscard]] bool has_damage() const { return !files_.empty(); }

 private:
  using Span = RangeDatabase::Span;
  using Damage = RangeDatabase::Damage;

  // What step 2 waits for.
  struct Release {
    std::vector<Span> kept;
    std::vector<RangeTable::View::weak_type> views;
  };
  struct File {
    KeySpace last_space;  // later spaces have no keys in the file, although a search for one may run into its damage
    std::map<std::pair<std::string, std::string>, bool> has_lost = {};  // by span, because each answer costs reads
    std::optional<Release> release = {};
    int runs = 0;
    int next_attempt = 0;  // the run in which step 3 may be tried again
  };

  [[nodiscard]] Result<void> tend(const Damage& damage, File& file, RangeTable::DamagedReplicas& replicas);
  // Empty if the database cannot tell now.
  [[nodiscard]] std::optional<bool> has_lost(const Damage& damage, File& file, const Span& span) const;
  [[nodiscard]] Result<void> discard(const Damage& damage, File& file, std::vector<Span> kept);

  RangeTable& table_;
  std::map<std::uint64_t, File> files_;
};

}  // namespace keel::multi
