#pragma once

#include <memory>
#include <optional>

#include "keel/port/forwarding_machine.hpp"
#include "multi/records.hpp"

namespace keel::multi {

// All that a host puts around a user's machine: the sessions, and the entries that split the group.
//
// A split entry may be in the log twice, so the last one that was applied is part of the state.
class SplitMachine final : public ForwardingMachine {
 public:
  // A snapshot begins with the last split's Origin::created.
  static constexpr std::size_t head_bytes = sizeof(std::uint64_t);

  // What a split needs of the host.
  class Nursery {
   public:
    virtual ~Nursery() = default;
    // Before the machine is called. Error: `discarded` if the split is known to have been refused. `done` may run at once.
    virtual void ask_to_split(GroupId parent, const Origin& child, Completion<void> done) = 0;
    // Gives this host's replica of the child its state, unless it has or had one. An error in place of the state is the machine's
    // refusal. Nothing is applied until `done`, which may run at once. `confirm_split` follows later.
    virtual void deliver(GroupId parent, const Origin& child, const Birth& birth,
                         Result<std::unique_ptr<SnapshotSource>> state, Completion<void> done) = 0;
  };

  // Around what HostOptions::make_machine returns. Errors: `failed`, `invalid`, `unsupported`.
  static Result<std::unique_ptr<SplitMachine>> make(const HostOptions& options, const GroupInfo& info,
                                                    Nursery& nursery);
  ~SplitMachine() override;
  SplitMachine(const SplitMachine&) = delete;
  SplitMachine& operator=(const SplitMachine&) = delete;

  [[nodiscard]] const StateMachine& own() const;
  // Error: `unsupported`.
  [[nodiscard]] Result<void> check_splittable() const;
  // Origin::created of the last child.
  [[nodiscard]] Index last_split() const { return last_split_; }
  // A replica that got a snapshot from after a split would never make the child. So there is none until a majority has.
  [[nodiscard]] bool may_save() const { return !is_split_open_; }
  // The catalogue knows that a majority has the child that was created by this entry, or that it was refused.
  void confirm_split(Index created) { is_split_open_ = is_split_open_ && created != last_split_; }

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;

 private:
  struct Stack;
  struct Batch;

  SplitMachine(std::unique_ptr<Stack> stack, GroupId group, Nursery& nursery);
  void go_on(const std::shared_ptr<Batch>& batch);
  void split(const Command& command, Completion<void> done);
  [[nodiscard]] Result<void> call_split(const Command& command, const Origin& child, Completion<void>& done);

  const std::unique_ptr<Stack> stack_;
  const GroupId group_;
  Nursery& nursery_;
  Index last_split_;
  bool is_split_open_ = false;  // that split was applied here, and is not confirmed
};

}  // namespace keel::multi
