#pragma once

#include <memory>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/port/append_gate.hpp"
#include "keel/sim/clock.hpp"
#include "keel/sim/executor.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "keel/storage/memory_snapshot_store.hpp"
#include "sim/slow_machine.hpp"
#include "sim/watched.hpp"

namespace keel::sim {

// True time for a node's hardware, independent of the node's own clock. Its events belong to the node: they wait while
// it is paused, and are dropped when it dies. They run at multiples of `grain`, unless they are due immediately.
class HardwareExecutor final : public Executor {
 public:
  HardwareExecutor(Timeline& timeline, Owner owner, Duration grain)
      : timeline_(timeline), owner_(owner), grain_(grain) {}

  void post(Task task) override { timeline_.post(owner_, timeline_.now(), std::move(task)); }
  TimerId at(Instant when, Task task) override {
    return timeline_.post(owner_, on_grain(SimTime(when.time_since_epoch()), grain_), std::move(task));
  }
  void cancel(TimerId timer) override { timeline_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return Instant(timeline_.now().time_since_epoch()); }
  [[nodiscard]] WallTime wall_now() const override { return {}; }

 private:
  Timeline& timeline_;
  Owner owner_;
  Duration grain_;
};

// One server of a World: its disk contents and clock, which survive a crash, and its process, which does not.
class Host final : private Observer {
 public:
  Host(World& world, NodeId id);
  ~Host() override;

  Result<void> start();
  void crash();
  void stop();
  void pause();
  void resume();
  void clock_changed() { executor_.clock_changed(); }

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] bool up() const { return node_ != nullptr; }
  [[nodiscard]] bool paused() const { return paused_; }
  // The node has stopped working after an error, and is not checked any more.
  [[nodiscard]] bool failed() const { return failed_; }
  [[nodiscard]] Node* node() { return node_.get(); }
  [[nodiscard]] WatchedMachine& machine() { return *machine_; }
  [[nodiscard]] const MachineCounts& machine_counts() const { return machine_counts_; }
  [[nodiscard]] Clock& clock() { return clock_; }
  [[nodiscard]] SimMedia& media() { return media_; }
  // Also drops the state machine's persistent state, which belongs to the old disk.
  void replace_disk(SimMedia media) {
    media_ = std::move(media);
    machine_image_ = {};
    bootstrapped_ = !media_.files().empty();
  }
  // Inserts a disk that has lost nothing. If its log is empty, the node's first start on it was interrupted.
  void swap_disk(SimMedia media) {
    replace_disk(std::move(media));
    bootstrapped_ = false;
  }
  void renew_disk();
  [[nodiscard]] NodeOptions& options() { return options_; }
  [[nodiscard]] Owner owner() const { return executor_.owner(); }
  // Whether the event is created even if no sink reads it.
  [[nodiscard]] static bool is_rare(const Event& event);
  [[nodiscard]] static EventMask rare();
  std::vector<Event> events;

 private:
  class WatchedLog;
  class WatchedSnapshots;

  [[nodiscard]] EventMask wants() const override;
  void on_event(const Event& event) override;
  void make_stores();
  void make_machine();
  Result<std::unique_ptr<Node>> start_node();
  [[nodiscard]] std::unique_ptr<LogStore> make_log();
  [[nodiscard]] std::unique_ptr<SnapshotStore> make_snapshots();
  void die();

  World& world_;
  NodeId id_;
  NodeOptions options_;
  Random random_;
  Clock clock_;
  SimExecutor executor_;
  HardwareExecutor hardware_;
  SimMedia media_;
  std::shared_ptr<LogImage> image_;
  std::shared_ptr<SnapshotImage> snapshot_image_;
  MachineImage machine_image_;
  MachineCounts machine_counts_;
  bool bootstrapped_ = false;  // the node's log has had a durable entry
  bool joins_ = false;         // at its first start the node joins a cluster instead of founding one
  bool paused_ = false;
  bool failed_ = false;

  // The process, in an order in which its parts can be destroyed.
  std::unique_ptr<SimDisk> disk_;
  std::unique_ptr<WatchedLog> log_;
  std::unique_ptr<WatchedSnapshots> snapshots_;
  std::unique_ptr<WatchedMachine> machine_;
  // Sits between `machine_` and the node if WorldOptions::machine_latency or durable_machine is set.
  std::unique_ptr<SlowMachine> slow_machine_;
  std::unique_ptr<Transport> transport_;  // null: the node uses the network directly
  std::unique_ptr<AppendGate> gate_;      // null: the node has no gate
  std::unique_ptr<Node> node_;
};

}  // namespace keel::sim
