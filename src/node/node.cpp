// The public calls of a node, which go to its jobs.
#include "keel/node/node.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/timeout.hpp"
#include "node/impl.hpp"

namespace keel {
namespace {

// Answers a call made during or after `stop`, in a separate task that does not need the node.
template <class T>
void answer_stopped(Executor& executor, Completion<T> done) {
  executor.post([done = std::move(done)]() mutable {
    try {
      done(fail(ErrorCode::stopping, "this node has stopped"));
    } catch (...) {
      return;  // the node that would count the exception is gone
    }
  });
}

// The timeout and the deadline of a call as one deadline.
std::optional<Instant> earliest_end(const auto& options, const Executor& executor) {
  if (!options.timeout) return options.deadline;
  const Instant end = executor.now() + bounded_timeout(*options.timeout);
  return options.deadline ? std::min(*options.deadline, end) : end;
}

// Each public call reaches its node through this check. A call from another thread would corrupt the node's state.
auto& on_own_thread(auto& node) {
  KEEL_ASSERT(node->executor().is_here(),
              "a keel::Node was called from a thread that does not run its executor; pass the call to "
              "Executor::post, or use keel::Replica, which may be called from any thread");
  return node;
}

// Returns whether the node still accepts calls. If the node is stopping or stopped, `done` gets an error.
template <class T>
bool accepts_call(const Runtime& node, Completion<T>& done) {
  if (!done) done = [](const Result<T>&) {};
  const bool is_over = node.state() == NodeState::stopping || node.state() == NodeState::stopped;
  if (is_over) answer_stopped(node.executor(), std::move(done));
  return !is_over;
}

}  // namespace

Node::Node(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Node::~Node() { impl_->stop(); }

void Node::submit(ByteView command, SubmitOptions options, Completion<Applied> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->before_command();
  options.deadline = earliest_end(options, impl_->executor());
  impl_->jobs().submitter.submit(command, std::move(options), std::move(done));
  // The state machine or the gate has stopped the node while it looked at the command, so no turn answers the caller.
  if (impl_->state() == NodeState::stopped) impl_->executor().post([impl = impl_] { impl->completions().run_all(); });
}

void Node::read(ReadOptions options, Completion<Index> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  options.deadline = earliest_end(options, impl_->executor());
  impl_->jobs().reader.read(options, std::move(done));
}

void Node::read_applied(Index from, std::size_t max_bytes, Duration wait, Completion<AppliedEntries> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().applied_reader.read(from, max_bytes, wait, std::move(done));
}

void Node::hold_log(std::string consumer, Index from, Duration timeout, Completion<void> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().hold_requests.hold(std::move(consumer), from, timeout, std::move(done));
}

void Node::transfer_leadership(NodeId target, Completion<void> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().hand_over.transfer(target, std::move(done));
}

void Node::change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  if (impl_->runs()) impl_->jobs().member_changes.complete_holds(changes, options.cluster);
  impl_->jobs().member_changes.change(std::move(changes), options, std::move(done));
}

void Node::verify(Duration timeout, Completion<StateCheck> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().checker.verify(timeout, std::move(done));
}

void Node::set_contacts(std::vector<Member> contacts) {
  on_own_thread(impl_)->jobs().membership.set_contacts(std::move(contacts));
}

void Node::give_up_joining(const Error& why) {
  on_own_thread(impl_)->fail_node(why, ErrorCode::failed);
  impl_->wake();
}

void Node::take_snapshot(Completion<Index> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().snapshotter.take(std::move(done));
}

void Node::read_snapshot(Index index, std::uint64_t offset, std::size_t max_bytes,
                         Completion<std::vector<std::byte>> done) {
  if (!accepts_call(*on_own_thread(impl_), done)) return;
  impl_->jobs().snapshot_set.read_for_caller(index, offset, max_bytes, std::move(done));
}

std::vector<SnapshotInfo> Node::snapshots() const { return on_own_thread(impl_)->jobs().snapshot_set.stored(); }

void Node::expire(Timer timer) {
  on_own_thread(impl_)->feed([&] { impl_->raft().expire(timer); });
}

void Node::step_down() {
  on_own_thread(impl_)->feed([&] { impl_->raft().step_down(); });
}

bool Node::sleep(Task woken) { return on_own_thread(impl_)->sleep(std::move(woken), std::nullopt); }

bool Node::sleep_while_lagging(Index leader_commit, Task woken) {
  return on_own_thread(impl_)->sleep(std::move(woken), leader_commit);
}

void Node::wake(bool leader_is_gone) {
  Raft& raft = on_own_thread(impl_)->raft();
  impl_->feed([&] {
    raft.wake();
    if (leader_is_gone) raft.peer_stopped(raft.leader());
  });
}

void Node::trim_cache(std::size_t bytes) { on_own_thread(impl_)->raft().trim_cache(bytes); }

void Node::receive(PeerMessage message, ReplyPath reply_path) {
  const auto self = on_own_thread(impl_);  // a callback may destroy the node
  self->jobs().inbox.receive(std::move(message), std::move(reply_path));
}
void Node::on_message(PeerMessage message) {
  const auto self = on_own_thread(impl_);
  self->jobs().inbox.receive(std::move(message), {});
}
void Node::on_unreachable(NodeId peer) {
  on_own_thread(impl_)->feed([&] { impl_->raft().unreachable(peer); });
}
void Node::on_stopped(NodeId peer) {
  on_own_thread(impl_)->feed([&] { impl_->raft().peer_stopped(peer); });
}

void Node::add_observer(Observer& observer) {
  on_own_thread(impl_)->events().add(observer);
  impl_->raft().want_events(impl_->events().wanted() | handled_events);
}

void Node::remove_observer(Observer& observer) {
  on_own_thread(impl_)->events().remove(observer);
  impl_->raft().want_events(impl_->events().wanted() | handled_events);
}

NodeStatus Node::status() const { return on_own_thread(impl_)->status(); }
WallTime Node::log_time() const { return on_own_thread(impl_)->jobs().state.log_time(); }
HistoryRecord Node::history() const { return on_own_thread(impl_)->jobs().founding.history(); }
const Raft& Node::raft() const { return on_own_thread(impl_)->raft(); }
std::vector<Event> Node::recent_errors() const { return on_own_thread(impl_)->events().errors(); }
void Node::stop() {
  const auto self = on_own_thread(impl_);  // a callback may destroy the node
  self->stop();
}

}  // namespace keel
