#include "hosts/replicas/closing_snapshots.hpp"

#include <utility>

namespace keel::multi {

bool ClosingSnapshots::is_for(const HostedGroup& group) const {
  if (group.raft() == nullptr || group.machine().flushable() != nullptr) return false;
  return options_.closing_snapshot_time ? *options_.closing_snapshot_time > Duration() : group.records_results();
}

void ClosingSnapshots::begin(Instant deadline, Task done) {
  deadline_ = deadline;
  done_ = std::move(done);
  for (const auto& [id, group] : groups_) {
    if (!is_for(*group)) continue;
    waiting_.push_back(id);
    group->begin_closing();
  }
  second_round_.assign(waiting_.begin(), waiting_.end());
  save_next_soon();
}

void ClosingSnapshots::stop() {
  done_ = nullptr;
  next_.cancel();
}

Node* ClosingSnapshots::take_next() {
  while (!waiting_.empty()) {
    const HostedGroup* const group = find_in(groups_, waiting_.front());
    waiting_.pop_front();
    if (group != nullptr && is_for(*group) &&
        NodeInternals::closing_snapshot_time(*group->node(), options_.closing_snapshot_time) > Duration())
      return group->node();
  }
  return nullptr;
}

void ClosingSnapshots::save_next_soon() {
  if (done_ && !next_.is_set()) next_.after({}, [this] { save_next(); });
}

// One save per task, because a state machine may block the loop until after the deadline.
void ClosingSnapshots::save_next() {
  if (saving_ == max_saving || executor_.now() >= deadline_) return;
  if (Node* const node = take_next()) {
    ++saving_;
    NodeInternals::take_closing_snapshot(*node, [this](const Result<Index>&) {
      --saving_;
      save_next_soon();
    });
    return save_next_soon();
  }
  if (saving_ > 0) return;
  if (second_round_.empty()) return std::exchange(done_, nullptr)();
  waiting_.assign(second_round_.begin(), second_round_.end());
  second_round_.clear();
  save_next_soon();
}

}  // namespace keel::multi
