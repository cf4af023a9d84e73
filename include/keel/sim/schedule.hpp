#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "keel/sim/history.hpp"
#include "keel/sim/profile.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {

// All faults that random runs inject.
enum class FaultKind : std::uint8_t {
  weather,  // all links become bad
  bad_link,
  isolate,
  split,
  cut_pair,
  one_way,
  crash,
  crash_all,
  pause,
  transfer,
  step_down,
  fire_timer,
  slow_disk,
  hang_disk,
  break_disk,
  fill_disk,
  rot,             // flips bits in synced data while the node is down
  lose_directory,  // this and the next two: see src/sim/random/losses.hpp
  old_copy,
  lose_writes,
  clock_rate,
  clock_stop,
  clock_jump,
  change_members,
  renew_disk,       // of a node that has left the cluster
  stray_leader,     // heartbeats from another cluster with the same genesis, and with an impossible term
  cut_log,          // the newest log file of a node is shortened, removed, or wiped from some sector on
  lose_entries,     // a node's messages with entries vanish, as large packets do on a link with a wrong MTU
  change_settings,  // other timeouts, some of them far too short, and other leases
};
inline constexpr std::size_t fault_kinds = 29;
[[nodiscard]] std::string_view to_string(FaultKind kind);

// One fault. Members that its kind does not use keep their defaults.
struct PlannedFault {
  Duration at{};
  FaultKind kind{};
  NodeId node{};        // the node affected; `nobody`: none in particular
  bool leader = false;  // affects the leader of that moment instead, if there is one
  Duration lasts{};

  NodeId other{};  // bad_link, cut_pair: the other end; transfer: the new leader
  // split: one side; one_way: the other ends; change_members: the voters. Bit n-1 is node n
  std::uint64_t with = 0;
  std::uint64_t learners = 0;   // change_members: likewise; nodes that it does not name leave
  std::uint64_t witnesses = 0;  // likewise
  bool inbound = false;         // one_way: messages to the node are lost; else those from it
  std::uint64_t loss = 0;       // weather, bad_link: this and the next four are probabilities in 1/1000
  std::uint64_t duplicate = 0;
  std::uint64_t reorder = 0;
  std::uint64_t spike = 0;
  std::uint64_t hint = 0;
  std::uint64_t slower = 0;  // factor for the latency; 0: unchanged
  Duration spike_latency{};
  std::uint64_t bandwidth = 0;   // bytes per second; 0: no limit
  std::uint64_t timer = 0;       // fire_timer: which of a leader's timers
  bool mid_write = false;        // crash: during the next disk write, if there is one soon
  bool change_settings = false;  // crash: instead the node stops gracefully and restarts with PreVote toggled
  DiskOp op{};                   // break_disk
  std::uint64_t nth = 0;         // break_disk: which of these operations fails
  // break_disk: the node restarts first, so that the operation fails while it starts. lose_writes: the node and the
  // leader lose power as soon as the leader has told the node what it lacks. cut_log: `other` loses power, then all do,
  // and these two are back first.
  bool power_cut = false;
  std::uint64_t room = 0;  // fill_disk: free bytes that remain
  std::uint64_t rate = 0;  // clock_rate: in parts per million of true time
  // slow_disk, clock_jump. crash: if the node receives a snapshot within this time after its return, it loses power
  // again during the transfer or soon after it.
  Duration by{};
  std::uint64_t place = 0;  // a random number. rot: selects the bit; cut_log: the damage; change_settings: the settings
  // Any fault of one node: these others are told that its process has ended, whether it has or not. Bit n-1 is node n.
  std::uint64_t alarmed = 0;
  bool machine_only = false;  // pause, in a run of whole replicas: only the state machine hangs
};

// One request of a client. Skipped if the client still waits for its previous one.
struct PlannedOperation {
  Duration at{};
  std::uint32_t client = 0;
  std::uint32_t number = 0;  // of the client's operations; makes every written value unique
  NodeId node{};
  bool leader = false;  // as in PlannedFault
  RegisterCall call{};
  std::uint32_t key = 0;
  std::uint32_t size = 0;                     // minimum length of the value in bytes
  Duration patience{};                        // the client stops waiting after twice this time
  bool deadline = false;                      // the request has `patience` as its timeout
  bool logged = false;                        // get: as a command in the log instead of a read
  ReadLevel level = ReadLevel::linearizable;  // of a read
  Duration age{};                             // of a bounded read
  bool forward = true;
  bool own_term = false;  // only if it is appended in the node's current term
};

// What an operator does, in a run of whole replicas: procedures, then mistakes. docs/reference/simulator.md describes
// them.
enum class StepKind : std::uint8_t {
  grow,
  remove,
  replace,
  move,
  change_role,
  roll,
  cancel_join,
  absent_member,
  found_again,
  restore,
  recover,
  old_machine,
  empty_directory,
  second_cluster,
  old_copy,
  clone,
  taken_id,
  taken_address,
  join_twice,
  saturate,
  hang_machine,
  damage_snapshot,
  name_consumers,
  wrong_stack,
  damage_log_end,
};
inline constexpr std::size_t step_kinds = 25;
[[nodiscard]] std::string_view to_string(StepKind kind);

// One step of the operator. It begins when the one before has ended, and is skipped if the cluster is too small or too
// large.
struct PlannedStep {
  StepKind kind{};
  bool calm = false;         // no fault is active meanwhile
  std::uint64_t choice = 0;  // a random number: selects the members, and how it is done
};

// Where the state machines of whole replicas keep their state.
enum class StoreKind : std::uint8_t {
  memory,
  files,  // of the machine's own, beside the replica's directory
  // These two keep the log too. keel::sim does not link them: only keel-sim has them, and other programs use `files`
  // instead.
  sqlite,
  rocksdb,
};
[[nodiscard]] std::string_view to_string(StoreKind kind);

// Where a ThreadedMachine is: directly around the store, or around its wrapper too.
enum class ThreadPlace : std::uint8_t { none, inside, outside };
[[nodiscard]] std::string_view to_string(ThreadPlace place);

// The parts of the state machine of whole replicas, besides Schedule::sessions. RunOptions::machine takes the place of
// the store, the timers and the sessions.
struct PlannedMachine {
  StoreKind store = StoreKind::memory;
  ThreadPlace thread = ThreadPlace::none;
  bool wrapper = false;  // a ForwardingMachine around the store
  bool timers = false;   // some commands set and cancel timers
};

// Everything that happens in a random run, except for the random behaviour of networks and disks, which follows from
// `seed`. Equal schedules give equal runs.
struct Schedule {
  std::uint64_t seed = 1;
  std::string profile;
  WorldOptions world;                        // only the drawn settings; RunOptions determines the others
  bool sessions = false;                     // clients repeat each command in a session until they have its reply
  Duration storm{};                          // then all faults are healed
  std::vector<PlannedFault> faults;          // ordered by time
  std::vector<PlannedOperation> operations;  // ordered by time
  bool automatic_start = false;              // the nodes use Start::join_or_found, as a Replica does
  // Profile::whole_replicas. `world.nodes` found the cluster, and the operator takes these steps. There are no
  // `operations`, and PlannedFault::place selects among the servers that run.
  bool whole_replicas = false;
  std::vector<PlannedStep> steps = {};
  PlannedMachine machine = {};
};

// The schedule of a seed: the same for the same seed and profile.
[[nodiscard]] Schedule draw_schedule(std::uint64_t seed, const Profile& profile);

// The schedule as text: its settings, then one line per fault and operation. `parse_schedule` restores it without loss;
// its errors are `invalid` and name the line.
[[nodiscard]] std::string to_text(const Schedule& schedule);
[[nodiscard]] Result<Schedule> parse_schedule(std::string_view text);
// A few lines: the settings, and the number of faults and operations of each kind.
[[nodiscard]] std::string summary(const Schedule& schedule);
[[nodiscard]] std::string describe(const PlannedFault& fault);
[[nodiscard]] std::string describe(const PlannedOperation& operation);
[[nodiscard]] std::string describe(const PlannedStep& step);

}  // namespace keel::sim
