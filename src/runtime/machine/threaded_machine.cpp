// Passes each call through a Lane to the inner machine, and remembers what the node must be told without waiting.
#include "keel/port/threaded_machine.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "runtime/machine/catching.hpp"
#include "runtime/machine/frees_space_cache.hpp"
#include "runtime/machine/lane.hpp"
#include "runtime/machine/machine_executor.hpp"
#include "runtime/machine/machine_workers.hpp"
#include "runtime/machine/stack.hpp"
#include "runtime/machine/stack_survey.hpp"
#include "runtime/machine/timer_parts.hpp"
#include "runtime/port/thread.hpp"
#include "runtime/port/thread_executor.hpp"

namespace keel {
namespace {

// `appended` skips entries while this much waits for the thread. The machine gets them when they are committed.
constexpr std::size_t max_announced_bytes = 64u << 20;

// The node asks for the quick digest when it takes a snapshot, and cannot wait. So it is computed ahead, after each
// batch, as long as that takes no more than a fiftieth of the time. Otherwise a snapshot is stored without one.
constexpr int time_per_digest_time = 50;
constexpr Duration digest_credit = std::chrono::milliseconds(500);

// Commands with bytes of their own, which outlive the node's.
class CopiedCommands {
 public:
  explicit CopiedCommands(std::span<const Command> from) : commands_(from.begin(), from.end()) {
    std::size_t size = 0;
    for (const Command& command : commands_)
      size += command.bytes.size() + command.timer_id.size();
    text_.reserve(size);
    for (Command& command : commands_) {
      command.bytes = std::as_bytes(std::span(keep(command.text())));
      if (!command.is_timer() && command.timer_id.empty()) continue;
      command.timer_id = keep(command.timer_id);
      has_timers_ = true;
    }
  }
  CopiedCommands(const CopiedCommands&) = delete;
  CopiedCommands& operator=(const CopiedCommands&) = delete;

  [[nodiscard]] std::span<Command> commands() { return commands_; }
  [[nodiscard]] bool has_timers() const { return has_timers_; }
  [[nodiscard]] std::size_t bytes() const { return sizeof(*this) + commands_.size() * sizeof(Command) + text_.size(); }

 private:
  std::string_view keep(std::string_view part) {
    text_.append(part);
    return std::string_view(text_).substr(text_.size() - part.size());
  }

  std::vector<Command> commands_;
  std::string text_;
  bool has_timers_ = false;
};

std::unexpected<Error> without_node() {
  return fail(ErrorCode::invalid,
              "this ThreadedMachine has no node's executor: derive the wrapper around it from ForwardingMachine, which "
              "passes on `use_node_executor` and `run_read_query`");
}

}  // namespace

class ThreadedMachine::Impl {
 public:
  Impl(const ThreadedMachine& owner, StateMachine& inner, Executor* given)
      : inner_(inner),
        durable_(as_durable(inner, inner.machine_traits())),
        stays_(inner.durable_part() != nullptr && inner.durable_part()->machine_traits().parts.database != nullptr),
        may_divide_(durable_ == nullptr && inner.durable_part() == nullptr),
        thread_(given != nullptr ? nullptr : std::make_unique<ThreadExecutor>([this](Task& task) {
          const MachineThread mark;
          if (auto ran = catching(task); !ran) own_tasks_->fail_machine(ran.error());
        })),
        worker_(given != nullptr ? *given : *thread_),
        declared_(std::make_shared<detail::MachineWorker>([this] { return try_halt(); }, &owner)) {}
  ~Impl() {
    use_node_executor(nullptr);
    own_tasks_->close();
    own_tasks_->hold().unlock();  // a task on a given executor may still report its failure
    thread_.reset();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Before the first node.
  void start_helpers(std::size_t count, std::function<bool()> has_due_task = {}) {
    has_due_task_ = std::move(has_due_task);
    while (helpers_.size() < count)
      helpers_.emplace_back([](Task& task) { (void)catching(task); });
  }
  // For the inner machine.
  [[nodiscard]] Executor& worker() { return *own_tasks_; }
  [[nodiscard]] const std::shared_ptr<detail::MachineWorker>& declared() const { return declared_; }
  [[nodiscard]] bool divides_at_timers() const {
    return may_divide_ && inner_.state_is_in_memory() && !inner_.takes_timer_batches();
  }

  void use_node_executor(Executor* executor) {
    if (const auto old = lane_) {
      old->halt();
      set_lane(nullptr);
      work_.end_digest = nullptr;
      work_.abort_read = nullptr;
      known_.quick_digest.reset();
      known_.has_snapshots = true;
      restoring_.reset();
      const std::vector<Task> unanswered = take_queries(own_tasks_->is_closed());
      queries_.clear();
      own_tasks_->reopen();
      (void)catching([&] { inner_.use_node_executor(nullptr); });
      old->close();
    }  // The callers of the unanswered queries may have destroyed this object.
    if (executor == nullptr) return;
    StackSurvey::report({.workers = {declared_}});
    own_tasks_->resume();
    work_ = {};
    announced_bytes_ = 0;
    late_answers_.clear();
    Lane::Helpers helpers{{}, [this] { return thread_ != nullptr ? thread_->has_due_task() : has_due_task_(); }};
    for (ThreadExecutor& each : helpers_)
      helpers.idle.push_back(&each);
    set_lane(std::make_shared<Lane>(*executor, worker_, std::move(helpers)));
    inner_.use_node_executor(stays_ ? executor : &worker());
  }

  Index applied() {
    if (lane_ == nullptr) throw std::logic_error(without_node().error().message);
    if (!helpers_.empty()) {
      const auto fits = check_use(describe_machine(inner_, inner_.machine_traits()), MachineUse::query_threads);
      if (!fits) throw std::logic_error(fits.error().message);
    }
    const Index index = inner_.applied();
    // The probe is deferred, because `values` may still be called on this thread.
    known_.must_probe = !stays_;
    if (known_.must_probe) lane_->answer([this] { probe(); });
    return index;
  }

  Result<Values> values() {
    if (durable_ != nullptr) return durable_->stored_values();
    return fail(ErrorCode::unsupported, lost_sessions_error().message);
  }

  void apply(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) {
    if (lane_ == nullptr) return done(without_node());
    auto batch = std::make_shared<CopiedCommands>(commands);
    if (finish && durable_ == nullptr) {
      done = [finish = std::exchange(finish, nullptr), done = std::move(done)](Result<Replies> replies) mutable {
        if (replies) (void)finish(*replies);
        done(std::move(replies));
      };
    }
    auto start = [this, batch, up_to, finish = std::move(finish)](Completion<Replies> ended) mutable {
      // The tasks that the machine has posted for a failed batch must not store it.
      auto keeping = [batch, tasks = own_tasks_, ended = std::move(ended)](Result<Replies> replies) mutable {
        if (!replies) tasks->drop_pending();
        ended(std::move(replies));
      };
      if (finish) return durable_->apply_and_store(batch->commands(), up_to, std::move(finish), std::move(keeping));
      if (batch->has_timers() && divides_at_timers())
        return apply_in_parts(batch->commands(), up_to, std::move(keeping));
      inner_.apply(batch->commands(), up_to, std::move(keeping));
    };
    std::optional<ReadPoint> last;
    if (!commands.empty()) last = ReadPoint{commands.back().index, commands.back().time()};
    const auto note = [this, up_to, last](const Result<Replies>& replies) {
      if (!replies) work_.failure = replies.error();
      if (!replies) abort_readers(replies.error());
      work_.reached = up_to;
      work_.last_command = last.value_or(work_.last_command);
      return digest_if_cheap();
    };
    change<Replies>(std::move(start), note, std::move(done));
  }

  void restore(std::unique_ptr<SnapshotSource> source, Index index, Values values, Completion<void> done) {
    if (lane_ == nullptr) return done(without_node());
    if (!stays_) {
      restoring_ = std::move(source);
      source = source_on_node(lane_, restoring_, [this](Error why) { abort(std::move(why)); });
    }
    auto start = [this, source = std::move(source), index, values = std::move(values)](Completion<void> ended) mutable {
      if (durable_ == nullptr || values.empty()) return inner_.restore(std::move(source), index, std::move(ended));
      durable_->restore_and_store(std::move(source), index, std::move(values), std::move(ended));
    };
    const auto note = [this, index](const Result<void>& restored) {
      work_.reached = index;
      work_.last_command = {};
      return restored ? digest_now() : std::nullopt;
    };
    change<void>(std::move(start), note, [this, done = std::move(done)](Result<void> restored) mutable {
      restoring_.reset();
      done(std::move(restored));
    });
  }

  // If the machine does not support snapshots, the first snapshot fails at its first read. Later calls fail at once.
  Result<std::unique_ptr<SnapshotSource>> snapshot() {
    if (stays_) return inner_.snapshot();
    if (lane_ == nullptr) return without_node();
    if (!known_.has_snapshots) return fail(ErrorCode::unsupported, "this state machine has no snapshots");
    auto take = [this, lane = lane_]() -> Result<std::unique_ptr<SnapshotSource>> {
      if (work_.failure) return std::unexpected(*work_.failure);
      auto source = inner_.snapshot();
      if (!source && source.error().code == ErrorCode::unsupported)
        lane->answer([this] { known_.has_snapshots = false; });
      return source;
    };
    return source_on_worker(lane_, worker_, std::move(take), work_);
  }

  void appended(std::span<Command> commands, IndexRange range) {
    if (stays_) return inner_.appended(commands, range);
    if (lane_ == nullptr || announced_bytes_ > max_announced_bytes) return;
    auto copy = std::make_unique<CopiedCommands>(commands);
    announced_bytes_ += copy->bytes();
    lane_->call([this, copy = std::move(copy), range] {
      announced_bytes_ -= copy->bytes();
      tell_now([&] { inner_.appended(copy->commands(), range); });
    });
  }

  // Forwards a call that returns nothing to the inner machine.
  template <class Call>
  void tell(Call call) {
    if (stays_) return call();
    if (lane_ != nullptr) lane_->call([this, call] { tell_now(call); });
  }

  // Under load the worker is never idle. The answer is then computed later, and kept for a retry of the command.
  [[nodiscard]] bool frees_space(ByteView command) {
    const auto ask = [&] { return inner_.frees_space(command); };
    if (stays_ || lane_ == nullptr) return ask();
    if (const auto idle = own_tasks_->try_hold()) {
      if (const std::optional<bool> answer = lane_->if_idle(ask)) return *answer;
    }
    if (late_answers_.take(command)) return true;
    if (!late_answers_.begin_question(command)) return false;
    lane_->call([this, copy = std::vector(command.begin(), command.end())] {
      bool frees = false;
      if (!work_.failure) (void)catching([&] { frees = inner_.frees_space(copy); });
      late_answers_.answered(copy, frees);
    });
    return false;
  }

  [[nodiscard]] std::uint64_t steps_finished() const {
    const std::scoped_lock lock(lane_mutex_);  // another ThreadedMachine may be around this one
    return inner_.steps_finished() + parts_finished_ + (lane_ == nullptr ? 0 : lane_->tasks_finished());
  }

  [[nodiscard]] std::optional<StateDigest> quick_digest() const {
    if (stays_ || lane_ == nullptr) return inner_.quick_digest();
    return declared_->is_digest_outdated ? std::nullopt : known_.quick_digest;
  }

  void compute_digest(Completion<StateDigest> done) {
    if (stays_) return inner_.compute_digest(std::move(done));
    if (lane_ == nullptr) return done(without_node());
    if (!known_.has_digest && !known_.quick_digest)
      return done(fail(ErrorCode::unsupported, "this state machine has no digest"));
    lane_->call([this, lane = lane_, done = std::move(done)]() mutable { ask_for_digest(lane, std::move(done)); });
  }

  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
    if (lane_ == nullptr) return inner_.run_read_query(point, std::move(query), std::move(then));
    probe();
    const auto caller = queries_.emplace_back(std::make_shared<QueryCaller>(std::move(then)));
    // A query without a point is Keel's own, which may serve as a barrier, and runs alone.
    const bool is_shared = !helpers_.empty() && point.applied != Index();
    Task run = [this, lane = lane_, point, query = std::move(query), caller, is_shared]() mutable {
      if (caller->is_claimed.exchange(true)) return;
      Task ended = [this, lane, caller, is_shared] {
        caller->is_claimed = false;
        lane->answer([this, caller] {
          queries_.front() == caller ? queries_.pop_front() : (void)std::erase(queries_, caller);
          std::exchange(caller->then, nullptr)();
        });
        if (!is_shared) lane->end([] {});
      };
      if (work_.failure) return ended();
      if (work_.last_command.applied > point.applied) point.time = work_.last_command.time;
      point.applied = std::max(point.applied, work_.reached);
      inner_.run_read_query(point, std::move(query), std::move(ended));
    };
    is_shared ? lane_->share(std::move(run)) : lane_->begin(std::move(run));
  }

 private:
  // What the node can be told at once. Used on its executor.
  struct Known {
    std::optional<StateDigest> quick_digest;  // of the current state
    std::uint64_t changes = 0;                // batches and restores that were begun
    bool has_snapshots = true;
    bool has_digest = true;
    bool must_probe = false;
  };
  // Used on the worker.
  struct Work : WorkerFailure {
    Index reached;
    ReadPoint last_command{};
    std::function<void(Error)> abort;                     // ends the batch or restore that is outstanding
    std::optional<Error> thrown;                          // by a task, while that batch or restore was outstanding
    std::function<void(Result<StateDigest>)> end_digest;  // set while a digest is being computed
    Instant next_digest = Instant::min();
  };

  // Destroying `then` answers the caller, whose variables the query may use. So the query claims it while it runs.
  struct QueryCaller {
    explicit QueryCaller(Task task) : then(std::move(task)) {}
    Task then;
    std::atomic<bool> is_claimed = false;
  };

  // The lane changes only after it has halted, so a call on it may read `lane_`.
  void apply_in_parts(std::span<Command> commands, Index up_to, Completion<Replies> done) {
    const auto resume = [lane = lane_, tasks = own_tasks_](Task next) {
      lane->resume([tasks, next = std::move(next)]() mutable {
        if (!tasks->has_failed()) next();
      });
    };
    std::make_shared<TimerParts>(TimerParts::Needs{inner_, parts_finished_, resume}, commands, up_to, std::move(done))
        ->run();
  }

  // As MachineWorker::try_halt. The queries that wait for a hung call end at once.
  bool try_halt() {
    if (lane_ == nullptr) return true;
    own_tasks_->close();
    const bool is_idle = lane_->try_halt() && own_tasks_->try_hold();
    if (!is_idle) (void)take_queries(false);
    return is_idle;
  }

  [[nodiscard]] std::vector<Task> take_queries(bool also_claimed) {
    std::vector<Task> taken;
    std::erase_if(queries_, [&](const std::shared_ptr<QueryCaller>& caller) {
      if (caller->is_claimed.exchange(true) && !also_claimed) return false;
      taken.push_back(std::exchange(caller->then, nullptr));
      return true;
    });
    return taken;
  }

  // Runs a batch or a restore, during which all other calls wait. `start` may complete on any thread. Then `note` gets
  // the result on the worker, and returns the new quick digest.
  template <class T, class Start, class Note>
  void change(Start start, Note note, Completion<T> done) {
    probe();
    ++known_.changes;
    known_.quick_digest.reset();
    declared_->is_digest_outdated = false;
    auto ending = [this, lane = lane_, note, done = std::move(done)](Result<T> result) mutable {
      work_.abort = nullptr;
      if (auto thrown = std::exchange(work_.thrown, std::nullopt); thrown && result) result = std::unexpected(*thrown);
      const std::optional<StateDigest> digest = note(result);
      lane->answer([this, digest, result = std::move(result), done = std::move(done)]() mutable {
        known_.quick_digest = digest;
        done(std::move(result));
      });
    };
    lane_->begin([this, lane = lane_, start = std::move(start), ending = std::move(ending)]() mutable {
      const auto end = first_result<T>(lane, &Lane::end, std::move(ending));
      if (work_.failure) return end(std::unexpected(*work_.failure));
      own_tasks_->resume();  // after a restore that has thrown
      work_.abort = [end](Error why) { end(std::unexpected(std::move(why))); };
      Task call = [tasks = own_tasks_, start = std::move(start), end]() mutable {
        const auto called = catching([&] { start(end); });
        if (called) return;
        if constexpr (std::is_same_v<T, Replies>) tasks->drop_pending();
        end(std::unexpected(called.error()));
      };
      stays_ ? lane->answer(std::move(call)) : call();
    });
  }

  // A completion for any thread, which passes its first result to `then` on the worker.
  template <class T>
  static std::function<void(Result<T>)> first_result(const std::shared_ptr<Lane>& lane, void (Lane::*add)(Task),
                                                     Completion<T> then) {
    struct Shared {
      Completion<T> then;
      std::atomic<bool> is_taken = false;
    };
    return [lane, add, shared = std::make_shared<Shared>(std::move(then))](Result<T> result) {
      if (shared->is_taken.exchange(true)) return;
      ((*lane).*
       add)([then = std::move(shared->then), result = std::move(result)]() mutable { then(std::move(result)); });
    };
  }

  void abort(Error why) const {
    if (work_.abort) work_.abort(std::move(why));
  }

  // A task that the machine has posted itself has thrown, so what it was doing never ends. The failure is recorded at
  // once, because the batch may already have been completed as if nothing had happened.
  void abort_from_task(const Error& why) {
    const std::scoped_lock lock(lane_mutex_);
    if (lane_ == nullptr) return;
    (work_.abort ? work_.thrown : work_.failure) = why;
    work_.abort ? abort(why) : lane_->report_failure(why);
    abort_readers(why);
  }

  void abort_readers(const Error& why) {
    if (work_.end_digest) work_.end_digest(std::unexpected(why));
    if (work_.abort_read) std::exchange(work_.abort_read, nullptr)(why);
  }

  void set_lane(std::shared_ptr<Lane> lane) {
    const std::scoped_lock lock(lane_mutex_);
    lane_ = std::move(lane);
  }

  // If `call` throws, the next batch reports the failure.
  template <class Call>
  void tell_now(Call call) {
    if (work_.failure) return;
    if (auto told = catching(call); !told) work_.failure = std::move(told).error();
  }

  // Finds out ahead of the first state check whether the machine has a digest. If it has none, a check must learn so at
  // once, to use a snapshot of the same state instead.
  void probe() {
    if (!std::exchange(known_.must_probe, false)) return;
    lane_->call([this, lane = lane_, changes = known_.changes] {
      const std::optional<StateDigest> digest = digest_now();
      if (!digest) return ask_for_digest(lane, [](const Result<StateDigest>&) {});
      lane->answer([this, changes, digest] {
        if (changes == known_.changes) known_.quick_digest = digest;
      });
    });
  }

  void ask_for_digest(const std::shared_ptr<Lane>& lane, Completion<StateDigest> done) {
    const bool was_digesting = work_.end_digest != nullptr;
    const auto end = first_result<StateDigest>(
        lane, &Lane::resume, [this, lane, was_digesting, done = std::move(done)](Result<StateDigest> digest) mutable {
          if (!was_digesting) work_.end_digest = nullptr;
          lane->answer([this, digest = std::move(digest), done = std::move(done)]() mutable {
            known_.has_digest = digest || digest.error().code != ErrorCode::unsupported;
            done(std::move(digest));
          });
        });
    if (was_digesting) return end(fail(ErrorCode::overloaded, "the state machine still computes an earlier digest"));
    work_.end_digest = end;
    if (work_.failure) return end(std::unexpected(*work_.failure));
    if (const auto asked = catching([&] { inner_.compute_digest(end); }); !asked) end(std::unexpected(asked.error()));
  }

  // Skips a speculative machine, which would undo its early commands for the digest and execute them again.
  std::optional<StateDigest> digest_if_cheap() {
    bool speculates = true;
    (void)catching([&] { speculates = inner_.wants_appended(); });
    return speculates || worker_.now() < work_.next_digest ? std::nullopt : digest_now();
  }

  std::optional<StateDigest> digest_now() {
    std::optional<StateDigest> digest;
    if (stays_ || work_.failure) return digest;
    const Instant begun = worker_.now();
    (void)catching([&] { digest = inner_.quick_digest(); });
    work_.next_digest =
        std::max(work_.next_digest, begun - digest_credit) + time_per_digest_time * (worker_.now() - begun);
    return digest;
  }

  StateMachine& inner_;
  DurableMachine* const durable_;  // the inner machine if it is a DurableMachine, else null
  // The inner machine has its own thread already, so it is called on the node's executor. Only queries move to the
  // worker.
  const bool stays_;
  const bool may_divide_;          // a DurableMachine stores a batch as a whole
  mutable std::mutex lane_mutex_;  // for changing `lane_`, and for reading it elsewhere than on the node's executor
  std::shared_ptr<Lane> lane_;     // null without a node
  Known known_;
  std::atomic<std::uint64_t> parts_finished_ = 0;
  std::shared_ptr<SnapshotSource> restoring_;
  std::atomic<std::size_t> announced_bytes_ = 0;
  FreesSpaceCache late_answers_;
  Work work_;
  std::deque<std::shared_ptr<QueryCaller>> queries_;  // unanswered, in order; used on the node's executor
  std::unique_ptr<ThreadExecutor> thread_;            // null with a given executor
  std::deque<ThreadExecutor> helpers_;                // for queries
  std::function<bool()> has_due_task_;                // of a given executor
  Executor& worker_;
  const std::shared_ptr<MachineExecutor> own_tasks_ =
      std::make_shared<MachineExecutor>(worker_, [this](const Error& why) { abort_from_task(why); });
  const std::shared_ptr<detail::MachineWorker> declared_;
};

ThreadedMachine::ThreadedMachine(StateMachine& inner, Executor* executor)
    : ForwardedHooks(inner), impl_(std::make_unique<Impl>(*this, inner, executor)) {}

ThreadedMachine::ThreadedMachine(StateMachine& inner, std::size_t query_threads) : ThreadedMachine(inner, nullptr) {
  impl_->start_helpers(query_threads);
}

ThreadedMachine::ThreadedMachine(StateMachine& inner, Executor& executor, std::size_t query_threads,
                                 std::function<bool()> has_due_task)
    : ThreadedMachine(inner, &executor) {
  impl_->start_helpers(query_threads, std::move(has_due_task));
}

ThreadedMachine::~ThreadedMachine() = default;

Executor& ThreadedMachine::executor() const { return impl_->worker(); }

MachineTraits ThreadedMachine::machine_traits() {
  MachineTraits traits = ForwardedHooks::machine_traits();
  traits.flushable = nullptr;
  traits.parts.drops_values = traits.parts.drops_values || as_durable(inner(), traits) == nullptr;
  traits.parts.durable = this;
  traits.parts.workers.insert(traits.parts.workers.begin(), impl_->declared());
  return traits;
}

bool ThreadedMachine::takes_timer_batches() const {
  return inner().takes_timer_batches() || impl_->divides_at_timers();
}

Index ThreadedMachine::applied() { return impl_->applied(); }

void ThreadedMachine::apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) {
  impl_->apply(commands, up_to, std::move(finish), std::move(done));
}

Result<std::unique_ptr<SnapshotSource>> ThreadedMachine::snapshot() { return impl_->snapshot(); }

void ThreadedMachine::restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                                   Completion<void> done) {
  impl_->restore(std::move(source), index, std::move(values), std::move(done));
}

Result<DurableMachine::Values> ThreadedMachine::values() { return impl_->values(); }

void ThreadedMachine::appended(std::span<Command> commands, IndexRange range) { impl_->appended(commands, range); }

void ThreadedMachine::truncated(IndexRange range) {
  impl_->tell([&machine = inner(), range] { machine.truncated(range); });
}

bool ThreadedMachine::frees_space(ByteView command) const { return impl_->frees_space(command); }

std::optional<StateDigest> ThreadedMachine::quick_digest() const { return impl_->quick_digest(); }

void ThreadedMachine::compute_digest(Completion<StateDigest> done) { impl_->compute_digest(std::move(done)); }

void ThreadedMachine::use_format_level(std::uint32_t level) {
  impl_->tell([&machine = inner(), level] { machine.use_format_level(level); });
}

void ThreadedMachine::use_history(std::uint64_t number) {
  impl_->tell([&machine = inner(), number] { machine.use_history(number); });
}

std::uint64_t ThreadedMachine::steps_finished() const { return impl_->steps_finished(); }

void ThreadedMachine::use_node_executor(Executor* executor) { impl_->use_node_executor(executor); }

void ThreadedMachine::run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) {
  impl_->run_read_query(point, std::move(query), std::move(then));
}

}  // namespace keel
