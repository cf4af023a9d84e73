#pragma once

#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <thread>
#include <vector>

#include "hosts/replicas/split_machine.hpp"
#include "keel/replica/groups.hpp"
#include "runtime/net/worker.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// What is left of the machines of a host that closes. The highest value of its loops counts.
enum class Remains : std::uint8_t { nothing, hung_machines, hung_range, working_machines };

// Whether the application has said that a machine may outlive its replica: see HostOptions::max_machine_hang.
[[nodiscard]] bool gives_up_machines(const HostOptions& options);

// Destroys the machines of stopped replicas, and never lets their loop wait for a call. A machine that is inside a call
// on another thread is kept until the call returns, together with all that the call may use. Lives on that loop, which
// must run until nothing remains.
//
// Only if the host gives up machines may one be destroyed on another thread, overlap with its successor, or be left
// behind by a closing host.
class RetiredMachines {
 public:
  // Destructors run one at a time, and a group has one machine at a time, unless that takes longer than this.
  static constexpr Duration patience = std::chrono::milliseconds(500);
  // Otherwise a command that hangs in every replay would cost a thread and a state for each new replica.
  static constexpr std::size_t max_per_group = 4;

  struct Retiree {
    GroupId group;
    std::unique_ptr<SplitMachine>& machine;  // may be null; its node has stopped
    bool has_open_batch;                     // so its destructor may wait for a thread of the application
    Task release;                            // owns `machine` and its node, and destroys both
    bool was_hung = false;                   // when its node stopped
  };

  RetiredMachines(Executor& loop, net::Worker::Kind kind, const HostOptions& options, const EventLog& log)
      : loop_(loop),
        kind_(kind),
        max_stall_(options.max_machine_stall),
        max_hang_(options.max_machine_hang),
        gives_up_(gives_up_machines(options)),
        log_(log) {}

  // Must not be called from a callback of the machine's node.
  void add(Retiree retiree);
  // Runs `then`, perhaps at once, when the group may get a new machine. One on disk must be destroyed first.
  void when_replaceable(GroupId group, Task then);
  // Whether the group could still get a new machine if its present one were added, and never returned.
  [[nodiscard]] bool has_room(GroupId group) const {
    return !groups_.contains(group) || groups_.at(group).machines + 1 < max_per_group;
  }
  // Runs `then`, perhaps at once, when all of the group's machines are destroyed.
  void when_destroyed(GroupId group, Task then);
  // The application expects that it can free what its machines use once the host has closed. So the host waits without
  // limit for those that are added from now on, and for `max_machine_hang` if they hang already.
  void begin_close() { is_closing_ = true; }
  // Call this after the last `add`. `report` gets each change, perhaps at once.
  void close(std::function<void(Remains)> report);

 private:
  struct Entry {
    Retiree retiree;
    Instant moved_at;  // of the last progress
    Instant retired_at = moved_at;
    bool is_range = false;
    bool may_overlap = false;  // with its successor
    bool holds_group = true;
    bool is_hung = false;
    Duration awaited_for{};  // without progress, before a closing host leaves a hung machine behind
    std::uint64_t steps = 0;
    std::jthread destroyer = {};
  };
  using Entries = std::list<Entry>;
  struct OfGroup {
    std::size_t machines = 0;
    std::size_t holding = 0;
    std::vector<Task> await_replacement;
    std::vector<Task> await_destruction;
  };

  void look();
  void look_at_busy(Entries::iterator entry);
  void note_delay(Entry& entry);
  void start_destructor();
  void finish(Entries& list, Entries::iterator entry);
  void answer_waiters(GroupId group);
  void proceed();
  [[nodiscard]] Remains remains() const;

  Executor& loop_;
  const net::Worker::Kind kind_;
  const Duration max_stall_;
  const Duration max_hang_;
  const bool gives_up_;
  const EventLog& log_;
  Entries busy_;    // inside a call
  Entries queued_;  // for a thread that runs the destructor
  Entries destroying_;
  std::map<GroupId, OfGroup> groups_;
  Duration pause_{};  // before the next look
  ScopedTimer next_look_{loop_};
  bool is_closing_ = false;
  std::function<void(Remains)> report_;
  Remains reported_ = Remains::working_machines;
};

}  // namespace keel::multi
