// The rules that let a new release of the user's program take effect at one entry of the log.
//
// The log names the release that gave the results of each stretch of entries, called an era. A state is trusted if each
// command was executed by its era's release, or if it equals such a state. Otherwise it is provisional: the node then
// gives callers only the leader's results, saves no snapshot, and counts in no majority check.
//
//   state        event                              action                                                   owner
//   -----------  ---------------------------------  -------------------------------------------------------  ------------
//   trusted      a result differs                   warn, and request one majority check per start           ResultCheck
//   trusted      another era's command is next      become provisional; a database first marks itself        EraWatch
//   any          a forced era begins                become provisional, unless this node has forced it       EraWatch
//   provisional  it starts                          compare digests before serving, and then periodically    StateProof
//   provisional  its digest is the leader's         become trusted at that entry                             StateProof
//   provisional  it differs, or needs a snapshot    fetch the leader's snapshot, and then rest               StateReload
//   provisional  it crashes on a new command, or    stay unready, and count for no release, until an         ReleaseAdmission
//                differs and the option holds it    operator accepts the release
//   any          it completes a release's majority  get ready only after the hand-over                       ReleaseAdmission
//   any          it leads                           do what `plan_leadership` says                           LeaderChoice
//   provisional  the leader hands over to it        first match or load the leader's state                   LeaderChoice
//
// For example, the nodes 1 to 3 run release A, and node 1 leads:
//
//   20  node 2 restarts with B, and is provisional from the next command on
//   31  node 3 restarts with B. Node 1 pauses the commands, node 3 loads its state and is elected
//   32  the entry that begins B's era; node 2 compares its state once more, and is trusted from then on
//   33  the first command whose result comes from B; node 1 is now provisional
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "keel/base/ids.hpp"

namespace keel {

// What an entry says about the era. These values are in the log.
enum class EraMark : std::uint8_t {
  running,  // the earlier commands belong to this era too
  begins,
  forced,  // the era begins from a provisional state
};

// What a state is worth to a cluster that needs a leader, the least first. These values are sent.
enum class StateRank : std::uint8_t {
  unfit,      // it differs, or its release is held
  replaying,  // not known yet
  matching,   // provisional, with no known difference
  trusted,
  current,  // trusted, on a node that runs the era's release
};

// Whether this node's state is the one that callers were told of. Without a guard it always is.
class Trust {
 public:
  Trust() = default;
  explicit Trust(std::uint64_t own_release) : own_(own_release), era_(std::nullopt) {}

  [[nodiscard]] bool is_trusted() const { return std::max(foreign_, unnamed_) <= matched_; }
  [[nodiscard]] bool runs_era() const { return era_ == own_; }
  [[nodiscard]] bool is_current() const { return runs_era() && is_trusted(); }
  [[nodiscard]] bool differs() const { return differs_ > matched_; }
  [[nodiscard]] StateRank rank() const {
    if (is_trusted()) return runs_era() ? StateRank::current : StateRank::trusted;
    return std::max(differs_, unchecked_) > matched_ ? StateRank::unfit : StateRank::matching;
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
  void era_named(Index entry, std::uint64_t release, EraMark mark) {
    if (is_forced_by(release, mark)) distrust(foreign_, entry);
    if (mark != EraMark::running || release != own_) foreign_ = std::max(foreign_, unnamed_);
    unnamed_ = {};
    era_ = release;
  }
  // For a state that has begun anew, at the start or from a snapshot.
  void forget_era() { era_.reset(); }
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
};

// A member's claim to the lead. A trusted state whose release has a majority ends the era, so it comes first.
struct Claim {
  bool ends_era = false;
  StateRank rank = StateRank::unfit;
  Index trusted_until = {};  // only for a matching state

  auto operator<=>(const Claim&) const = default;
};

// What a leader knows once it has applied all entries of earlier terms.
struct LeadershipFacts {
  Claim own;
  Claim best_peer;                  // among those that can lead and have replayed their logs
  bool other_has_majority = false;  // a majority of the voters serves with one other release
  bool awaits_reports = false;      // of voters that may only be slow to answer the election
  bool awaits_members = false;      // that replay, or are silent while the cluster may still be starting
};

enum class LeadershipStep : std::uint8_t {
  serve,
  pass_to_majority,
  give_way,
  wait,
  begin_era,
  force_era,
  await_operator
};

[[nodiscard]] constexpr LeadershipStep plan_leadership(const LeadershipFacts& facts) {
  using enum LeadershipStep;
  const StateRank own = facts.own.rank;
  if (own == StateRank::current) return facts.other_has_majority ? pass_to_majority : serve;
  if (facts.own.ends_era) return begin_era;
  if (own == StateRank::trusted && facts.awaits_reports) return wait;
  if (facts.best_peer > facts.own) return give_way;
  if (facts.awaits_reports || facts.awaits_members) return wait;
  if (own == StateRank::trusted) return begin_era;
  return own == StateRank::matching ? force_era : await_operator;
}

}  // namespace keel
