#include "server/group/call_queue.hpp"

#include <algorithm>
#include <exception>

#include "core/base/byte_text.hpp"
#include "core/base/timeout.hpp"
#include "keel/port/call_options.hpp"
#include "node/node_internals.hpp"
#include "runtime/machine/stack.hpp"
#include "server/group/command_batch.hpp"
#include "server/group/queued_call.hpp"
#include "server/group/session_line.hpp"

namespace keel {
namespace {

// So many commands in a row get a record each, because a shared one may stay nearly empty. Each batch then has room for
// `batch_growth` times the commands before it, which bounds the room that is never used.
constexpr std::size_t lone_commands = 2;
constexpr std::size_t batch_growth = 5;

}  // namespace

// The command's bytes follow the object in the same allocation, because memory that one thread allocates and another frees
// is the most expensive part of a call.
class CallQueue::CommandCall final : public Call {
 public:
  static std::unique_ptr<CommandCall> make(CallQueue& queue, std::string_view command, Instant deadline,
                                           Completion<Applied>&& done, Answers* answers, Context&& context) {
    return std::unique_ptr<CommandCall>(
        new (command) CommandCall(queue, command, deadline, std::move(done), answers, std::move(context)));
  }
  ~CommandCall() override {
    if (done_) finish(fail(ErrorCode::stopping, "this replica is closed"));  // the call never reached the node
  }
  static void operator delete(void* memory) { ::operator delete(memory); }

  void expect(std::optional<Term> term) { expected_term_ = term; }

  void again(std::unique_ptr<Retry> self) override {
    node().submit(command_, {.context = context_, .expected_term = expected_term_, .deadline = deadline()},
                  [this, self = std::move(self)](Result<Applied>&& result) mutable {
                    end_attempt(std::move(self), std::move(result));
                  });
  }
  void end_attempt(std::unique_ptr<Retry>&& self, Result<Applied>&& result) {
    if (!result && has_expired(result.error().code)) return give_up(std::move(self));
    if (!result && is_retryable(result.error().code, expected_term_)) return refused(std::move(self), result.error());
    count_answer();
    finish(std::move(result));
  }
  void give_up(std::unique_ptr<Retry>) override {
    count_answer();
    finish(std::unexpected(last_refusal()));
  }

 private:
  static void* operator new(std::size_t size, std::string_view command) {
    return ::operator new(size + command.size());
  }

  CommandCall(CallQueue& queue, std::string_view command, Instant deadline, Completion<Applied>&& done,
              Answers* answers, Context&& context) noexcept
      : Call(queue, command.size(), deadline),
        command_(reinterpret_cast<std::byte*>(this) + sizeof(CommandCall), command.size()),
        done_(std::move(done)),
        answers_(answers),
        context_(std::move(context)) {
    std::copy_n(as_bytes(command).data(), command.size(), command_.data());
  }

  void finish(Result<Applied>&& result) { deliver(done_, answers_, std::move(result)); }

  const std::span<std::byte> command_;
  Completion<Applied> done_;
  Answers* const answers_;
  const Context context_;
  std::optional<Term> expected_term_;
};

class CallQueue::ReadCall final : public Call {
 public:
  ReadCall(CallQueue& queue, const ReadOptions& options, Completion<ReadPoint> done)
      : Call(queue, 0, *options.deadline), options_(options), done_(std::move(done)) {}
  ~ReadCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    node().read(options_, [this, self = std::move(self)](Result<Index> ready) mutable {
      if (ready) return answer<ReadPoint>(done_, ReadPoint{*ready, node().log_time()});
      if (may_read_again(ready.error().code)) return refused(std::move(self), ready.error());
      answer<ReadPoint>(done_, std::unexpected(std::move(ready).error()));
    });
  }
  void give_up(std::unique_ptr<Retry>) override { answer<ReadPoint>(done_, std::unexpected(last_refusal())); }

 private:
  const ReadOptions options_;
  Completion<ReadPoint> done_;
};

// A read whose query may have to wait for the machine's thread. It counts as pending until the machine lets go of it,
// also after its timeout, so the machine's queue is bounded too.
class CallQueue::QueryCall final : public Call {
 public:
  QueryCall(CallQueue& queue, const ReadOptions& options, std::move_only_function<void(ReadPoint)> query,
            Completion<void> done)
      : Call(queue, 0, *options.deadline), options_(options), query_(std::move(query)), done_(std::move(done)) {}
  ~QueryCall() override {
    if (timer_ != TimerId()) queue().executor_.cancel(timer_);
    try {
      drop(done_);
    } catch (...) {  // NOLINT(bugprone-empty-catch): the node, which is stopping, ignores those of its completions too
    }
  }

  void again(std::unique_ptr<Retry> self) override {
    node().read(options_, [this, self = std::move(self)](Result<Index> ready) mutable {
      if (ready) return ask_machine(std::move(self), {*ready, node().log_time()});
      if (may_read_again(ready.error().code)) return refused(std::move(self), ready.error());
      end(std::unexpected(std::move(ready).error()));
    });
  }
  void give_up(std::unique_ptr<Retry>) override { end(std::unexpected(last_refusal())); }

 private:
  void end(Result<void>&& result) {
    if (done_ && CallBatcher::holds_reads_of(options_.level)) count_answer();
    answer<void>(done_, std::move(result));
  }
  // Most machines run the query at once. They need no timer, and the caller's callback is not timed as a part of the
  // query.
  void ask_machine(std::unique_ptr<Retry> self, ReadPoint point) {
    const auto run = [this](ReadPoint reached) {
      if (!is_claimed_.exchange(true)) query_(reached);
    };
    is_asking_ = true;
    queue().machine_->run_read_query(point, run, [this, self = std::move(self)]() mutable {
      if (!is_asking_) return finish_in_machines_task();
      returned_ = std::move(self);
    });
    is_asking_ = false;
    if (const auto owned = std::move(returned_)) return finish();
    timer_ = queue().executor_.at(deadline(), [this] {
      if (is_claimed_.exchange(true)) return;  // the query may refer to the caller's variables
      end(fail(ErrorCode::timed_out, "timed out while the state machine was busy with earlier calls"));
    });
  }
  // An exception of the caller's callback goes to the loop, and must not count as the machine's.
  void finish_in_machines_task() {
    try {
      finish();
    } catch (...) {
      queue().executor_.post([thrown = std::current_exception()] { std::rethrow_exception(thrown); });
    }
  }
  void finish() {
    if (is_claimed_) return end({});
    end(fail(ErrorCode::failed, "the state machine failed before the query ran"));
  }

  const ReadOptions options_;
  std::move_only_function<void(ReadPoint)> query_;
  Completion<void> done_;
  std::atomic<bool> is_claimed_ = false;  // by the query's start or by the timeout, whichever comes first
  bool is_asking_ = false;
  std::unique_ptr<Retry> returned_;
  TimerId timer_;
};

Result<void> CallQueue::enter(std::size_t bytes, std::size_t calls) {
  if (closed_) return fail(ErrorCode::stopping, "this replica is closed");
  Result<void> admitted = admission_.enter(bytes, calls);
  if (!admitted) leave(bytes, calls);
  return admitted;
}

void CallQueue::leave(std::size_t bytes, std::size_t calls) {
  if (admission_.leave(bytes, calls)) executor_.post([this] { admission_.wake(); });
}

void CallQueue::wait_for_room(Completion<void> done) {
  executor_.post([this, done = std::move(done)]() mutable {
    if (is_stopped_) return done(fail(ErrorCode::stopping, "this replica is closed"));
    admission_.wait(std::move(done));
  });
}

Instant CallQueue::deadline_after(Duration timeout) const { return executor_.now() + bounded_timeout(timeout); }

void CallQueue::submit(std::string_view command, const CallOptions& options, Completion<Applied>&& done,
                       Answers* answers, Context&& context) {
  if (answers == nullptr) {
    if (!admit(command.size(), done)) return;
  } else if (Result<void> admitted = enter(command.size()); !admitted) {
    return answers->add(std::move(done), std::unexpected(std::move(admitted).error()));
  }
  const Instant deadline = deadline_after(options.timeout);
  const auto alone = [&] {
    if (is_exactly_once_) {
      auto batch = std::make_shared<CommandBatch>(*this, 1, command.size(), options.expected_term);
      batch->add(command, deadline, std::move(done), answers, std::move(context));
      return CommandBatch::starter(std::move(batch));
    }
    auto call = CommandCall::make(*this, command, deadline, std::move(done), answers, std::move(context));
    call->expect(options.expected_term);
    return starter(std::move(call));
  };
  if (command.size() > CommandBatch::largest_command || options.expected_term) return batcher_->add_commands(alone());
  batcher_->gather_command([&](std::size_t& run) {
    if (run > lone_commands && !open_batch_->suits(deadline)) run = 0;
    if (run < lone_commands) return alone();
    Task task;
    if (run == lone_commands || open_batch_->is_full()) {
      const std::size_t room = std::min(batch_growth * run, CommandBatch::most_gathered);
      auto batch = std::make_shared<CommandBatch>(*this, room, command.size());
      open_batch_ = batch.get();
      task = CommandBatch::starter(std::move(batch));
    }
    open_batch_->add(command, deadline, std::move(done), answers, std::move(context));
    return task;
  });
}

void CallQueue::submit(std::shared_ptr<Session> session, std::string_view command, Duration timeout,
                       Completion<Applied> done, Context context, std::optional<Term> expected_term) {
  if (!admit(command.size(), done)) return;
  auto batch = std::make_shared<CommandBatch>(*this, 1, command.size(), expected_term, std::move(session));
  batch->add(command, deadline_after(timeout), std::move(done), nullptr, std::move(context));
  batcher_->add_commands(CommandBatch::starter(std::move(batch)));
}

// The session's first command opens it in the log.
void CallQueue::open_session(Completion<std::shared_ptr<Session>> done) {
  post([this, done = std::move(done)]() mutable {
    if (closed_) return done(fail(ErrorCode::stopping, "this replica is closed"));
    if (!has_sessions_) return done(std::unexpected(no_sessions_error()));
    if (lacks_sessions()) return done(fail(ErrorCode::unsupported, sessions_need_level_error().message));
    done(std::make_shared<Session>(*this));
  });
}

bool CallQueue::lacks_sessions() const {
  return !is_stopped_ && NodeInternals::session_support(*node_) == SessionSupport::no;
}

// Commands that were admitted before `close` may start after it, and must join those that still wait.
std::shared_ptr<CallQueue::Session> CallQueue::shared_session() {
  if (!is_exactly_once_ || lacks_sessions()) return nullptr;
  std::shared_ptr<Session> session = shared_session_.lock();
  if (session != nullptr) return session;
  shared_session_ = session = std::make_shared<Session>(*this);
  if (!closed_) kept_session_ = session;
  return session;
}

void CallQueue::continue_alone(std::string_view command, Instant deadline, Completion<Applied>&& done, Answers* answers,
                               Context&& context, std::optional<Term> expected_term, Error* failure) {
  auto call = CommandCall::make(*this, command, deadline, std::move(done), answers, std::move(context));
  call->expect(expected_term);
  if (failure == nullptr) return start(std::move(call));
  CommandCall& failed = *call;
  failed.end_attempt(std::move(call), std::unexpected(std::move(*failure)));
}

void CallQueue::deliver(Completion<Applied>& done, Answers* answers, Result<Applied>&& result) {
  if (!done) return;
  if (answers == nullptr) return std::exchange(done, nullptr)(std::move(result));
  answers->add(std::move(done), std::move(result));
  done = nullptr;
}

void CallQueue::submit_all(std::vector<std::string> commands, Duration timeout, Completion<Results> done,
                           std::optional<Term> expected_term) {
  std::size_t bytes = 0;
  for (const std::string& command : commands)
    bytes += command.size();
  const std::size_t count = commands.size();
  if (!admit(bytes, done, count)) return;
  auto batch = std::make_shared<CommandBatch>(*this, std::move(commands), deadline_after(timeout), expected_term,
                                              std::move(done));
  batcher_->add_commands(CommandBatch::starter(std::move(batch)), count);
}

ReadOptions CallQueue::with_deadline(ReadOptions options) const {
  const Instant end = deadline_after(options.timeout.value_or(CallOptions().timeout));
  options.deadline = std::min(options.deadline.value_or(end), end);
  options.timeout.reset();
  return options;
}

void CallQueue::read(ReadOptions options, Completion<ReadPoint> done) {
  if (admit(0, done)) post(starter(std::make_unique<ReadCall>(*this, with_deadline(options), std::move(done))));
}

void CallQueue::query(ReadOptions options, std::move_only_function<void(ReadPoint)> query, Completion<void> done) {
  if (!admit(0, done)) return;
  auto call = std::make_unique<QueryCall>(*this, with_deadline(options), std::move(query), std::move(done));
  batcher_->add_read(options.level, starter(std::move(call)));
}

Task CallQueue::starter(std::unique_ptr<Retry> call) {
  return [this, call = std::move(call)]() mutable { start(std::move(call)); };
}

void CallQueue::start(std::unique_ptr<Retry> call) {
  Retry& each = *call;
  if (is_stopped_ || executor_.now() >= each.deadline()) return each.give_up(std::move(call));
  each.again(std::move(call));
}

void CallQueue::close() {
  closed_ = true;
  kept_session_ = nullptr;  // which closes it, after its last command
}

void CallQueue::stop() {
  close();
  is_stopped_ = true;
  batcher_->close();
  retries_.end();
  for (const std::shared_ptr<SessionLine>& line : std::vector(lines_))
    line->stop();
  admission_.end();
}

}  // namespace keel
