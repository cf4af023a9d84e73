#include "runtime/machine/lane.hpp"

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "runtime/machine/catching.hpp"
#include "runtime/port/thread.hpp"

namespace keel {

void Lane::add(std::deque<Item>& queue, Item item) {
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  queue.push_back(std::move(item));
  schedule();
}

// Both executors get their tasks under the lock, because they may be destroyed as soon as `halt` has returned.
void Lane::schedule() {
  if (busy_helpers_ > 0 && !helpers_.is_worker_wanted()) return pass_to_helpers();
  if (is_scheduled_ || is_halted_ || (urgent_.empty() && (calls_.empty() || is_held_))) return;
  is_scheduled_ = true;
  worker_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->run_one();
  });
}

void Lane::run_one() {
  std::unique_lock lock(mutex_);
  if (is_halted_) return;
  const bool is_call = urgent_.empty();
  std::deque<Item>& queue = is_call ? calls_ : urgent_;
  running_on_ = std::this_thread::get_id();
  if (queue.front().is_shared) {
    pass_to_helpers();
    idle_.wait(lock, [this] { return busy_helpers_ == 0; });
  } else {
    Item item = std::move(queue.front());
    queue.pop_front();
    if (item.changes_hold) is_held_ = is_call;
    lock.unlock();
    {
      const MachineThread mark;
      std::exchange(item.task, nullptr)();
    }
    ++tasks_finished_;
    lock.lock();
  }
  running_on_ = {};
  is_scheduled_ = false;
  idle_.notify_all();
  schedule();
}

bool Lane::is_shared_next() const {
  return !is_halted_ && urgent_.empty() && !calls_.empty() && calls_.front().is_shared;
}

Task Lane::take_shared() {
  Task task = std::move(calls_.front().task);
  calls_.pop_front();
  return task;
}

void Lane::pass_to_helpers() {
  while (!helpers_.idle.empty() && is_shared_next()) {
    Executor& helper = *helpers_.idle.back();
    helpers_.idle.pop_back();
    ++busy_helpers_;
    helper.post(
        [self = shared_from_this(), &helper, task = take_shared()]() mutable { self->help(helper, std::move(task)); });
  }
}

// The machine's own tasks, such as the steps of a snapshot, must get their turn under a steady load of queries.
void Lane::help(Executor& helper, Task task) {
  const MachineThread mark;
  while (task) {
    std::exchange(task, nullptr)();
    ++tasks_finished_;
    const std::scoped_lock lock(mutex_);
    if (is_shared_next() && !helpers_.is_worker_wanted()) {
      task = take_shared();
    } else {
      helpers_.idle.push_back(&helper);
      if (--busy_helpers_ == 0) idle_.notify_all();
    }
  }
}

void Lane::answer(Task task) {
  const std::scoped_lock lock(mutex_);
  if (is_closed_) return;
  answers_.push_back(std::move(task));
  if (is_halted_) return;
  node_.post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->guard_ == nullptr ? self->answer_one() : self->guard_->guard([&self] { self->answer_one(); });
  });
}

void Lane::report_failure(Error why) {
  if (guard_ != nullptr) answer([this, why = std::move(why)] { guard_->fail_machine(why); });
}

void Lane::answer_one() {
  std::unique_lock lock(mutex_);
  if (is_halted_) return;
  Task task = std::move(answers_.front());
  answers_.pop_front();
  lock.unlock();
  task();
}

void Lane::halt() {
  std::unique_lock lock(mutex_);
  is_halted_ = true;
  idle_.wait(lock, [this] { return running_on_ == std::thread::id() || running_on_ == std::this_thread::get_id(); });
}

bool Lane::try_halt() {
  const std::scoped_lock lock(mutex_);
  is_halted_ = true;
  return running_on_ == std::thread::id();
}

void Lane::close() {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  const auto calls = std::exchange(calls_, {});
  const auto urgent = std::exchange(urgent_, {});
  const auto answers = std::exchange(answers_, {});
  lock.unlock();  // their destructors may add tasks
}

namespace {

using Piece = std::vector<std::byte>;

// Each read waits for a whole batch, so a source with small pieces is read many times in a row, for up to this long.
constexpr Duration longest_gathering = std::chrono::milliseconds(10);

// Used on the worker.
struct TakenSource {
  WorkerFailure& machine;
  Result<std::unique_ptr<SnapshotSource>> source = {};
  bool has_ended = false;
};

// Serves one read of the node by collecting pieces from the machine's source, on the worker.
class Gathering : public std::enable_shared_from_this<Gathering> {
 public:
  Gathering(std::shared_ptr<Lane> lane, const Executor& worker, std::weak_ptr<TakenSource> taken, std::size_t max_bytes,
            Completion<Piece> done)
      : lane_(std::move(lane)),
        worker_(worker),
        taken_(std::move(taken)),
        max_bytes_(max_bytes),
        done_(std::move(done)) {}

  void read() {
    const auto taken = taken_.lock();
    if (taken == nullptr) return;
    if (!taken->source) return answer(std::unexpected(taken->source.error()));
    if (taken->machine.failure) return answer(std::unexpected(*taken->machine.failure));
    const Instant now = worker_.now();
    if (!begun_) begun_ = now;
    if (taken->has_ended || bytes_.size() >= max_bytes_ || now - *begun_ >= longest_gathering)
      return answer(std::move(bytes_));
    taken->machine.abort_read = [self = shared_from_this(), number = reads_](Error why) {
      if (number == self->reads_) self->take(std::unexpected(std::move(why)));
    };
    const auto asked = catching([&] {
      (*taken->source)
          ->read(max_bytes_ - bytes_.size(), [self = shared_from_this(), number = reads_](Result<Piece> piece) {
            self->lane_->resume([self, number, piece = std::move(piece)]() mutable {
              if (number == self->reads_) self->take(std::move(piece));
            });
          });
    });
    if (!asked) take(std::unexpected(asked.error()));
  }

 private:
  void take(Result<Piece> piece) {
    ++reads_;
    const auto taken = taken_.lock();
    if (taken != nullptr) taken->machine.abort_read = nullptr;
    if (!piece) return answer(std::move(piece));
    if (taken != nullptr) taken->has_ended = piece->empty();
    if (bytes_.empty()) {
      bytes_ = std::move(*piece);
    } else {
      bytes_.insert(bytes_.end(), piece->begin(), piece->end());
    }
    read();
  }
  void answer(Result<Piece> piece) {
    lane_->answer([done = std::move(done_), piece = std::move(piece)]() mutable { done(std::move(piece)); });
  }

  const std::shared_ptr<Lane> lane_;
  const Executor& worker_;
  const std::weak_ptr<TakenSource> taken_;
  const std::size_t max_bytes_;
  Completion<Piece> done_;
  Piece bytes_;
  std::optional<Instant> begun_;
  std::uint64_t reads_ = 0;  // the number of completed reads; a second answer to a read is ignored
};

class WorkersSource final : public SnapshotSource {
 public:
  WorkersSource(std::shared_ptr<Lane> lane, const Executor& worker, std::shared_ptr<TakenSource> taken)
      : lane_(std::move(lane)), worker_(worker), taken_(std::move(taken)) {}
  ~WorkersSource() override {
    lane_->call([taken = std::move(taken_)] {});
  }
  WorkersSource(const WorkersSource&) = delete;
  WorkersSource& operator=(const WorkersSource&) = delete;

  void read(std::size_t max_bytes, Completion<Piece> done) override {
    auto if_alive = [alive = std::weak_ptr(alive_), done = std::move(done)](Result<Piece> piece) mutable {
      if (!alive.expired()) done(std::move(piece));
    };
    lane_->call([gathering = std::make_shared<Gathering>(lane_, worker_, taken_, max_bytes, std::move(if_alive))] {
      gathering->read();
    });
  }

 private:
  const std::shared_ptr<Lane> lane_;
  const Executor& worker_;
  std::shared_ptr<TakenSource> taken_;
  const std::shared_ptr<const void> alive_ = std::make_shared<char>();
};

class NodesSource final : public SnapshotSource {
 public:
  NodesSource(std::shared_ptr<Lane> lane, std::weak_ptr<SnapshotSource> source, std::function<void(Error)> failed)
      : lane_(std::move(lane)),
        source_(std::move(source)),
        failed_(std::make_shared<std::function<void(Error)>>(std::move(failed))) {}

  void read(std::size_t max_bytes, Completion<Piece> done) override {
    Completion<Piece> on_worker = [weak = std::weak_ptr(failed_), done = std::move(done)](Result<Piece> piece) mutable {
      const auto failed = weak.lock();
      if (failed == nullptr) return;
      if (auto taken = catching([&] { done(std::move(piece)); }); !taken) (*failed)(std::move(taken).error());
    };
    lane_->answer([lane = lane_, weak = source_, max_bytes, on_worker = std::move(on_worker)]() mutable {
      const auto source = weak.lock();
      if (source == nullptr) return;
      source->read(max_bytes, [lane, on_worker = std::move(on_worker)](Result<Piece> piece) mutable {
        if (!on_worker) return;
        lane->resume(
            [done = std::exchange(on_worker, nullptr), piece = std::move(piece)]() mutable { done(std::move(piece)); });
      });
    });
  }

 private:
  const std::shared_ptr<Lane> lane_;
  const std::weak_ptr<SnapshotSource> source_;
  const std::shared_ptr<std::function<void(Error)>> failed_;  // also tells completions that this source exists
};

}  // namespace

std::unique_ptr<SnapshotSource> source_on_worker(
    std::shared_ptr<Lane> lane, const Executor& worker,
    std::move_only_function<Result<std::unique_ptr<SnapshotSource>>()> take, WorkerFailure& machine) {
  auto taken = std::make_shared<TakenSource>(TakenSource{machine});
  lane->call([taken, take = std::move(take)]() mutable {
    const auto asked = catching([&] { taken->source = take(); });
    if (!asked) taken->source = std::unexpected(asked.error());
    if (taken->source && *taken->source == nullptr)
      taken->source = fail(ErrorCode::failed, "the state machine returned a null snapshot source");
  });
  return std::make_unique<WorkersSource>(std::move(lane), worker, std::move(taken));
}

std::unique_ptr<SnapshotSource> source_on_node(std::shared_ptr<Lane> lane, std::weak_ptr<SnapshotSource> source,
                                               std::function<void(Error)> failed) {
  return std::make_unique<NodesSource>(std::move(lane), std::move(source), std::move(failed));
}

}  // namespace keel
