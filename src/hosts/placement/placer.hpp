#pragma once

#include <functional>
#include <list>
#include <map>

#include "hosts/catalogue/management.hpp"
#include "hosts/placement/host_reporter.hpp"
#include "hosts/placement/host_watch.hpp"
#include "hosts/placement/voter_keeper.hpp"

namespace keel::multi {

// Error: `invalid`.
[[nodiscard]] Result<void> check_placement(const PlacementOptions& options);

// A host's part in placement. Every host records its options in the catalogue and keeps a plan, which it can show. Only
// one host, usually the catalogue's leader, carries out its plan, a few moves at a time. But only a group's leader
// knows of its unfit replicas, so each host begins the moves that replace those. Lives on the host's executor.
class Placer {
 public:
  struct Needs : HostView {
    Management& management;
    const HostReporter& reporter;
    std::function<void(LogLevel, const std::string&)> log;
  };
  explicit Placer(Needs needs) : needs_(std::move(needs)) {}

  // Implements Host::create_group: chooses the voters if there are none.
  void create(NewGroup group, Duration timeout, Completion<void> done);
  // The voters that `create` would choose now; none without placement. Error: `no_quorum`.
  [[nodiscard]] Result<Hosts> propose_voters() const;
  void set_paused(bool is_paused, Duration timeout, Completion<void> done);
  // With placement, has these hosts emptied, and waits for that. Without, does nothing. Errors: `conflict` (the other
  // hosts cannot take the replicas), `timed_out` (the emptying goes on).
  void empty(Hosts hosts, Duration timeout, Completion<void> done);
  // Ends the emptying of a host.
  void keep(NodeId host, Duration timeout, Completion<void> done);
  [[nodiscard]] PlacementStatus status() const;

  // Call once per heartbeat interval. `is_well` is this host's PlacementHost::is_well.
  void tick(bool is_well, std::vector<UnfitPeer> unfit_peers);
  void stop();

 private:
  struct Creation {
    NewGroup group;
    Instant deadline;
    Completion<void> done;
  };
  struct Removal {
    Hosts hosts;
    Instant deadline;
    Completion<void> done;
  };
  struct Move {
    Index version;  // Listing::changed_at
    Instant seen_at;
  };

  [[nodiscard]] const PlacementState& state() const { return needs_.catalogue.state().placement; }
  [[nodiscard]] std::span<const Member> members() const;
  [[nodiscard]] bool is_informed() const;
  [[nodiscard]] Result<void> check_is_possible() const;
  [[nodiscard]] Result<void> check_can_spare(const Hosts& hosts) const;
  [[nodiscard]] std::optional<Error> problem() const;
  void begin(Removal removal);
  void describe_self();
  [[nodiscard]] Sites observe_sites(bool looks_at_disks) const;
  [[nodiscard]] std::set<GroupId> find_overdue();
  [[nodiscard]] Departures find_departures();
  [[nodiscard]] UnfitReplicas find_unfit() const;
  void refresh();
  [[nodiscard]] bool is_in_charge() const;
  void carry_out_plan();
  void begin_moves();
  void begin_move(const PlannedMove& planned, std::string_view reason);
  void report_problem();
  [[nodiscard]] bool try_to_end(Creation& creation);
  [[nodiscard]] bool try_to_end(Removal& removal);
  void end_calls();

  const Needs needs_;
  std::optional<PlacementOptions> policy_;
  HostWatch watch_;
  VoterKeeper voters_{needs_, needs_.log};
  Sites sites_;
  std::map<GroupId, Move> moves_;  // in progress
  std::set<GroupId> overdue_;
  std::map<Departures::value_type, Instant> departed_at_;
  Departures departures_;  // in the plan
  std::vector<UnfitPeer> unfit_peers_;
  UnfitReplicas unfit_;  // in the plan
  Plan plan_;
  Index planned_at_;                 // the catalogue's index
  std::uint64_t planned_sizes_ = 0;  // ReplicaSizes::version
  Instant next_plan_ = Instant::min();
  Instant next_look_at_disks_ = Instant::min();
  std::optional<std::pair<ErrorCode, bool>> reported_problem_;  // with Plan::only_waits
  Instant last_without_problem_ = needs_.executor.now();
  std::list<Creation> creations_;  // that wait for hosts
  std::list<Removal> removals_;
  std::size_t calls_ = 0;  // to the catalogue, for the plan
  bool is_well_ = true;
  bool is_describing_ = false;
  bool is_stopped_ = false;
};

}  // namespace keel::multi
