#include "hosts/ranges/command_threads.hpp"

#include <algorithm>
#include <iterator>
#include <system_error>
#include <utility>

#include "hosts/replicas/channel.hpp"

namespace keel::multi {
namespace {

// So that the answers of a long queue do not wait for its end.
constexpr std::size_t admitted_per_round = 256;
constexpr std::int64_t longest_caution = 1'000'000;  // in ticks

}  // namespace

thread_local CommandThreads::Worker* CommandThreads::current_worker = nullptr;

CommandThreads::Running::Code CommandThreads::Running::set(Code code) {
  if (current_worker == nullptr) return Code::keel;
  const std::uint64_t phase = current_worker->phase.load(std::memory_order_relaxed);
  const auto before = static_cast<Code>(phase % 2);
  if (before != code) current_worker->phase.store(phase + 1, std::memory_order_relaxed);
  return before;
}

CommandThreads::CommandThreads(Platform& platform, Executor& loop, Overlap overlap)
    : platform_(platform), loop_(loop), overlap_(overlap) {
  workers_.emplace_back(platform.make_thread());
}

void CommandThreads::add_job(Job job) {
  if (batch_.empty()) loop_.post([this] { flush(); });
  batch_.push_back(std::move(job));
}

void CommandThreads::flush() {
  std::vector<Job> jobs = std::exchange(batch_, {});
  const std::scoped_lock lock(mutex_);
  if (!has_ended_) std::ranges::move(jobs, std::back_inserter(queue_));
  pass_turn();
}

void CommandThreads::give_turn(Worker* worker) {
  turn_ = worker;
  stalled_ticks_ = blocked_ticks_ = 0;
}

// A worker that is woken takes the turn only when it runs. So a query whose read was quick need not wait for it, which in
// the simulator would never end. Without another thread, the ranges that wait count as hung, and give up their leaderships.
void CommandThreads::pass_turn() {
  if (turn_ != nullptr || has_ended_) return;
  if (!queue_.empty() && queue_.front().returning != nullptr) {
    give_turn(queue_.front().returning);
    queue_.pop_front();
    return turn_->has_turn.notify_one();
  }
  if (is_waking_ || (queue_.empty() && !next_with_room())) return;
  Worker* const worker = find_idle();
  if (worker == nullptr) return;
  is_waking_ = worker->is_busy = true;
  worker->thread->post([this, worker] { work(*worker); });
}

void CommandThreads::work(Worker& worker) {
  Worker* const outer = std::exchange(current_worker, &worker);  // simulated threads share a real one
  Lock lock(mutex_);
  is_waking_ = false;
  if (turn_ == nullptr) give_turn(&worker);
  std::size_t left = queue_.size() + (waiting_.empty() ? 0 : admitted_per_round);
  for (; left > 0 && turn_ == &worker && !has_ended_; --left) {
    std::optional<Job> job = take_job();
    if (!job) break;
    run(worker, std::move(*job), lock);
  }
  worker.is_busy = false;
  if (turn_ == &worker) turn_ = nullptr;
  post_answers();
  pass_turn();
  current_worker = outer;
}

// Queries that have waited for room come first, apart from tasks that were let pass. Only `queue_` adds to them, so it cannot starve.
std::optional<CommandThreads::Job> CommandThreads::take_job() {
  if (!queue_.empty() && queue_.front().returning != nullptr) return std::nullopt;
  const bool is_passing = passing_tasks_ > 0 && !queue_.empty() && queue_.front().task;
  passing_tasks_ = is_passing ? passing_tasks_ - 1 : 0;
  const std::optional<GroupId> admitted = is_passing ? std::nullopt : next_with_room();
  std::deque<Job>& jobs = admitted ? waiting_.at(*admitted) : queue_;
  if (jobs.empty()) return std::nullopt;
  Job job = std::move(jobs.front());
  jobs.pop_front();
  if (admitted) last_admitted_ = *admitted;
  if (admitted && jobs.empty()) waiting_.erase(*admitted);
  return job;
}

// A range gets no more threads than are still free. So one range takes 16 of 32, and each of seven ranges 4, which leaves
// some for the others.
bool CommandThreads::has_room_for(GroupId range) const {
  const auto own = aside_.find(range);
  return all_aside_ + (own == aside_.end() ? 0 : own->second) < max_aside;
}

std::optional<GroupId> CommandThreads::next_with_room() const {
  if (all_aside_ >= max_aside) return std::nullopt;
  auto each = waiting_.upper_bound(last_admitted_);
  for (std::size_t left = waiting_.size(); left > 0; --left, ++each) {
    if (each == waiting_.end()) each = waiting_.begin();
    if (has_room_for(each->first)) return each->first;
  }
  return std::nullopt;
}

void CommandThreads::run(Worker& worker, Job job, Lock& lock) {
  const auto hung = std::ranges::find(workers_, std::optional(job.range), &Worker::range);
  if (hung != workers_.end()) return hung->held.push_back(std::move(job));
  if (job.query && !has_room_for(job.range)) return waiting_[job.range].push_back(std::move(job));
  worker.range = job.range;
  give_turn(&worker);
  lock.unlock();
  job.query ? std::exchange(job.query, nullptr)(Turn(*this, worker)) : std::exchange(job.task, nullptr)();
  lock.lock();
  release_range(worker);
  if (!std::exchange(worker.aside, std::nullopt)) return;
  --all_aside_;
  if (--aside_.at(job.range) == 0) aside_.erase(job.range);
  post_answers();  // the round may go on for long
  let_tasks_pass();
}

// Each query that steps aside or comes back has to wake a thread. A command waits for one of those, not for all that are
// queued. The next query follows the tasks that are here now, so it gets its turn under any load.
void CommandThreads::let_tasks_pass() {
  if (is_cautious_) return;
  const auto is_task = [](const Job& job) { return static_cast<bool>(job.task); };
  move_to_front(is_task);
  passing_tasks_ = std::ranges::count_if(queue_, is_task);
}

void CommandThreads::move_to_front(bool (*is_urgent)(const Job&)) {
  if (std::ranges::is_partitioned(queue_, is_urgent)) return;
  std::deque<Job> others;
  for (Job& job : std::exchange(queue_, {}))
    (is_urgent(job) ? queue_ : others).push_back(std::move(job));
  std::ranges::move(others, std::back_inserter(queue_));
}

void CommandThreads::release_range(Worker& worker) {
  worker.range.reset();
  std::move(worker.held.rbegin(), worker.held.rend(), std::front_inserter(queue_));
  worker.held.clear();
}

void CommandThreads::step_aside(Worker& worker) {
  const std::scoped_lock lock(mutex_);
  if (worker.range) {
    worker.aside = worker.range;
    ++aside_[*worker.range];
    ++all_aside_;
    release_range(worker);
  }
  let_tasks_pass();
  if (turn_ == &worker) turn_ = nullptr;
  post_answers();
  pass_turn();
}

void CommandThreads::come_back(Worker& worker) {
  Lock lock(mutex_);
  if (turn_ == nullptr) return give_turn(&worker);
  queue_.insert(is_cautious_ ? queue_.begin() : queue_.end(), Job{.returning = &worker});
  worker.has_turn.wait(lock, [&] { return turn_ == &worker || has_ended_; });
}

void CommandThreads::send(Task answer) {
  const std::scoped_lock lock(mutex_);
  answers_.push_back(std::move(answer));
}

void CommandThreads::post_answers() {
  if (!answers_.empty()) post_batch(loop_, std::exchange(answers_, {}));
}

// A query may hold a mutex of the application while it steps aside. If the next call waits for that mutex, neither can go
// on until that call loses the turn. Ticks are counted instead of time, because the whole process may have been suspended.
void CommandThreads::tick(const std::function<std::uint64_t(GroupId)>& steps_of) {
  if (cautious_ticks_ > 0 && --cautious_ticks_ == 0) is_cautious_ = false;
  const std::scoped_lock lock(mutex_);
  if (turn_ == nullptr || has_ended_) return;
  post_answers();
  const std::uint64_t steps = turn_->range ? steps_of(*turn_->range) : 0;
  if (std::exchange(seen_steps_, steps) != steps) stalled_ticks_ = 0;
  const std::uint64_t phase = turn_->phase.load(std::memory_order_relaxed);
  if (std::exchange(seen_phase_, phase) != phase || phase % 2 == 0) blocked_ticks_ = 0;
  const bool is_hung = ++stalled_ticks_ > overlap_.patience && overlap_.patience != 0;
  const bool may_be_locked = ++blocked_ticks_ > patience_with_locks &&
                             std::ranges::any_of(queue_, [](const Job& job) { return job.returning != nullptr; });
  if (may_be_locked) become_cautious();
  if (!is_hung && !may_be_locked) return;
  turn_ = nullptr;
  pass_turn();
}

// The queries that have stepped aside end first, because any other task might wait for their mutex too. A program that
// locks in this way will do so again, so the time grows.
void CommandThreads::become_cautious() {
  move_to_front([](const Job& job) { return job.returning != nullptr; });
  if (is_cautious_.exchange(true)) return;
  cautious_ticks_ = next_caution_;
  next_caution_ = std::min(4 * next_caution_, longest_caution);
}

CommandThreads::Worker* CommandThreads::find_idle() {
  const auto idle = std::ranges::find(workers_, false, &Worker::is_busy);
  if (idle != workers_.end()) return &*idle;
  try {
    return workers_.size() < max_threads ? &workers_.emplace_back(platform_.make_thread()) : nullptr;
  } catch (const std::system_error&) {
    return nullptr;
  }
}

void CommandThreads::end() {
  Lock lock(mutex_);
  has_ended_ = true;
  for (Worker& worker : workers_)
    worker.has_turn.notify_one();
  lock.unlock();
  for (Worker& worker : workers_)
    worker.thread.reset();
  lock.lock();
  queue_.clear();
  waiting_.clear();
}

}  // namespace keel::multi
