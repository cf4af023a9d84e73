// How a node ends: it fails, or it is stopped.
#include "node/impl.hpp"

namespace keel {

// From here on nothing is written, sent or applied. Commands that are in no log were not appended; the outcome of all
// others is unknown.
void Node::Impl::end_work(const Error& why, ErrorCode waiting) {
  jobs_.halt();
  cancel_timer();
  const Error unsent{ErrorCode::stopping, "this node failed before the command was appended: " + why.message};
  jobs_.gate.end_all(unsent);
  jobs_.exchange.end_all(unsent);
  jobs_.submitter.end_all(unsent, {waiting, "this node failed; the command may still apply: " + why.message});
  jobs_.end_other_calls(failed_error(), failed_error());
}

void Node::Impl::stop() {
  if (state() == NodeState::stopping || state() == NodeState::stopped) return;
  set_state(NodeState::stopping);  // first, because the calls below may call `stop` again
  // Exceptions of the pilot's parts are counted, and must not keep the callers waiting.
  const auto attempt = [this](auto call) {
    try {
      call();
    } catch (...) {
      ++caught_at_stop_;
    }
  };
  const Pilot& pilot = jobs_.pilot;
  attempt([&] { jobs_.outbox.flush(); });
  jobs_.halt();
  cancel_timer();
  attempt([&] { pilot.machine.use_node_executor(nullptr); });
  attempt([&] { pilot.transport.detach(options().raft.group); });
  attempt([&] { stats_at_stop_ = std::make_unique<LogStats>(pilot.log.stats()); });
  attempt([&] { pilot.log.close(); });
  if (pilot.snapshots != nullptr) attempt([&] { pilot.snapshots->close(); });

  const Error unsent{ErrorCode::stopping, "this node stopped before the command was appended"};
  attempt([&] { jobs_.gate.end_all(unsent); });
  attempt([&] { jobs_.exchange.end_all(unsent); });
  if (pilot.gate != nullptr) attempt([&] { pilot.gate->stopped(); });
  jobs_.submitter.end_all(unsent, {ErrorCode::leadership_lost, "this node stopped; the command may still apply"});
  jobs_.end_other_calls({ErrorCode::stopping, "this node is stopping"},
                        {ErrorCode::stopping, "this node is stopping; the change may still be completed"});
  if (readiness_watcher_) readiness_watcher_(false);
  record(NodeStopped{});
  events().deliver_all();
  completions().run_all();
  set_state(NodeState::stopped);
  if (turns() != nullptr && pump_posted_) turns()->remove(*this);
}

}  // namespace keel
