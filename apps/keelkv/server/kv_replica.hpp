#pragma once

#include <deque>
#include <functional>

#include "keel/node/node.hpp"
#include "keel/port/executor.hpp"
#include "keelkv/local/local_node.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/pending_replies.hpp"
#include "server/access/access_editor.hpp"

namespace keelkv {

// The calls that wait until this node knows a leader, so that clients see an election as a delay and not as an error.
// They continue in their order, which is that of each client's commands.
class LeaderWaitQueue {
 public:
  // Called once: with true when there is a leader, with false when `ends` has passed first.
  using Call = std::move_only_function<void(bool leader_known)>;

  explicit LeaderWaitQueue(Executor& executor) : executor_(executor) {}
  ~LeaderWaitQueue() { executor_.cancel(timer_); }
  LeaderWaitQueue(const LeaderWaitQueue&) = delete;
  LeaderWaitQueue& operator=(const LeaderWaitQueue&) = delete;

  [[nodiscard]] bool empty() const { return calls_.empty(); }
  void wait(Instant ends, Call call);
  void leader_known();  // schedules all waiting calls

 private:
  struct Waiting {
    Instant ends;
    Call call;
  };
  void await_end();
  void end_late();

  Executor& executor_;
  std::deque<Waiting> calls_;
  // Fires at the deadline of the first call, which is the earliest because all calls have the same timeout. After
  // `leader_known`, the timer runs all calls instead.
  TimerId timer_;
};

// The snapshots that a replica has saved since it was started.
struct KvSaves {
  std::uint64_t count = 0;
  WallTime last;  // when the last one was saved; at first, when the replica was started
  bool last_failed = false;

  // `last` in seconds since 1970.
  [[nodiscard]] std::int64_t seconds() const {
    return std::chrono::floor<std::chrono::seconds>(last).time_since_epoch().count();
  }
};

// How sure a replica is that its access list is current, from least to most sure.
enum class ListState : std::uint8_t {
  incomplete,   // see `has_incomplete_list`
  leaderless,   // a write would wait, and the list may change meanwhile
  unconfirmed,  // a write must wait for a confirmation
  // The leader of this term has confirmed a read, and this node's log has no users. Each forwarded write says so, and
  // the leader refuses it once there is a user.
  follows,
  leads,  // this node's entries are committed only if no other leader has changed the list
};

// The part of a replica that KvServer uses: a Node, or a scripted fake in tests.
class KvReplica : public KvLog {
 public:
  // Like Node::read.
  virtual void read(const ReadOptions& options, Completion<Index> done) = 0;
  // Like a linearizable `read`. The access list is then as new as the leader's was at the call.
  virtual void confirm_list(Instant deadline, Completion<Index> done) = 0;
  // Like Node::take_snapshot, snapshots and read_snapshot.
  virtual void save(Completion<Index> done) = 0;
  [[nodiscard]] virtual std::vector<SnapshotInfo> snapshots() const = 0;
  virtual void read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes,
                             Completion<std::vector<std::byte>> done) = 0;
  // Like AccessEditor::edit.
  virtual void edit_access(AccessEdit edit, Duration timeout, Completion<bool> done) = 0;
  // Like Raft::defer_commit_notices.
  virtual void defer_commit_notices(bool defers) = 0;
  [[nodiscard]] virtual Guard& guard() = 0;
  [[nodiscard]] virtual ListState list_state() const = 0;
  [[nodiscard]] virtual Term term() const = 0;
  // A format level that no election can take back: the cluster's, or 1 while its configuration is not committed.
  [[nodiscard]] virtual std::uint32_t format_level() const = 0;
  [[nodiscard]] virtual KvSaves saves() const = 0;
  // Whether `submit` may have to wait for a leader.
  [[nodiscard]] bool may_wait_for_leader() const { return list_state() <= ListState::leaderless; }
};

// While no leader is known, commands and reads that need one wait for it, at most until their deadline. Such a read
// is made again if an election interrupts it.
class NodeReplica final : public KvReplica, Observer {
 public:
  // All arguments must outlive this object.
  NodeReplica(Node& node, Guard& guard, AccessEditor& editor, Executor& executor);
  ~NodeReplica() override { node_.remove_observer(*this); }

  void submit(ByteView command, std::shared_ptr<ReplyTarget> target, SubmitDeadlines deadlines,
              Completion<Applied> done) override;
  void read(const ReadOptions& options, Completion<Index> done) override;
  void confirm_list(Instant deadline, Completion<Index> done) override;
  void save(Completion<Index> done) override { node_.take_snapshot(std::move(done)); }
  [[nodiscard]] std::vector<SnapshotInfo> snapshots() const override { return node_.snapshots(); }
  void read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes,
                     Completion<std::vector<std::byte>> done) override {
    node_.read_snapshot(index, offset, max_bytes, std::move(done));
  }
  void edit_access(AccessEdit edit, Duration timeout, Completion<bool> done) override {
    editor_.edit(std::move(edit), timeout, std::move(done));
  }
  void defer_commit_notices(bool defers) override;
  [[nodiscard]] keel::DeadlineHold& deadline_hold() override;
  [[nodiscard]] Guard& guard() override { return guard_; }
  [[nodiscard]] ListState list_state() const override;
  [[nodiscard]] Term term() const override { return node_.raft().term(); }
  [[nodiscard]] std::uint32_t format_level() const override;
  [[nodiscard]] KvSaves saves() const override { return saves_; }
  [[nodiscard]] NodeStatus status() const override { return node_.status(); }
  [[nodiscard]] NodeId leader() const override { return node_.raft().leader(); }

 private:
  [[nodiscard]] EventMask wants() const override { return bit_of<LeaderChanged>(); }
  void on_event(const Event& event) override;
  void read_once(const ReadOptions& options, Completion<Index> done);
  [[nodiscard]] bool may_read_again(ErrorCode code, Term began, Instant deadline) const;
  [[nodiscard]] bool must_wait() const { return may_find_leader_ && (!line_.empty() || leader() == nobody); }

  Node& node_;
  Guard& guard_;
  AccessEditor& editor_;
  const Executor& executor_;
  KvSaves saves_;
  LeaderWaitQueue line_;
  Term confirmed_term_;          // in which the last successful `confirm_list` began
  bool may_find_leader_ = true;  // false once this node has failed, stopped or left the cluster
};

}  // namespace keelkv
