#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/sim/counters.hpp"
#include "keel/sim/profile.hpp"
#include "keel/sim/schedule.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {

// The phases of a random run, in virtual time; together they last at least 60 seconds.
//
//   storm_time      clients send operations while faults come and go, all drawn from the seed
//   recovery_bound  every fault is healed; at the end there is one leader, and all nodes have caught up with it
//   peace_time      the leader must not change any more
inline constexpr Duration storm_time = std::chrono::seconds(45);
inline constexpr Duration recovery_bound = std::chrono::seconds(10);
inline constexpr Duration peace_time = std::chrono::seconds(5);

struct Databases;

// What a random run tests, and what it shows. By default it tests Keel itself.
struct RunOptions {
  // Receives every trace event. Slows the run down, but changes nothing in it.
  TraceSink* sink = nullptr;
  std::size_t tail = 0;  // how many of the last trace lines a failure shows

  // Your state machine, and a function that makes commands for it; set both or neither. Every node must give the same
  // replies and, if the machine is Digestible, end with the same digest. Without them clients use a RegisterMachine,
  // and their history is checked for linearizability.
  MachineFactory machine = {};
  std::function<std::string(Random&)> command = {};

  // Your log store.
  LogFactory make_log = {};
  // Your own gate for data that is kept outside the log. It must have all data in the end, for the run to recover.
  GateFactory make_gate = {};
  // How the clients read. Whatever the level, the results must be linearizable.
  ReadLevel reads = ReadLevel::linearizable;

  // Your own rule. Called at the end of the run, when every running node has applied every command. Returns what is
  // wrong, which fails the run by the check "own check", or an empty string. `world.checks().applied_commands()` are
  // the commands, and `world.machine(id)` is the state machine of each node in `world.running()`.
  std::function<std::string(World&)> check = {};
  // Called before the run. Must reset whatever `machine` and `make_log` keep outside the nodes, such as databases that
  // survive a restart: `shrink` runs many schedules with the same options.
  std::function<void()> setup = {};
  // Like `check`, for the state machine of each member. A profile with `whole_replicas` has no World and several disks
  // for one id, so it refuses `check`, `make_log` and `make_gate`, and the machine must keep nothing outside itself.
  std::function<std::string(StateMachine&)> check_machine = {};
  // Set this if `machine` calls Command::schedule. Then every cluster has format level 2 from its beginning, and the
  // simulator never keeps the state of a machine in memory over a restart (WorldOptions::durable_machine), which would
  // lose its timers. Each timer that fires is a call of `apply`, so the simulated machine takes at most 2 ms for a
  // call.
  bool uses_timers = false;
  // For keel-sim: makes the stores that keel::sim does not link (StoreKind).
  const Databases* databases = nullptr;

  // Gives `machine` a table of sessions, as a Replica does, and lets the clients of every profile
  // repeat their commands in sessions. `answer` and the checks still get your own machine.
  bool sessions = false;
  // Makes a query for `answer`. Clients then ask queries, and all nodes must give the same answers in the end. A profile
  // with `whole_replicas` asks them only in the replays. Setting this turns `replays` on.
  std::function<std::string(Random&)> query = {};
  std::function<std::string(StateMachine&, std::string_view query)> answer = {};
  // Before the cluster starts, gives the same commands and queries to several machines, and names the cause if they
  // differ. One machine gets nothing else ("determinism"), two get fewer or more queries ("queries"), and two load a
  // snapshot as often as is affordable ("saved state"). The first run of each class of machine may wait for a second, so
  // that a real clock shows. Only for a machine whose state is in memory, and which replies before `apply` returns.
  bool replays = false;
  // Turns a reply or an answer into text for a failure; an empty text shows the bytes. `name` is that of a typed call.
  std::function<std::string(std::string_view name, std::string_view reply)> show_reply = {};
};

// How a run ended.
struct RunReport {
  std::uint64_t seed = 0;
  bool failed = false;
  std::string check;         // the rule that was broken
  std::string text;          // how it was broken, and the state of all nodes
  std::uint64_t digest = 0;  // of everything that happened: equal runs have equal digests
  std::uint64_t steps = 0;
  Duration simulated{};
  Counters counters;
};

// Runs a schedule, drawn or written by hand. Equal schedules give equal runs; `sink` and `tail` do not affect them.
[[nodiscard]] RunReport run_schedule(const Schedule& schedule, const RunOptions& options = {});
// Runs the schedule that `draw_schedule` draws from this seed.
[[nodiscard]] RunReport run_seed(std::uint64_t seed, const Profile& profile, const RunOptions& options = {});

namespace detail {
[[nodiscard]] RunReport run_seed_by_name(std::uint64_t seed, std::string_view profile, const RunOptions& options);
}  // namespace detail

// Runs a seed with the profile of this name. If there is none, the run fails by the check "options", and lists the
// names. A template, so that a list in braces still means a Profile.
template <std::convertible_to<std::string_view> Name>
[[nodiscard]] RunReport run_seed(std::uint64_t seed, const Name& profile, const RunOptions& options = {}) {
  return detail::run_seed_by_name(seed, profile, options);
}

}  // namespace keel::sim
