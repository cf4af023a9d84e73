#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/background/scrubber.hpp"
#include "node/background/timer_trigger.hpp"
#include "node/consumers/applied_reader.hpp"
#include "node/consumers/hold_requests.hpp"
#include "node/io/inbox.hpp"
#include "node/snapshots/restored_start.hpp"
#include "node/state/shared_parts.hpp"
#include "node/storage/machine_history.hpp"

namespace keel {

class MachineDriver;

// What a node has found in its stores and its state machine when it starts.
struct FoundAtStart {
  Notes notes;
  std::vector<SnapshotInfo> snapshots;  // the snapshots that fit the log, oldest first
  Index applied;                        // the state machine's last entry
  WallTime log_time;                    // at the log's base
  std::uint32_t machine_version = 1;
  std::shared_ptr<TimerMachine> timed = {};  // wraps the user's state machine; the pilot refers to this wrapper
  // The last entry that the node's own state has, or gets from the snapshot that is restored first.
  std::optional<Index> known = {};
  std::shared_ptr<MachineDriver> driver = {};  // inside `timed`, for Pilot::sessions

  [[nodiscard]] Index last_known() const {
    return known.value_or(std::max(applied, snapshots.empty() ? Index() : snapshots.back().base.position.index));
  }
};

// The jobs of one node, and how they are connected. Each job is a class with private state. Its `Needs` name everything
// that it uses, and a job uses only members declared before it. The four callbacks and the applier's sink are the only
// calls in the other direction.
struct Jobs {
  Jobs(Runtime& runtime, Pilot parts, FoundAtStart at_start)
      : node(runtime), pilot(parts), found(std::make_unique<FoundAtStart>(std::move(at_start))) {
    found.reset();
  }

  // Lets each job do its work for this turn, after Raft's output was carried out.
  // A steady node skips each job that has `is_steady`, or calls its `run_steady` if it has one.
  void run();
  // Whether routine input can give none of those jobs work before its deadline: see SteadyState.
  [[nodiscard]] bool are_steady();
  // The part of that answer which routine work can change. Call it in each steady turn, after applying.
  [[nodiscard]] bool stay_steady() { return !applier.is_applying() && space.has_reserve(); }
  // Call this after a steady turn. Until this time or a job's deadline, Runtime::feed_replication gives the jobs no work
  // as long as `stay_at_rest` holds.
  [[nodiscard]] Instant rest_until() const;
  // Call this after Raft's output was carried out.
  [[nodiscard]] bool stay_at_rest();
  // Call this in place of `run` and `end_turn` if the jobs stay at rest.
  void end_short_turn(bool had_output);
  // The earliest deadline of the jobs that a steady node skips.
  [[nodiscard]] std::optional<Instant> deadline_of_skipped() const;
  // Runs the jobs that need an idle state machine. Call this before a batch begins: under load, the machine is idle
  // only between two batches.
  void run_between_batches();
  // When the next job needs a turn, if nothing else causes one.
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Whether the next turn could do something at once.
  [[nodiscard]] bool have_more() const;
  // Whether no job waits for a peer, or has to tell the leader of a problem. `lags`: the node cannot catch up for now.
  [[nodiscard]] bool are_idle(bool lags = false) const;
  void end_turn();
  // What holds after every turn. Only simulated nodes spend the time to check it.
  [[gnu::cold]] void check_invariants() const;

  // Stops all sending and applying, permanently.
  void halt();
  // Ends all calls but commands. `change`: the error for changes of the members, which may still be completed.
  void end_other_calls(const Error& why, const Error& change);
  void machine_stopped(const Error& why);

  Runtime& node;
  const Pilot pilot;
  std::unique_ptr<FoundAtStart> found;  // null once the jobs have taken what they need
  const std::shared_ptr<MachineDriver> driver = found->driver;
  const std::shared_ptr<TimerMachine> around_machine = found->timed;
  HostMemory host_memory;

  // state/: parts that several jobs share.
  TimerMachine& timed = *around_machine;
  Outbox outbox{pilot.transport};
  LogClock clock{node.executor(), node.options().raft.id, node.options().let_time_go_back};
  Applier applier{
      pilot.log,
      pilot.machine,
      {node.options().max_apply_bytes, node.options().internal.before_command ? 1 : node.options().max_apply_entries},
      {.base = node.raft().log().base().index, .node = found->last_known(), .machine = found->applied}};
  MachineDigester digester{pilot.machine, timed.stack().sessions, node.executor(), [this](const DigestAt& digest) {
                             if (!proof.take_digest(digest)) checker.digest_finished(digest);
                           }};
  MachineReports reports{node.options().raft.seed.drawn};
  CatchUp catch_up;
  SnapshotSpace room;

  // identity/: who this node is.
  MetadataStore metadata{{node, pilot.log}, std::move(found->notes)};
  Messenger messenger{{node, metadata, outbox}};
  PeerFormats formats{{node}};
  Founding founding{{node, pilot.log, metadata, formats, applier}};
  Eligibility eligibility{{node, metadata, outbox, applier}};
  Newcomer newcomer{{node, metadata, outbox, eligibility}};
  Identity identity{{node, metadata, outbox, messenger, formats, eligibility, newcomer}};

  // storage/: what this node stores.
  MachineState state{{node, metadata, applier, digester}, found->applied, found->log_time, [this](const Error& why) {
                       machine_stopped(why);
                     }};
  Holds holds{{node, metadata}};
  LogSpace space{{node, pilot.log, pilot.machine, room}};
  Retention retention{{node, pilot.log, space, holds, applier, timed.stack()}, found->last_known(), found->log_time};
  SnapshotSet snapshot_set{{node, pilot.snapshots, state, retention, holds, timed.stack()},
                           std::move(found->snapshots),
                           [this](Index index, const Error& why) { return snapshotter.removal_failed(index, why); }};
  Versions versions{{node, pilot.machine, applier, reports, catch_up, founding, state, timed.stack()},
                    found->machine_version};
  DataExchange exchange{{node, pilot.gate, messenger}};
  DataGate gate{{node, pilot.log, pilot.gate, messenger, applier},
                [this](Message request) { inbox.receive_raft_message(std::move(request), nullptr); }};
  LogRepair repair{{node, pilot.log, metadata, outbox, messenger, formats, clock, applier, state, snapshot_set, gate}};
  SnapshotDigests digests{{node, pilot.machine, metadata, reports, snapshot_set}};
  Restorer restorer{{node, pilot.machine, pilot.snapshots, applier, digester, state, snapshot_set, digests, repair,
                     metadata, timed.stack()}};
  ProgressWatch progress{{node, pilot.machine, applier, digester, state, snapshot_set, restorer}};
  MachineHistory machine_history{{node, pilot.machine, metadata, state, restorer}};

  // members/: members and leadership.
  Health health{{node, metadata, outbox, clock, applier, catch_up, founding, state, snapshot_set, space, versions, gate,
                 repair, restorer, identity, progress}};
  Membership membership{{node, metadata, outbox, identity, founding, versions, gate}};
  ChangeForwarder change_forwarder{{node, metadata, messenger}};
  PeerReleases peer_releases{node.raft(), node.options().release};
  ReleaseReports release_reports{{node, messenger}};
  HandOver hand_over{{node, outbox, messenger, gate, health, change_forwarder, peer_releases}};
  MemberChanges member_changes{{node, formats, membership, change_forwarder, space}};
  ClockWatch clock_watch{{node, clock}};
  ChangeServer change_server{{node, messenger, member_changes, hand_over}};

  // commands/: commands and reads.
  Proposer proposer{{node, clock, founding, holds, space, gate, applier, timed.stack(), versions, state}};
  Submitter submitter{{node, metadata, messenger, versions, gate, health, proposer}};
  ForwardServer forward_server{{node, messenger, versions, gate, proposer, submitter, member_changes, timed.stack()}};
  Reader reader{{node, applier, state, restorer, health, progress}};

  // consumers/: readers of the log.
  AppliedReader applied_reader{{node, pilot.log, timed, metadata, applier, state, repair, restorer, health}};
  HoldRequests hold_requests{{node, holds, snapshot_set, space, proposer, submitter}};

  // snapshots/: saving, sending and receiving snapshots.
  SnapshotPruner pruner{{node, pilot.log, pilot.snapshots, applier, room, state, snapshot_set, space, restorer}};
  LogTrimmer trimmer{{node, metadata, applier, founding, state, holds, retention, snapshot_set, restorer}};
  SaveSchedule save_schedule{{node, outbox, messenger, applier, state, snapshot_set, hand_over}};
  Snapshotter snapshotter{{node, pilot.log, pilot.machine, pilot.snapshots, applier, digester, room, state,
                           snapshot_set, digests, repair, restorer, pruner, founding, health, trimmer, save_schedule}};
  SnapshotSender sender{{node, pilot.snapshots, messenger, reports, snapshot_set, snapshotter, holds, trimmer}};
  LogRelief relief{{node, pilot.log, applier, state, snapshot_set, space, restorer, progress, submitter, snapshotter,
                    applied_reader}};
  SnapshotReceiver receiver{{node, pilot.snapshots, metadata, messenger, clock, applier, room, state, snapshot_set,
                             digests, restorer, pruner, snapshotter, member_changes, submitter, holds, progress, relief,
                             pilot.gate}};
  RestoredStart restored_start{{node, metadata, clock, snapshot_set, receiver}};
  StateReload reload{{node, applier, state, snapshot_set, restorer, reader, release_reports}};

  // releases/: a new release of the user's program does not change the past.
  EraWatch eras{
      {node, pilot.log, metadata, applier, state, snapshot_set, space, restorer, proposer, snapshotter, timed.stack()}};
  ReleaseAdmission admission{{node, applier, catch_up, state, snapshot_set, restorer, peer_releases, release_reports,
                              submitter, reader, snapshotter, eras}};
  StateProof proof{{node, messenger, applier, digester, catch_up, state, snapshot_set, digests, space, restorer,
                    peer_releases, release_reports, snapshotter, timed.stack(), save_schedule, eras, admission,
                    reload}};
  LeaderChoice leader_choice{
      {node, applier, state, peer_releases, release_reports, hand_over, eras, admission, reload, proof}};
  ResultCheck results{{node, timed, messenger, applier, state, peer_releases, submitter, reader, eras, admission, proof,
                       leader_choice}};

  // background/: checks and timers.
  Scrubber scrubber{{node, pilot.log, state, snapshot_set, repair, restorer}};
  Checker checker{{node, metadata, messenger, digester, reports, founding, state, snapshot_set, space, versions,
                   digests, proposer, applier, progress, proof, save_schedule, snapshotter}};
  TimerTrigger timer_trigger{{node, timed, clock, applier, state, space, proposer, versions}};

  // io/: input and output.
  MachineFeed machine_feed{{node, timed, applier, founding, state, versions, gate, repair, submitter, snapshotter,
                            checker, holds, retention, metadata, snapshot_set, restorer, eras, proof, results}};
  RaftOutput output{{node,        pilot.log, outbox, metadata,    messenger, clock,      applier,          founding,
                     eligibility, gate,      repair, restorer,    health,    membership, change_forwarder, hand_over,
                     clock_watch, submitter, reader, machine_feed}};
  Inbox inbox{{node,   clock,    catch_up,         founding,  identity,      space,         exchange,
               gate,   repair,   change_forwarder, hand_over, change_server, submitter,     forward_server,
               sender, receiver, checker,          output,    results,       leader_choice, save_schedule}};
};

}  // namespace keel
