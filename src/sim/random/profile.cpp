#include "keel/sim/profile.hpp"

#include <algorithm>
#include <string>

#include "keel/sim/schedule.hpp"

namespace keel::sim {
namespace {

constexpr Fault network = Fault::weather | Fault::partitions | Fault::leadership;

}  // namespace

const std::vector<Profile>& profiles() {
  static const std::vector<Profile> all = {
      {"calm", "one to five nodes, load, no faults: no failures and no change of leader allowed", 1, 5, Fault::none},
      {"network",
       "messages lost, duplicated, reordered, delayed; full, partial and one-way partitions; leaders that step down", 3,
       5, network},
      {"crash",
       "power loss of one node, the leader, or all, which loses, tears and reorders unsynced writes; paused "
       "processes",
       3, 5, Fault::crashes | Fault::pauses},
      {"disk",
       "slow, hanging and full disks, failing operations, flipped bits, lost or outdated directories, lost synced "
       "writes, power loss",
       3, 5, Fault::crashes | Fault::slow_disks | Fault::bad_disks | Fault::rot | Fault::losses},
      {"clock", "clocks that run fast or slow, stop or jump; paused processes; leadership changes", 3, 5,
       Fault::clocks | Fault::pauses | Fault::leadership},
      {"five", "five nodes, all network faults and all crashes", 5, 5, network | Fault::crashes | Fault::pauses},
      {"members",
       "nodes join, leave, change their roles, and lose their disks and return, with all faults of networks, "
       "processes, "
       "disks and clocks",
       3, 7,
       network | Fault::crashes | Fault::pauses | Fault::slow_disks | Fault::bad_disks | Fault::clocks | Fault::rot |
           Fault::members},
      {"lease",
       "reads under changing leases, with clocks that drift as much as leases allow, and all faults of networks, "
       "processes and "
       "disks",
       3, 5,
       network | Fault::crashes | Fault::pauses | Fault::slow_disks | Fault::bad_disks | Fault::rot | Fault::leases},
      {"clients",
       "clients with sessions repeat their commands, and read at all levels; leases, clocks that drift, changes of "
       "members, and all faults of networks, processes and disks",
       3, 7,
       network | Fault::crashes | Fault::pauses | Fault::slow_disks | Fault::bad_disks | Fault::rot | Fault::members |
           Fault::leases,
       false, true},
      {"storm", "the default: one to seven nodes; each seed uses all kinds of faults, one, or some", 1, 7,
       network | Fault::crashes | Fault::pauses | Fault::slow_disks | Fault::bad_disks | Fault::clocks | Fault::rot |
           Fault::losses,
       true},
  };
  return all;
}

const std::vector<Profile>& replica_profiles() {
  static const std::vector<Profile> all = {
#ifdef KEEL_SIM_WITH_REPLICAS
      {"operator",
       "whole replicas and their clients; an operator grows, replaces, moves, restarts and restores them, and makes "
       "mistakes",
       1, 5, Fault::crashes | Fault::pauses | Fault::partitions | Fault::slow_disks, false, false, true},
#endif
  };
  return all;
}

const Profile* find_profile(std::string_view name) {
  for (const std::vector<Profile>* list : {&profiles(), &replica_profiles()}) {
    const auto found = std::ranges::find(*list, name, &Profile::name);
    if (found != list->end()) return &*found;
  }
  return nullptr;
}

namespace {

using Names = std::vector<std::string_view>;

// Counters that must not be 0 after enough runs with certain faults.
struct Reach {
  Fault when;  // for profiles with one of these kinds; none: for all
  Names soon;  // within 100 seeds
  Names late;  // within 2000 seeds
};

constexpr Fault leadership_faults =
    Fault::partitions | Fault::crashes | Fault::clocks;  // kinds that make leaders lose leadership

// Not included, because random runs cannot cause them: messages that are malformed, from non-members or for other
// nodes, and ProtocolViolation (covered by unit tests); commands that end with `failed` (a broken state machine:
// tests/sim/planted_test.cpp).
const std::vector<Reach>& reaches() {
  static const std::vector<Reach> all = {
      {Fault::none,
       {"commands: acknowledged",    "commands: refused",
        "reads: answered",           "reads: failed",
        "raft: leaderships",         "raft: campaigns",
        "raft: pre-votes",           "role: follower",
        "role: candidate",           "role: leader",
        "role: pre_candidate",       "event: CampaignStarted",
        "event: LeaderChanged",      "event: LeaderReady",
        "event: MessageRejected",    "event: RoleChanged",
        "event: TermChanged",        "message: AppendReply",
        "message: AppendRequest",    "message: ForwardReply",
        "message: ForwardRequest",   "message: Heartbeat",
        "message: HeartbeatReply",   "message: ReadIndexReply",
        "message: ReadIndexRequest", "message: VoteReply",
        "message: VoteRequest",      "rejected: stale",
        "error: command no_leader",  "error: command not_leader",
        "error: command overloaded", "error: read no_leader",
        "error: read overloaded",    "machines: batches applied late",
        "snapshots: taken",          "snapshots: logs compacted"},
       {"event: SplitVote"}},
      {leadership_faults,
       {"commands: discarded", "commands: unknown", "error: command discarded", "error: command timed_out",
        "error: read leadership_lost", "error: read timed_out", "event: EntriesTruncated", "event: SteppedDown",
        "raft: entries truncated", "rejected: old_term", "rejected: wrong_role", "stepped down: lost_quorum"},
       {"message: TimeoutNow", "stepped down: higher_term"}},
      {Fault::partitions | Fault::pauses, {}, {"error: command wrong_term"}},
      {Fault::weather,
       {"faults: messages lost", "faults: messages repeated", "faults: messages reordered", "faults: messages delayed",
        "faults: messages that waited for bandwidth", "faults: bad links", "faults: black holes for entries"},
       {"faults: messages lost from full queues"}},
      {Fault::partitions,
       {"faults: messages cut off", "faults: full partitions", "faults: partial partitions", "faults: one-way cuts"},
       {}},
      {Fault::crashes,
       {"faults: crashes", "faults: leaders crashed", "faults: all crashed", "faults: messages to nodes that were down",
        "faults: writes lost in crashes", "faults: writes that survived crashes unsynced", "faults: disk writes lost",
        "faults: disk writes torn", "faults: disk writes reordered", "faults: settings changed",
        "machines: stopped during a batch", "machines: started with their state", "machines: state lost in crashes",
        "snapshots: restored at a start", "snapshots: installed", "message: SnapshotOffer", "message: SnapshotRequest",
        "message: SnapshotPart"},
       {"snapshots: transfers interrupted", "snapshots: restores interrupted", "error: command leadership_lost"}},
      {Fault::pauses, {"faults: pauses"}, {"event: StorageStalled"}},
      {Fault::leadership,
       {"event: TransferStarted", "event: TransferEnded", "message: TimeoutNow", "transfer: done",
        "transfer: timed_out", "stepped down: asked", "faults: timers fired", "settings: changed", "settings: refused"},
       {"transfer: lost_leadership", "transfer: replaced"}},
      {Fault::slow_disks,
       {"faults: disk operations slowed", "faults: disk operations hung", "event: StorageStalled",
        "stepped down: disk_stalled"},
       {}},
      {Fault::bad_disks,
       {"faults: disk write errors", "faults: disk sync errors", "faults: disk create errors",
        "faults: disk read errors", "faults: disk open errors", "faults: disk writes cut short",
        "faults: disk sectors reverted", "faults: disks without space", "faults: nodes failed",
        "faults: starts refused by a disk", "error: command stopping", "error: command storage_failed",
        "error: read failed"},
       {"faults: disk remove errors", "faults: disk rename errors", "event: FetchFailed"}},
      {Fault::rot,
       {"faults: bits flipped", "faults: bits flipped at a log's end", "faults: bits of snapshots flipped",
        "faults: newest snapshots damaged", "repairs: begun", "repairs: ended", "faults: log files removed",
        "faults: log files shortened", "faults: ends of logs wiped"},
       {"snapshots: found damaged"}},
      {Fault::losses,
       {"faults: directories lost", "faults: older copies put back", "faults: synced writes lost", "event: EntriesLost",
        "faults: nodes readmitted", "faults: stray leaders"},
       {"faults: older copies refused at a start", "faults: entries damaged on every node"}},
      {Fault::members,
       {"changes: completed", "changes: timed_out", "changes: conflict", "changes: discarded", "event: JoinedLog",
        "faults: disks of former members replaced", "faults: disks of members lost"},
       {"changes: leadership_lost", "stepped down: removed", "faults: members replaced by a join",
        "faults: replaced machines that returned", "faults: founders started without their disk"}},
      {Fault::clocks, {"faults: clock rates", "faults: stopped clocks", "faults: clock jumps"}, {}},
      {Fault::leases,
       {"faults: clock rates", "reads: under a lease", "faults: false alarms about a leader",
        "faults: alarms about a dead leader"},
       {}},
  };
  return all;
}

Names operator_must_reach(std::uint64_t seeds) {
  if (seeds < 100) return {};
  static const std::vector<std::string> steps = [] {
    std::vector<std::string> all(step_kinds, "operator: ");
    for (std::size_t kind = 0; kind < step_kinds; ++kind)
      all[kind] += to_string(static_cast<StepKind>(kind));
    return all;
  }();
  Names names = {"commands: acknowledged",
                 "commands: refused",
                 "commands: unknown",
                 "reads: answered",
                 "consumers: batches",
                 "sessions: commands acknowledged",
                 "snapshots: restored",
                 "event: PeerRefused",
                 "exit: exists",
                 "exit: wrong_incarnation",
                 "faults: power lost during a start",
                 "stores: memory",
                 "stores: files",
                 "timers: fired"};
  if (seeds < 2000) return names;
  names.insert(names.end(), {"sessions: repetitions in the log", "operator: restore repeated",
                             "operator: restore interrupted and repeated", "operator: joined with old files",
                             "clients: kept from an old cluster", "clients: kept from an empty cluster",
                             "consumers: told of another history"});
  names.insert(names.end(), steps.begin(), steps.end());
  return names;
}

}  // namespace

std::vector<std::string_view> must_reach(const Profile& profile, std::uint64_t seeds) {
  Names names;
  if (profile.whole_replicas) return operator_must_reach(seeds);
  for (const Reach& reach : reaches()) {
    if (reach.when != Fault::none && !has(profile.faults, reach.when)) continue;
    if (seeds >= 100) names.insert(names.end(), reach.soon.begin(), reach.soon.end());
    if (seeds >= 2000) names.insert(names.end(), reach.late.begin(), reach.late.end());
  }
  if (profile.swarm && seeds >= 100) names.emplace_back("turns: with a message and a write's end");
  if (profile.all_reads && seeds >= 100) {
    names.insert(names.end(), {"sessions: commands repeated", "sessions: repetitions in the log",
                               "reads: of bounded age answered", "reads: local ones answered"});
  }
  return names;
}

}  // namespace keel::sim
