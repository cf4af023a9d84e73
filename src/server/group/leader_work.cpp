#include "server/group/leader_work.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel {

void LeaderWork::serve(Node& node) {
  node_ = &node;
  if (!jobs_.empty()) observe();
}

void LeaderWork::detach() {
  if (std::exchange(is_observing_, false)) node_->remove_observer(*this);
  node_ = nullptr;
  update();
}

void LeaderWork::add(std::shared_ptr<Runner> runner) {
  if (is_closed_) return runner->retire();
  jobs_.push_back(std::make_shared<Job>(Job{std::move(runner)}));
  observe();
}

void LeaderWork::observe() {
  if (node_ != nullptr && !std::exchange(is_observing_, true)) node_->add_observer(*this);
  update();
}

void LeaderWork::remove(const Runner& runner) {
  for (const auto& job : std::vector(jobs_)) {
    if (job->runner.get() == &runner) retire(*job);
  }
  forget_ended();
}

void LeaderWork::close() {
  is_closed_ = true;
  for (const auto& job : std::vector(jobs_))
    retire(*job);
  forget_ended();
}

void LeaderWork::when_ended(Task task) {
  waiting_.push_back(std::move(task));
  forget_ended();
}

void LeaderWork::retire(Job& job) {
  if (std::exchange(job.is_removed, true)) return;
  executor_.cancel(job.retry);
  job.runner->retire();
}

void LeaderWork::forget_ended() {
  std::erase_if(jobs_, [](const auto& job) { return job->is_removed && !job->is_running; });
  if (!jobs_.empty()) return;
  for (Task& task : std::exchange(waiting_, {}))
    task();
}

EventMask LeaderWork::wants() const {
  return bit_of<RoleChanged>() | bit_of<LeaderReady>() | bit_of<TransferStarted>() | bit_of<TransferEnded>() |
         bit_of<ConfigurationInForce>();
}

// Events arrive at the end of a turn and may be stale, so they only trigger a check of the node's current state.
void LeaderWork::on_event(const Event& /*event*/) { update(); }

// A witness and a member that is being removed lead only to hand over their entries.
std::optional<Term> LeaderWork::term_to_lead() const {
  if (node_ == nullptr || node_->raft().role() != RoleName::leader) return std::nullopt;
  const NodeStatus status = node_->status();
  const Member* const self = status.members->find(status.raft.id);
  const bool is_fit = status.state == NodeState::running && !status.failure && status.differs_at == Index() &&
                      self != nullptr && self->role == MemberRole::voter;
  if (status.readiness == Readiness::results_changed) return std::nullopt;
  if (!is_fit || !status.raft.ready || status.raft.transferring_to != nobody) return std::nullopt;
  return status.raft.term;
}

void LeaderWork::update() {
  if (is_closed_) return;
  const std::vector<std::shared_ptr<Job>> jobs = jobs_;
  const std::optional<Term> term = term_to_lead();
  if (std::exchange(leading_, term) != term) {
    for (const auto& job : jobs) {
      executor_.cancel(job->retry);
      job->is_due = true;
      job->pause = first_pause;
      if (job->is_running) job->runner->ask_to_stop();
    }
  }
  for (const auto& job : jobs) {
    if (leading_ && job->is_due && !job->is_running && !job->is_removed) start(job);
  }
}

void LeaderWork::start(const std::shared_ptr<Job>& job) {
  const Term term = leading_.value_or(Term());
  if (term.value() >= UINT64_MAX / runs_per_term) {
    job->is_due = false;
    return log_.write(
        LogSubject::election, LogLevel::error,
        fmt::format("term {} is too high for a fencing token, so no task of `while_leading` starts", term.value()));
  }
  next_token_ = std::max(next_token_, term.value() * runs_per_term);
  if (next_token_ / runs_per_term > term.value()) return node_->step_down();  // the next term has new tokens
  const Leadership leadership{.token = next_token_++, .term = term};
  job->is_due = false;
  job->is_running = true;
  job->runner->start(leadership, [this, weak = std::weak_ptr(job), leadership](const Result<void>& result) {
    if (const auto same = weak.lock()) ended(same, leadership, result);
  });
}

void LeaderWork::ended(const std::shared_ptr<Job>& job, const Leadership& leadership, const Result<void>& result) {
  job->is_running = false;
  if (!result) {
    const bool repeats = !job->is_due && !job->is_removed;
    const Duration pause = std::exchange(job->pause, std::min(2 * job->pause, longest_pause));
    if (repeats) {
      job->retry = executor_.at(executor_.now() + pause, [this, job] {
        job->is_due = true;
        update();
      });
    }
    log_.write(
        LogSubject::election, LogLevel::error,
        fmt::format("the task of `while_leading` with token {} failed: {}{}", leadership.token, result.error().message,
                    repeats ? fmt::format("; it runs again in {} s", pause / std::chrono::seconds(1)) : ""));
  }
  update();
  forget_ended();
}

}  // namespace keel
