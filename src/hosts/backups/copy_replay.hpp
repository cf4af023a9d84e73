#pragma once

#include <memory>

#include "hosts/backups/log_copier.hpp"
#include "hosts/replicas/hosted_group.hpp"
#include "keel/node/node.hpp"
#include "keel/replica/backup.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/group/replay_node.hpp"

namespace keel::multi {

// A backup that no store has.
struct BackupInMemory {
  BackupInfo info;
  std::vector<std::byte> state;
};

// Applies a copy of a replica's log to a machine of its own, and takes a snapshot of that. The copy's node is the only
// voter, so all its entries are committed. Nothing of this reaches the replica or another host. The copy of a range is
// in the database meanwhile. Lives on the group's loop.
class CopyReplay final : private SplitMachine::SplitListener {
 public:
  CopyReplay(Executor& executor, LogCopy copy);
  ~CopyReplay() override;
  CopyReplay(const CopyReplay&) = delete;
  CopyReplay& operator=(const CopyReplay&) = delete;

  // `done` may run at once, and must not destroy this object. Errors: those of the machine.
  void start(const HostedGroup::Shared& shared, const Label& label, NodeOptions options,
             Completion<BackupInMemory> done);
  // Ends the call.
  void stop();
  // Stops the replay, if it is not null, and has it destroyed. Must not be called from `done`.
  static void retire(std::unique_ptr<CopyReplay> replay, RetiredMachines& retired);

 private:
  void wait_until_elected();
  void save();
  void end(Result<BackupInMemory> result);
  [[nodiscard]] bool counts_refusals() const override { return false; }
  void ask_to_split(GroupId /*parent*/, const Origin& /*child*/, Completion<SplitOutcome> done) override {
    done(SplitOutcome::made);
  }
  void deliver(GroupId parent, const Origin& child, const Birth& birth, Result<InitialState> state,
               Completion<SplitOutcome> done) override;

  Executor& executor_;
  const LogPosition last_;
  GroupId group_;
  const std::shared_ptr<SnapshotImage> image_ = std::make_shared<SnapshotImage>();
  NoPeers transport_;
  MemoryLogStore log_;
  MemorySnapshotStore snapshots_{executor_, image_};
  Completion<BackupInMemory> done_;
  ScopedTimer next_look_{executor_};
  Task erase_range_;
  std::unique_ptr<SplitMachine> machine_;
  std::unique_ptr<Node> node_;
};

}  // namespace keel::multi
