#pragma once

#include <memory>
#include <vector>

#include "keel/raft/cluster.hpp"
#include "keel/raft/write.hpp"

namespace keel {

// The last applied configuration and all later ones in the log, so that truncating a configuration entry restores
// exactly the previous one (H27; see docs/internals/hazards.md), and so that a snapshot can contain the configuration
// at its index. The last one is in force (thesis 4.1).
class Configurations {
 public:
  Configurations() = default;
  // Those of an empty log after `base`.
  explicit Configurations(const LogBase& base);
  static Result<Configurations> recover(const Recovered& recovered);

  [[nodiscard]] const std::shared_ptr<const Genesis>& genesis() const { return genesis_; }
  [[nodiscard]] const Cluster& cluster() const { return cluster_; }
  [[nodiscard]] const std::shared_ptr<const Configuration>& current() const { return known_.back().configuration; }
  [[nodiscard]] Index current_index() const { return known_.back().index; }
  // The entry that last changed the members or what they share. From format level 2 on it is the same on every member;
  // before that, a log that starts after the entry has its base instead.
  [[nodiscard]] Index changed_at() const {
    return current()->changed_at == Index() ? current_index() : current()->changed_at;
  }
  // The one before `current`; null if it is not known any more, because `current` is applied.
  [[nodiscard]] const Configuration* previous() const {
    return known_.size() < 2 ? nullptr : known_[known_.size() - 2].configuration.get();
  }
  [[nodiscard]] bool has_any() const { return !known_.empty(); }

  // Adds a genesis or configuration entry. Fails with `corrupt` if it cannot be decoded; then nothing has changed.
  Result<void> append(const Entry& entry);
  // Adds the one that `other` has for this entry, and shares its memory.
  void append_from(const Configurations& other, Index index);
  // Returns whether a different configuration is in force now.
  bool truncate_from(Index index);
  // Earlier configurations than the one in force at `index` are no longer needed.
  void forget_before(Index index);
  // The configuration in force at `index`, which is at or after the last index given to `forget_before`.
  [[nodiscard]] const std::shared_ptr<const Configuration>& at(Index index) const;

  bool operator==(const Configurations& other) const;

 private:
  struct Known {
    Index index;
    std::shared_ptr<const Configuration> configuration;
  };
  void in_force_changed();

  std::shared_ptr<const Genesis> genesis_;  // shared with bases of the log
  std::vector<Known> known_;
  Cluster cluster_;
};

}  // namespace keel
