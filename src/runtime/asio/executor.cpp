#include "keel/asio/executor.hpp"

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "core/base/assert.hpp"
#include "runtime/asio/timer_heap.hpp"

namespace keel {

namespace {

// Asio's timers and this executor read the same clock.
std::chrono::steady_clock::time_point to_steady(Instant when) {
  return std::chrono::steady_clock::time_point(
      std::chrono::duration_cast<std::chrono::steady_clock::duration>(when.time_since_epoch()));
}

Instant read_clock() { return Instant(std::chrono::steady_clock::now().time_since_epoch()); }

// Expires when the calling thread ends.
std::weak_ptr<const void> thread_lifetime_token() {
  thread_local const std::shared_ptr<const void> life = std::make_shared<char>();
  return life;
}

}  // namespace

// Posted tasks. One handler in the loop serves all queued tasks, so a post costs only a lock and a push. A round runs
// the tasks that were queued when it began; tasks that they post wait until sockets have had their turn.
class AsioExecutor::Tasks : public std::enable_shared_from_this<Tasks> {
 public:
  explicit Tasks(boost::asio::io_context& context) : context_(context) {}

  void post(Task task) {
    {
      const std::lock_guard lock(mutex_);
      if (closed_) return;
      queued_.push_back(std::move(task));
      if (std::exchange(scheduled_, true)) return;
    }
    schedule();
  }

  // Whether a thread other than the caller's has run tasks and has not ended yet.
  [[nodiscard]] bool another_thread_runs() const {
    const std::lock_guard lock(mutex_);
    return runner_ != std::thread::id() && runner_ != std::this_thread::get_id() && !runner_life_.expired();
  }

  [[nodiscard]] bool is_closed() const { return closed_; }  // on the loop's thread, which alone changes it

  void close() {
    const std::vector<Task> unrun = std::exchange(round_, {});  // destroyed unlocked: destructors may call post
    std::vector<Task> unseen;
    const std::lock_guard lock(mutex_);
    closed_ = true;
    unseen.swap(queued_);
  }

 private:
  void schedule() {
    boost::asio::post(context_, [self = shared_from_this()] { self->run_round(); });
  }

  void run_round() {
    {
      const std::lock_guard lock(mutex_);
      if (closed_) return;
      if (runner_ != std::this_thread::get_id()) {
        runner_ = std::this_thread::get_id();
        runner_life_ = thread_lifetime_token();
      }
      if (done_ == round_.size()) {  // otherwise a task threw, and the rest of its round runs first
        round_.clear();
        done_ = 0;
        round_.swap(queued_);
      }
    }
    const EndOfRound end{*this};
    while (done_ < round_.size()) {
      Task task = std::move(round_[done_++]);
      task();
    }
  }

  struct EndOfRound {
    Tasks& tasks;
    ~EndOfRound() {
      {
        const std::lock_guard lock(tasks.mutex_);
        tasks.scheduled_ = tasks.done_ < tasks.round_.size() || !tasks.queued_.empty();
        if (!tasks.scheduled_) return;
      }
      tasks.schedule();
    }
  };

  boost::asio::io_context& context_;
  std::vector<Task> round_;  // used only on the loop's thread
  std::size_t done_ = 0;
  mutable std::mutex mutex_;
  std::thread::id runner_;  // the thread that ran the last round
  std::weak_ptr<const void> runner_life_;
  std::vector<Task> queued_;
  bool scheduled_ = false;
  bool closed_ = false;
};

// All timers, with one Asio timer set for the earliest. It is only moved to an earlier time; if it fires for a timer
// that was cancelled or postponed, it is set again. So postponing a deadline every turn costs no system call.
class AsioExecutor::Timers : public std::enable_shared_from_this<Timers> {
 public:
  explicit Timers(boost::asio::io_context& context) : timer_(std::in_place, context) {}

  TimerId add(Instant when, Task task) {
    const TimerId timer = heap_.add(when, std::move(task));
    arm();
    return timer;
  }

  void cancel(TimerId timer) { heap_.cancel(timer); }

  void close() {
    timer_.reset();
    const TimerHeap unrun = std::exchange(heap_, {});  // destroyed last: destructors may call this object
  }

 private:
  void arm() {
    const auto next = heap_.next();
    if (!timer_ || running_ || !next || (armed_ && *armed_ <= *next)) return;
    armed_ = next;
    timer_->expires_at(to_steady(*next));
    timer_->async_wait([self = shared_from_this()](const boost::system::error_code& error) {
      if (!error) self->ring();
    });
  }

  void ring() {
    if (!timer_) return;
    armed_.reset();
    running_ = true;
    const RearmGuard end{*this};
    const Instant now = read_clock();
    const std::uint64_t limit = heap_.added();  // timers that these tasks add must wait, so that sockets get their turn
    while (auto task = heap_.take_due(now, limit)) {
      (*task)();
    }
  }

  struct RearmGuard {
    Timers& timers;
    ~RearmGuard() {
      timers.running_ = false;
      timers.arm();
    }
  };

  TimerHeap heap_;
  std::optional<boost::asio::steady_timer> timer_;
  std::optional<Instant> armed_;
  bool running_ = false;
};

class AsioExecutor::Watch final : public DescriptorWatch {
 public:
  Watch(boost::asio::posix::stream_descriptor descriptor, std::shared_ptr<Tasks> tasks)
      : descriptor_(std::move(descriptor)), waiting_(std::make_shared<Waiting>(Waiting{std::move(tasks), nullptr})) {}
  ~Watch() override { descriptor_.release(); }  // the descriptor's owner closes it

  void when_readable(Task task) override {
    waiting_->task = std::move(task);
    descriptor_.async_wait(boost::asio::posix::descriptor_base::wait_read,
                           [weak = std::weak_ptr(waiting_)](const boost::system::error_code&) {
                             const auto waiting = weak.lock();
                             if (waiting && !waiting->tasks->is_closed()) std::exchange(waiting->task, nullptr)();
                           });
  }

 private:
  struct Waiting {
    std::shared_ptr<Tasks> tasks;
    Task task;
  };
  boost::asio::posix::stream_descriptor descriptor_;
  std::shared_ptr<Waiting> waiting_;
};

AsioExecutor::AsioExecutor(boost::asio::io_context& context)
    : context_(context), tasks_(std::make_shared<Tasks>(context)), timers_(std::make_shared<Timers>(context)) {}

AsioExecutor::~AsioExecutor() { close(); }

void AsioExecutor::close() {
  tasks_->close();
  timers_->close();
}

void AsioExecutor::post(Task task) {
  KEEL_ASSERT(task, "a task must not be empty");
  tasks_->post(std::move(task));
}

TimerId AsioExecutor::at(Instant when, Task task) {
  KEEL_ASSERT(task, "a task must not be empty");
  return timers_->add(when, std::move(task));
}

void AsioExecutor::cancel(TimerId timer) { timers_->cancel(timer); }

Instant AsioExecutor::now() const { return read_clock(); }

bool AsioExecutor::is_here() const {
  return context_.get_executor().running_in_this_thread() || context_.stopped() || !tasks_->another_thread_runs();
}

std::unique_ptr<DescriptorWatch> AsioExecutor::watch(int descriptor) {
  boost::asio::posix::stream_descriptor watched(context_);
  boost::system::error_code error;
  if (watched.assign(descriptor, error)) return nullptr;
  return std::make_unique<Watch>(std::move(watched), tasks_);
}

WallTime AsioExecutor::wall_now() const {
  return WallTime(std::chrono::duration_cast<WallTime::duration>(std::chrono::system_clock::now().time_since_epoch()));
}

}  // namespace keel
