#include "server/group/closing_transfer.hpp"

#include <utility>

#include "node/node_internals.hpp"

namespace keel {
namespace {

// In election timeouts.
constexpr int time_to_give_lead_back = 2;

}  // namespace

// The node chooses the successor, because it passes over a member whose state machine hangs or has failed.
void ClosingTransfer::begin(Node& node, Task done) {
  node_ = &node;
  done_ = std::move(done);
  const Duration time = NodeInternals::is_last_with_release(node) ? NodeInternals::take_over_time(node) : Duration();
  gives_up_at_ = executor_.now() + time;
  if (node.raft().best_successor() == nobody) return look();
  // The first attempt may wait long for a successor that has died, so the patience begins after it.
  node.transfer_leadership(nobody, [this, time](const Result<void>&) {
    gives_up_at_ = executor_.now() + time;
    attempt_ended();
  });
}

void ClosingTransfer::stop() {
  done_ = nullptr;
  next_look_.cancel();
}

void ClosingTransfer::attempt_ended() {
  if (!done_) return;
  if (executor_.now() >= gives_up_at_) return executor_.post(std::exchange(done_, nullptr));
  next_look_.after(node_->raft().options().heartbeat_interval, [this] { look(); });
}

void ClosingTransfer::look() {
  const auto& raft = node_->raft();
  const Instant now = executor_.now();
  const bool follows = raft.role() != RoleName::leader && raft.leader() != nobody;
  if (follows && std::exchange(led_term_, raft.term()) != raft.term()) led_since_ = now;
  const bool is_settled = follows && now >= led_since_ + (time_to_give_lead_back * raft.options().election_timeout);
  if (is_settled || now >= gives_up_at_) return std::exchange(done_, nullptr)();
  // The successor waits for that comparison anyway, and a transfer would hold up all callers meanwhile.
  if (raft.best_successor() != nobody && !NodeInternals::is_comparing(*node_))
    return node_->transfer_leadership(nobody, [this](const Result<void>&) { attempt_ended(); });
  next_look_.after(raft.options().heartbeat_interval, [this] { look(); });
}

}  // namespace keel
