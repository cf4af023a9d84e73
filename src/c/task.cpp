// Work that runs while a replica leads.
#include <stdexcept>
#include <stop_token>

#include "c/arguments.hpp"
#include "c/handles.hpp"

struct keel_leadership {
  std::uint64_t token;
  std::stop_source stop = {};
  std::mutex mutex = {};  // guards `failure`
  std::optional<std::string> failure = {};
};

namespace keel::c {

// The user's functions. The replica holds this object for as long as it may call one.
class TaskFunctions {
 public:
  TaskFunctions(keel_task_function function, void* user) : function_(function), user_(user) {}
  ~TaskFunctions() { notify(ended_, user_); }
  TaskFunctions(const TaskFunctions&) = delete;
  TaskFunctions& operator=(const TaskFunctions&) = delete;

  void call_at_end(void (*ended)(void*)) { ended_ = ended; }
  // Throws if the function has failed, so that the replica repeats it.
  void run(const std::stop_token& stop, std::uint64_t token) {
    keel_leadership leadership{token};
    const std::stop_callback pass_on(stop, [&] { leadership.stop.request_stop(); });
    const std::scoped_lock lock(running_);
    const Inside inside(Place::task);
    if (!is_over_) function_(user_, &leadership);
    if (leadership.failure) throw std::runtime_error(*leadership.failure);
  }
  // No run begins after this.
  void end() { is_over_ = true; }
  void wait() { const std::scoped_lock lock(running_); }

 private:
  const keel_task_function function_;
  void* const user_;
  void (*ended_)(void*) = nullptr;
  std::atomic<bool> is_over_ = false;
  std::mutex running_;
};

}  // namespace keel::c

struct keel_task {
  std::shared_ptr<keel::c::Owner> owner;
  std::weak_ptr<keel::LeaderTask> task;  // `owner` keeps the task alive
  std::weak_ptr<keel::c::TaskFunctions> functions;
};

namespace keel::c {

extern "C" keel_error* keel_replica_while_leading(keel_replica* replica, keel_task_function function,
                                                  void (*ended)(void*), void* user, keel_task** task) {
  return guarded([&] {
    keel_task*& output = cleared(task, "task");
    if (function == nullptr) refuse_null("function");
    ReplicaOwner& owner = *required(replica, "replica").owner;
    const Owner::Pass pass(owner);
    const auto functions = std::make_shared<TaskFunctions>(function, user);
    auto handle = std::make_unique<keel_task>(keel_task{replica->owner, {}, functions});
    const auto run = [functions](const std::stop_token& stop, const Leadership& leadership) {
      functions->run(stop, leadership.token);
    };
    handle->task = owner.keep(std::make_shared<LeaderTask>(owner.replica().while_leading(run)));
    functions->call_at_end(ended);
    output = handle.release();
  });
}

extern "C" uint64_t keel_leadership_token(const keel_leadership* leadership) {
  return leadership == nullptr ? 0 : leadership->token;
}

extern "C" int keel_leadership_wait(keel_leadership* leadership, int64_t timeout_ms) {
  if (leadership == nullptr) return 1;
  keel_error_free(guarded([&] {
    if (timeout_ms == 0) return;
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any stopped;
    const auto never = [] { return false; };
    if (timeout_ms == KEEL_NONE) {
      stopped.wait(lock, leadership->stop.get_token(), never);
      return;
    }
    stopped.wait_for(lock, leadership->stop.get_token(), duration_of(timeout_ms, {}, "timeout_ms"), never);
  }));
  return leadership->stop.stop_requested() ? 1 : 0;
}

extern "C" void keel_leadership_end(keel_leadership* leadership) {
  if (leadership != nullptr) leadership->stop.request_stop();
}

extern "C" void keel_leadership_fail(keel_leadership* leadership, const char* reason) {
  constexpr std::size_t longest_reason = 1000;
  keel_error_free(guarded([&] {
    const std::scoped_lock lock(required(leadership, "leadership").mutex);
    leadership->failure = text_or_empty(reason).substr(0, longest_reason);
  }));
}

extern "C" void keel_task_stop(keel_task* task) {
  if (task == nullptr) return;
  if (const auto functions = task->functions.lock()) functions->end();
  keel_error_free(guarded([&] {
    const Owner::Pass pass(*task->owner);
    if (const auto kept = task->task.lock()) kept->request_stop();
  }));
}

// A callback must not wait for the task, which may itself be waiting for the callback's thread. In that case the owner
// keeps the task, and waits for it in `close`.
extern "C" void keel_task_free(keel_task* task) {
  if (task == nullptr) return;
  keel_task_stop(task);
  if (Inside::here() == Place::outside) {
    task->owner->drop(task->task);
    if (const auto functions = task->functions.lock()) functions->wait();  // another thread is closing the replica
  }
  delete task;
}

}  // namespace keel::c
