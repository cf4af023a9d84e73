#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/commands/reader.hpp"
#include "node/commands/submitter.hpp"
#include "node/members/release_reports.hpp"
#include "node/releases/era_watch.hpp"

namespace keel {

struct ReleaseAdmissionNeeds {
  Runtime& node;
  const Applier& applier;
  CatchUp& catch_up;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  const Restorer& restorer;
  PeerReleases& peers;
  ReleaseReports& reports;
  Submitter& submitter;
  Reader& reader;
  Snapshotter& snapshotter;
  EraWatch& eras;
  const Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Decides whether a node with another release than the era's may serve, and says what its release has changed. For that,
// each follower reports its MemberRelease to the leader, which answers.
//
// Keel does not judge releases: one that differs is reported, and rolls out. It is held only if it crashes where the
// leader has answered, or if NodeOptions::hold_differing_release asks for that.
class ReleaseAdmission : private ReleaseAdmissionNeeds {
 public:
  enum class Difference : std::uint8_t { result, crash, state, timer };

  explicit ReleaseAdmission(const ReleaseAdmissionNeeds& needs) : ReleaseAdmissionNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !eras.is_on() || (state.release().is_admitted && !next_deadline()); }
  [[nodiscard]] std::optional<Instant> next_deadline() const {
    return raft.is_asleep() ? std::nullopt : reports.next_deadline();
  }
  [[nodiscard]] bool is_idle() const {
    return reports.is_delivered() && (state.may_serve() || state.refuses_callers() || raft.role() == RoleName::leader);
  }

  [[nodiscard]] bool has_differed() const { return !finding_.empty(); }
  void handle_report(NodeId from, const ResultReport& age);
  void found(Difference difference, Index index);
  // A trusted state has given another result than its leader, which runs the same release.
  void raise_alarm(Index index);
  void leader_awaits_operator(bool awaits) { waits_in_ = awaits ? raft.term() : Term(); }
  // A host has one value of KEEL_ACCEPT_RESULTS for all its groups, which messages name in place of an index.
  void advise_accepting_with(std::uint64_t number) { advised_number_ = number; }
  // Accepts this node's release if it is held, or with `always`. A leader also accepts those of its held peers. Returns
  // whether any was held, and has needed only that.
  bool accept(bool always);

 private:
  void admit();
  void judge();
  [[nodiscard]] std::string describe_difference() const;
  [[nodiscard]] std::optional<MemberRelease> own_report();

  std::string finding_;  // the first difference from the era's release
  std::string alarm_;
  std::optional<std::uint64_t> advised_number_;
  std::optional<std::uint64_t> accepted_release_;  // of a peer
  std::optional<Index> caught_up_at_;
  bool is_accepted_ = options.accept_results_up_to != Index();
  bool has_warned_of_names_ = false;
  bool has_offended_ = false;
  bool has_run_era_ = false;  // then this release is the old one, which is never held
  Term waits_in_;             // this node leads that term, and waits for an operator
  LogPosition seen_;          // the term, and how far the replay had come
  Instant moved_at_{};
};

}  // namespace keel
