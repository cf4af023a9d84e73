#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "node/state/result_report.hpp"

namespace keel {

// What a state is worth to a cluster that needs a leader, the least first. These values are sent.
enum class StateRank : std::uint8_t {
  unfit,      // it differs, or its release is held
  replaying,  // not known yet
  matching,   // provisional, with no known difference
  trusted,
  current,  // trusted, on a node that runs the era's release
};

// Whether this node's state is the one that callers were told of. Without a guard it always is. EraWatch says what
// the log does to it, by the rules in release_rules.hpp.
class StateTrust {
 public:
  StateTrust() = default;
  explicit StateTrust(std::uint64_t own_release) : own_(own_release), era_(std::nullopt) {}

  [[nodiscard]] bool is_trusted() const { return std::max(foreign_, unnamed_) <= matched_; }
  [[nodiscard]] bool runs_era() const { return era_ == own_; }
  [[nodiscard]] bool is_current() const { return runs_era() && is_trusted(); }
  [[nodiscard]] bool differs() const { return differs_ > matched_; }
  [[nodiscard]] StateRank rank() const {
    if (is_trusted()) return runs_era() ? StateRank::current : StateRank::trusted;
    return std::max(differs_, unchecked_) > matched_ ? StateRank::unfit : StateRank::matching;
  }
  // The rank in the choice of a leader. A replay that repeats the one from which the era began has the era's state, so
  // a difference in it comes from replies that vary. It may force the era again, if no state is trusted.
  [[nodiscard]] StateRank claim() const {
    return repeats_era_ && unchecked_ <= matched_ ? std::max(rank(), StateRank::matching) : rank();
  }
  [[nodiscard]] std::optional<std::uint64_t> era() const { return era_; }
  // Whether the state would be trusted if an entry named the era as this release's.
  [[nodiscard]] bool lacks_only_name() const { return !era_ && foreign_ <= matched_; }
  // The last entry that would make the state provisional in a replay.
  [[nodiscard]] Index last_foreign() const { return foreign_; }
  // The last entry at which a provisional state was trusted.
  [[nodiscard]] Index trusted_until() const { return trusted_until_; }

  // Call this before the command is executed.
  void executes(Index command) {
    if (!runs_era()) distrust(era_ ? foreign_ : unnamed_, command);
  }
  // Keel 0.5 marks no era, so a new name in a running era counts as forced.
  [[nodiscard]] bool is_forced_by(std::uint64_t release, EraMark mark) const {
    return mark == EraMark::forced || (mark == EraMark::running && era_.value_or(release) != release);
  }
  // `has_same_base`: this state and the leader's that names the era have begun from the same snapshot.
  void era_named(Index entry, std::uint64_t release, EraMark mark, bool has_same_base = false) {
    if (mark != EraMark::running || era_ != release)
      repeats_era_ = has_same_base && mark != EraMark::running && release == own_;
    if (is_forced_by(release, mark)) distrust(foreign_, entry);
    if (mark != EraMark::running || release != own_) foreign_ = std::max(foreign_, unnamed_);
    unnamed_ = {};
    era_ = release;
  }
  // For a state that has begun anew, at the start or from a snapshot.
  void forget_era() {
    era_.reset();
    repeats_era_ = false;
  }
  void found_era(std::uint64_t release) { era_ = release; }
  // The state may have changes up to this entry that no recorded result shows.
  void doubt(Index entry, bool is_accepted = false) {
    distrust(foreign_, entry);
    if (!is_accepted) unchecked_ = entry;
  }
  void found_difference(Index entry) {
    if (!is_trusted()) differs_ = std::max(differs_, entry);
  }
  // The state was equal to a trusted one at this entry.
  void matched(Index entry) {
    matched_ = std::max(matched_, entry);
    trusted_until_ = std::max(trusted_until_, entry);
    if (is_trusted()) differs_ = {};
  }
  // Only trusted states are saved, so every snapshot is trusted.
  void loaded() { foreign_ = unnamed_ = matched_ = differs_ = unchecked_ = {}; }

 private:
  void distrust(Index& cause, Index entry) {
    if (is_trusted()) trusted_until_ = entry.previous();
    cause = std::max(cause, entry);
  }

  std::uint64_t own_ = 0;
  std::optional<std::uint64_t> era_ = 0;
  Index foreign_;
  Index unnamed_;  // the last command of an era that no entry has named yet
  Index matched_;
  Index differs_;
  Index unchecked_;  // the results up to here cannot be compared any more
  Index trusted_until_;
  bool repeats_era_ = false;
};

}  // namespace keel
