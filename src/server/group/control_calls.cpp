// The calls of a CallQueue that concern the node and the cluster, not the state.
#include <memory>
#include <utility>
#include <vector>

#include "core/base/timeout.hpp"
#include "node/node_internals.hpp"
#include "server/group/queued_call.hpp"

namespace keel {

// A change of the members. It is retried only after errors that mean it has not taken effect (Node::change_members).
class CallQueue::MembersCall final : public Call {
 public:
  MembersCall(CallQueue& queue, std::vector<MemberChange> changes, const ChangeOptions& options, Instant deadline,
              Completion<Index> done)
      : Call(queue, 0, deadline), changes_(std::move(changes)), options_(options), done_(std::move(done)) {}
  ~MembersCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    ChangeOptions change = options_;
    change.timeout = time_left();
    node().change_members(changes_, change, [this, self = std::move(self)](Result<Index> result) mutable {
      const bool waits =
          !result && (is_retryable(result.error().code) || result.error().code == ErrorCode::leadership_lost);
      if (waits) return refused(std::move(self), result.error());
      answer(done_, std::move(result));
    });
  }
  void give_up(std::unique_ptr<Retry> /*self*/) override { answer<Index>(done_, std::unexpected(last_refusal())); }

 private:
  const std::vector<MemberChange> changes_;
  const ChangeOptions options_;
  Completion<Index> done_;
};

class CallQueue::SnapshotCall final : public Call {
 public:
  SnapshotCall(CallQueue& queue, Instant deadline, Completion<Index> done)
      : Call(queue, 0, deadline), done_(std::move(done)) {}
  ~SnapshotCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    node().take_snapshot([this, self = std::move(self)](Result<Index> saved) mutable {
      if (!saved && saved.error().code == ErrorCode::no_leader) return refused(std::move(self), saved.error());
      answer(done_, std::move(saved));
    });
  }
  void give_up(std::unique_ptr<Retry> /*self*/) override { answer<Index>(done_, std::unexpected(last_refusal())); }

 private:
  Completion<Index> done_;
};

class CallQueue::TransferCall final : public Call {
 public:
  TransferCall(CallQueue& queue, NodeId target, Instant deadline, Completion<void> done)
      : Call(queue, 0, deadline), target_(target), done_(std::move(done)) {}
  ~TransferCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    node().transfer_leadership(target_, [this, self = std::move(self)](Result<void> moved) mutable {
      if (moved) return answer<void>(done_, {});
      const ErrorCode code = moved.error().code;
      if (is_retryable(code)) return refused(std::move(self), moved.error());
      // The leader refuses a transfer to itself as `invalid`.
      const bool leads = code == ErrorCode::invalid && target_ != nobody && node().raft().leader() == target_;
      answer<void>(done_, leads ? Result<void>() : std::move(moved));
    });
  }
  void give_up(std::unique_ptr<Retry> /*self*/) override { answer<void>(done_, std::unexpected(last_refusal())); }

 private:
  const NodeId target_;
  Completion<void> done_;
};

class CallQueue::ReadyCall final : public Call {
 public:
  ReadyCall(CallQueue& queue, Instant deadline, Completion<void> done)
      : Call(queue, 0, deadline), done_(std::move(done)) {}
  ~ReadyCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    Result<void> ready = look();
    if (!ready && ready.error().code == ErrorCode::timed_out) return queue().retries_.add(std::move(self), false);
    answer(done_, std::move(ready));
  }
  // Looks once more, so a timeout of 0 asks whether the replica is ready now.
  void give_up(std::unique_ptr<Retry> /*self*/) override { answer(done_, look()); }

 private:
  // The report lets Replica::is_ready agree with the answer.
  Result<void> look() {
    if (queue().closed_) return std::unexpected(last_refusal());
    if (NodeInternals::report_readiness(node())) return {};
    const NodeStatus status = node().status();
    if (status.failure) return fail(ErrorCode::failed, "this replica has failed: " + status.failure->message);
    return fail(ErrorCode::timed_out, "this replica is still not ready: " + status.not_ready.value_or(Error{}).message);
  }

  Completion<void> done_;
};

// The call counts as pending, but is never refused for that: it continues a backup that was admitted.
void CallQueue::take_snapshot(Duration timeout, Completion<Index> done) {
  (void)admission_.enter(0, 1);
  start(std::make_unique<SnapshotCall>(*this, deadline_after(timeout), std::move(done)));
}

void CallQueue::request_snapshot(Duration timeout, Completion<Index> done) {
  if (admit(0, done)) post(starter(std::make_unique<SnapshotCall>(*this, deadline_after(timeout), std::move(done))));
}

void CallQueue::transfer_leadership(NodeId target, Duration timeout, Completion<void> done) {
  if (!admit(0, done)) return;
  post(starter(std::make_unique<TransferCall>(*this, target, deadline_after(timeout), std::move(done))));
}

void CallQueue::wait_until_ready(Duration timeout, Completion<void> done) {
  if (admit(0, done)) post(starter(std::make_unique<ReadyCall>(*this, deadline_after(timeout), std::move(done))));
}

void CallQueue::change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done) {
  if (!admit(0, done)) return;
  post(starter(std::make_unique<MembersCall>(*this, std::move(changes), options, deadline_after(options.timeout),
                                             std::move(done))));
}

void CallQueue::verify(Duration timeout, Completion<StateCheck> done) {
  post([this, timeout, done = std::move(done)]() mutable { node_->verify(bounded_timeout(timeout), std::move(done)); });
}

void CallQueue::status(Completion<NodeStatus> done) {
  post([this, done = std::move(done)]() mutable { done(node_->status()); });
}

}  // namespace keel
