#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/replica/backup.hpp"
#include "keel/storage/data_directory.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/group/announcer.hpp"
#include "server/group/backup_call.hpp"
#include "server/group/call_queue.hpp"
#include "server/group/closing_transfer.hpp"
#include "server/group/cluster_watch.hpp"
#include "server/group/directory_plan.hpp"
#include "server/group/joiner.hpp"
#include "server/group/leader_view.hpp"
#include "server/group/machine_runner.hpp"
#include "server/group/member_data.hpp"
#include "server/group/platform.hpp"
#include "server/group/sole_voter_mark.hpp"

namespace keel {

// One Raft group on a host: its stores, its node, its users' calls, its joining and its health. It owns no thread, port
// or disk. Lives on the platform's executor.
class GroupCore {
 public:
  // What the host has opened for the group. Disk, transport and machine must outlive the group.
  struct Parts {
    Disk& disk;
    DirectoryIdentity identity;
    std::optional<Genesis> genesis;  // from `find_genesis`
    Transport& transport;
    MachineRunner& machine;
    bool can_join = false;  // see DirectoryFacts
  };

  GroupCore(Platform& platform, Announcer& announcer) : platform_(platform), announcer_(announcer) {}

  // The two steps of a start. Their errors are those of Replica::open.

  // Opens the stores and starts the node. Founds or joins the cluster if the log is empty.
  Result<void> start(const ReplicaOptions& options, const ReplicaSettings& settings, Parts parts);
  // Begins to ask for the join, through `protect`, and to watch the cluster.
  Result<void> run(const ReplicaOptions& options, const ReplicaSettings& settings, const net::Protect& protect);

  // After `run`: begins the join, or continues it through other ports.
  void join_through(std::vector<AdminTarget> ports);
  // As MemberData::heard.
  void heard_data(NodeId peer, std::string_view data) {
    if (member_data_) member_data_->heard(peer, data);
  }
  // As Joiner::denial.
  [[nodiscard]] std::string join_denial() const { return joiner_ ? joiner_->denial() : ""; }
  void stop_joining() { joiner_.reset(); }

  [[nodiscard]] CallQueue& calls() { return calls_; }
  // These two are safe from any thread, and documented at keel::Replica.
  [[nodiscard]] std::optional<KnownLeader> leader() const { return view_.leader(); }
  [[nodiscard]] bool is_ready() const { return view_.is_ready() && !calls_.is_closed(); }
  // After `start`.
  [[nodiscard]] Node& node() { return *node_; }
  // The members that the cluster was created with, as "1=HOST:PORT,2=HOST:PORT"; empty while this node cannot be sure.
  [[nodiscard]] std::string first_members() const;
  // As Joiner::newer_members.
  [[nodiscard]] const Configuration* newer_members() const { return joiner_ ? joiner_->newer_members() : nullptr; }

  // The node's part of a backup, whether this process writes the file or a client of the admin port.
  void save_for_backup(const BackupOptions& options, Completion<BackupInfo> done);
  void read_backup(Index index, std::uint64_t offset, Completion<std::vector<std::byte>> done) {
    node_->read_snapshot(index, offset, backup_piece_bytes, std::move(done));
  }

  // Refuses further calls, and transfers leadership if this node leads. Then runs `done`, as ClosingTransfer does.
  void hand_over(Task done);
  // Saves the snapshot of a closing node, if one is due. Then runs `done`, perhaps at once, unless the group has
  // stopped.
  void save_last_snapshot(Task done);
  // Answers all calls. May be called from a callback of the node, and before or during the start.
  void stop();

 private:
  Result<std::unique_ptr<Node>> open_node(const ReplicaOptions& options, const ReplicaSettings& settings,
                                          const Parts& parts, OpeningStep step);
  Result<void> start_node(const ReplicaOptions& options, const ReplicaSettings& settings, Parts parts);
  void warn_of_other_members(const ReplicaOptions& options);
  void watch();
  void save_while_closing(int snapshots_left);

  Platform& platform_;
  Executor& executor_ = platform_.executor();
  Announcer& announcer_;
  CallQueue calls_{executor_};  // declared before `node_`, which holds calls
  Task after_saving_;           // likewise these three, which calls use
  ScopedTimer saved_by_{executor_};
  ClosingTransfer closing_transfer_{executor_};
  LeaderView view_;  // the node uses these two until it has stopped
  std::optional<MemberData> member_data_;
  std::unique_ptr<LogStore> log_;
  std::unique_ptr<FileSnapshotStore> snapshots_;
  std::unique_ptr<SoleVoterMark> mark_;
  std::unique_ptr<Node> node_;
  std::string own_address_;
  std::function<void(std::string_view)> join_log_;
  std::unique_ptr<Joiner> joiner_;       // null until `join_through`
  std::unique_ptr<ClusterWatch> watch_;  // null without ReplicaOptions::log
  ScopedTimer look_again_{executor_};
  std::optional<Duration> closing_snapshot_time_;
  bool has_gate_ = false;
};

}  // namespace keel
