#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "keel/port/forwarding_machine.hpp"
#include "keel/sim/random.hpp"
#include "keel/sim/timeline.hpp"
#include "sim/watched.hpp"

namespace keel::sim {

struct MachineCounts {
  std::uint64_t late = 0;       // batches that were not applied at once
  std::uint64_t cut_short = 0;  // processes that ended while a batch was being applied
  std::uint64_t kept = 0;       // starts with the state of the previous process
  std::uint64_t lost = 0;       // crashes that lost some of the persistent state
};

// The persistent state of a state machine: a snapshot, if it was restored from one, and all commands that it has
// applied since. Outlives the process.
class MachineImage {
 public:
  void restored(Index index, std::string snapshot);
  void add(std::span<const Command> commands, Index up_to, Random& random);
  void sync() { synced_ = batches_.size(); }
  // Power loss: may lose the last of the unsynced batches. True if any were lost.
  bool crash(Random& random);

  // The last index that the image includes, or 0 if the image is empty.
  [[nodiscard]] Index applied() const { return batches_.empty() ? restored_at_ : batches_.back().up_to; }
  // Applies all commands to a new machine. Returns false if the machine does not reply immediately; it must not be used
  // then.
  [[nodiscard]] bool load_into(WatchedMachine& machine) const;

 private:
  struct Stored {
    Command command;  // its `bytes` are stored separately
    std::string bytes;
  };
  struct Batch {
    Index up_to;
    std::vector<Stored> commands;
  };
  Index restored_at_;  // 0: the machine began empty
  std::string snapshot_;
  std::vector<Batch> batches_;
  std::size_t synced_ = 0;  // this many batches survive a crash
};

// Delays a state machine, and persists what it has applied if there is an image.
class SlowMachine final : public ForwardingMachine {
 public:
  // A batch takes up to `latency`; some are applied immediately.
  SlowMachine(WatchedMachine& inner, MachineImage* image, Timeline& timeline, Owner owner, Duration latency,
              Random random, MachineCounts& counts);

  // The machine's own index if it persists its state, else the image's.
  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  // The digest is delayed by up to `latency`, like a batch.
  void compute_digest(Completion<StateDigest> done) override;
  // When the node stops, a batch that has not begun is dropped if it could set timers, whose table ends with the node.
  void use_node_executor(Executor* executor) override;
  // False if there is an image, because the image would also store the timers of a batch that did not fire.
  [[nodiscard]] bool takes_timer_batches() const override { return image_ == nullptr && inner().takes_timer_batches(); }

  // The node has stopped gracefully: finishes the current batch and replies.
  void stop();
  // The process dies. In half of the cases the current batch has been applied, but without a reply.
  void crash();

 private:
  struct Work {
    std::span<Command> commands;
    Index up_to;
    Completion<Replies> done;
    bool has_begun = false;  // the batch was passed to the inner machine
  };
  void finish();
  void answer(Result<Replies> replies);

  MachineImage* image_;
  Timeline& timeline_;
  Owner owner_;
  Duration latency_;
  Random random_;
  MachineCounts& counts_;
  std::optional<Work> work_;
};

}  // namespace keel::sim
