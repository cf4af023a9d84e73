#include "server/group/call_queue.hpp"

#include <algorithm>
#include <charconv>
#include <exception>
#include <type_traits>

#include "core/base/byte_text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/try.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/session_machine.hpp"
#include "runtime/machine/session_numbers.hpp"
#include "server/group/command_batch.hpp"

namespace keel {
namespace {

// So many commands in a row get a record each, because a batch costs three allocations. Each batch then has room for
// `batch_growth` times the commands before it, which bounds the room that is never used.
constexpr std::size_t lone_commands = 2;
constexpr std::size_t batch_growth = 5;

bool is_retryable(ErrorCode code) {
  return code == ErrorCode::no_leader || code == ErrorCode::not_leader || code == ErrorCode::overloaded ||
         code == ErrorCode::discarded || code == ErrorCode::wrong_term;  // the term changed after forwarding
}

}  // namespace

// What commands and reads have in common: a deadline, a share of the limits on pending calls, and the last refusal.
class CallQueue::Call : public Retry {
 public:
  Call(CallQueue& queue, std::size_t bytes, Instant deadline) : queue_(queue), bytes_(bytes), deadline_(deadline) {}
  ~Call() override { queue_.leave(bytes_); }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;
  [[nodiscard]] Instant deadline() const override { return deadline_; }

 protected:
  [[nodiscard]] Node& node() { return *queue_.node_; }
  [[nodiscard]] CallQueue& queue() { return queue_; }
  [[nodiscard]] Duration time_left() const { return deadline_ - queue_.executor_.now(); }
  // Whether the node refused the call because its deadline had just expired.
  [[nodiscard]] bool has_expired(ErrorCode code) const {
    return code == ErrorCode::invalid && queue_.executor_.now() >= deadline_;
  }
  [[nodiscard]] bool may_read_again(ErrorCode code) const {
    return is_retryable(code) || has_expired(code) || code == ErrorCode::leadership_lost;
  }
  // A state machine that has failed does not recover, so the caller need not wait for its timeout.
  void refused(std::unique_ptr<Retry> self, Error why) {
    is_hopeless_ = !refusal_ && why.code != ErrorCode::overloaded && node().status().failure;
    // Enough groups without a leader would fill their host, however small the share of each.
    if (why.code == ErrorCode::no_leader && queue_.admission_.is_whole_crowded()) {
      why = {ErrorCode::overloaded, "too many calls on this host wait for a leader; " + why.message};
      is_hopeless_ = true;
    }
    refusal_ = std::move(why);
    if (is_hopeless_) return give_up(std::move(self));
    queue_.retries_.add(std::move(self), refusal_->code == ErrorCode::overloaded);
  }
  [[nodiscard]] Error last_refusal() {
    if (queue_.closed_) return {ErrorCode::stopping, "this replica is closing"};
    Error why = refusal_.value_or(Error{ErrorCode::overloaded, "this replica was too busy to start the call"});
    if (!is_hopeless_) why.message = "timed out; last error: " + why.message;
    return why;
  }
  // Call this before a command gets its result.
  void count_answer() { queue_.batcher_->answered(); }
  // Completes the call exactly once.
  template <class T>
  static void answer(Completion<T>& done, std::type_identity_t<Result<T>>&& result) {
    if (done) std::exchange(done, nullptr)(std::move(result));
  }
  // A call that is destroyed without a result never reached the node.
  template <class T>
  static void drop(Completion<T>& done) {
    if (done) answer(done, fail(ErrorCode::stopping, "this replica is closed"));
  }

 private:
  CallQueue& queue_;
  const std::size_t bytes_;
  const Instant deadline_;
  std::optional<Error> refusal_;
  bool is_hopeless_ = false;
};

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

  void again(std::unique_ptr<Retry> self) override {
    node().submit(command_, {.context = context_, .deadline = deadline()},
                  [this, self = std::move(self)](Result<Applied>&& result) mutable {
                    end_attempt(std::move(self), std::move(result));
                  });
  }
  void end_attempt(std::unique_ptr<Retry>&& self, Result<Applied>&& result) {
    if (!result && has_expired(result.error().code)) return give_up(std::move(self));
    if (!result && is_retryable(result.error().code)) return refused(std::move(self), result.error());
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
};

// A session that is open. Used on the replica's thread, except at its end.
class CallQueue::Session {
 public:
  Session(CallQueue& queue, std::uint64_t id) : queue_(queue), id_(id) {}
  // If there is no leader now, the session expires by itself.
  ~Session() {
    queue_.executor_.post([&queue = queue_, id = id_] {
      if (!queue.is_stopped_) queue.node_->submit({}, {.kind = EntryKind::session, .session = id}, {});
    });
  }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  [[nodiscard]] std::uint64_t id() const { return id_; }
  SessionNumbers numbers;

 private:
  CallQueue& queue_;
  const std::uint64_t id_;
};

// A command of a session or, if `session` is null, a request to open a session. A command keeps its number in all
// attempts, so it can be repeated even if its outcome is unknown.
class CallQueue::SessionCall final : public Call {
 public:
  SessionCall(CallQueue& queue, std::shared_ptr<Session> session, std::string command, Instant deadline,
              Completion<Applied> done, Context context)
      : Call(queue, command.size(), deadline),
        session_(std::move(session)),
        command_(std::move(command)),
        context_(std::move(context)),
        done_(std::move(done)) {}
  ~SessionCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    SubmitOptions options{.kind = EntryKind::session, .context = context_, .deadline = deadline()};
    if (session_) {
      if (!number_) number_ = session_->numbers.begin();
      if (!number_)
        return refused(std::move(self), {ErrorCode::overloaded, "the session waits for an earlier command"});
      options.kind = EntryKind::command;
      options.session = session_->id();
      options.sequence = session_->numbers.sequence_of(*number_);
    }
    node().submit(as_bytes(command_), std::move(options),
                  [this, self = std::move(self)](Result<Applied> result) mutable {
                    if (result) return finish(reply_in(std::move(*result)));
                    const ErrorCode code = result.error().code;
                    is_uncertain_ = is_uncertain_ || (outcome_of(code) == Outcome::unknown);
                    if (is_retryable(code) || has_expired(code) || code == ErrorCode::leadership_lost)
                      return refused(std::move(self), std::move(result).error());
                    finish(std::move(result));
                  });
  }
  void give_up(std::unique_ptr<Retry>) override { finish(std::unexpected(last_refusal())); }

 private:
  static Result<Applied> reply_in(Applied applied) {
    KEEL_ASSIGN(auto reply, session_reply(std::move(applied.reply)));
    return Applied{std::move(reply), applied.position, std::move(applied.context)};
  }
  // Whatever became of the last attempt, an earlier one may have been applied.
  void finish(Result<Applied> result) {
    if (number_) session_->numbers.end(*number_);
    if (!result && is_uncertain_ && outcome_of(result.error().code) != Outcome::unknown) {
      result = fail(ErrorCode::leadership_lost, "an earlier attempt may have been applied; " + result.error().message);
    }
    count_answer();
    answer(done_, std::move(result));
  }

  const std::shared_ptr<Session> session_;
  const std::string command_;
  const Context context_;
  Completion<Applied> done_;
  std::optional<std::uint64_t> number_;
  bool is_uncertain_ = false;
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
      answer<void>(done_, std::unexpected(std::move(ready).error()));
    });
  }
  void give_up(std::unique_ptr<Retry>) override { answer<void>(done_, std::unexpected(last_refusal())); }

 private:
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
      answer<void>(done_, fail(ErrorCode::timed_out, "timed out while the state machine was busy with earlier calls"));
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
    if (is_claimed_) return answer<void>(done_, {});
    answer<void>(done_, fail(ErrorCode::failed, "the state machine failed before the query ran"));
  }

  const ReadOptions options_;
  std::move_only_function<void(ReadPoint)> query_;
  Completion<void> done_;
  std::atomic<bool> is_claimed_ = false;  // by the query's start or by the timeout, whichever comes first
  bool is_asking_ = false;
  std::unique_ptr<Retry> returned_;
  TimerId timer_;
};

// A change of the members. It is retried only after errors that mean it has not taken effect (Node::change_members).
class CallQueue::MembersCall final : public Call {
 public:
  MembersCall(CallQueue& queue, std::vector<MemberChange> changes, const ChangeOptions& options, Instant deadline,
              Completion<Index> done)
      : Call(queue, 0, deadline), changes_(std::move(changes)), options_(options), done_(std::move(done)) {}
  ~MembersCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    ChangeOptions change = options_;
    change.timeout = time_left();
    node().change_members(changes_, change, [this, self = std::move(self)](Result<Index> result) mutable {
      const bool waits =
          !result && (is_retryable(result.error().code) || result.error().code == ErrorCode::leadership_lost);
      if (waits) return refused(std::move(self), result.error());
      answer(done_, std::move(result));
    });
  }
  void give_up(std::unique_ptr<Retry>) override { answer<Index>(done_, std::unexpected(last_refusal())); }

 private:
  const std::vector<MemberChange> changes_;
  const ChangeOptions options_;
  Completion<Index> done_;
};

class CallQueue::SnapshotCall final : public Call {
 public:
  SnapshotCall(CallQueue& queue, Instant deadline, Completion<Index> done)
      : Call(queue, 0, deadline), done_(std::move(done)) {}
  ~SnapshotCall() override { drop(done_); }

  void again(std::unique_ptr<Retry> self) override {
    node().take_snapshot([this, self = std::move(self)](Result<Index> saved) mutable {
      if (!saved && saved.error().code == ErrorCode::no_leader) return refused(std::move(self), saved.error());
      answer(done_, std::move(saved));
    });
  }
  void give_up(std::unique_ptr<Retry>) override { answer<Index>(done_, std::unexpected(last_refusal())); }

 private:
  Completion<Index> done_;
};

// The call counts as pending, but is never refused for that: it continues a backup that was admitted.
void CallQueue::take_snapshot(Duration timeout, Completion<Index> done) {
  (void)admission_.enter(0, 1);
  start(std::make_unique<SnapshotCall>(*this, deadline_after(timeout), std::move(done)));
}

Result<void> CallQueue::enter(std::size_t bytes, std::size_t calls) {
  if (closed_) return fail(ErrorCode::stopping, "this replica is closed");
  Result<void> admitted = admission_.enter(bytes, calls);
  if (!admitted) leave(bytes, calls);
  return admitted;
}

// A refusal is delivered on the replica's thread like every other result, except when the replica is closed: it may
// have no thread any more.
template <class T>
bool CallQueue::admit(std::size_t bytes, Completion<T>& done, std::size_t calls) {
  Result<void> admitted = enter(bytes, calls);
  if (admitted) return true;
  executor_.post(
      [done = std::move(done), why = std::move(admitted).error()]() mutable { done(std::unexpected(std::move(why))); });
  return false;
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

void CallQueue::submit(std::string_view command, Duration timeout, Completion<Applied> done, Answers* answers,
                       Context context) {
  if (answers == nullptr) {
    if (!admit(command.size(), done)) return;
  } else if (Result<void> admitted = enter(command.size()); !admitted) {
    return answers->add(std::move(done), std::unexpected(std::move(admitted).error()));
  }
  const Instant deadline = deadline_after(timeout);
  const auto alone = [&] {
    return starter(CommandCall::make(*this, command, deadline, std::move(done), answers, std::move(context)));
  };
  if (command.size() > CommandBatch::largest_command) return batcher_->add_commands(alone());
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

void CallQueue::continue_alone(std::string_view command, Instant deadline, Completion<Applied>&& done, Answers* answers,
                               Context&& context, Error* failure) {
  auto call = CommandCall::make(*this, command, deadline, std::move(done), answers, std::move(context));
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

void CallQueue::submit_all(std::vector<std::string> commands, Duration timeout, Completion<Results> done) {
  std::size_t bytes = 0;
  for (const std::string& command : commands)
    bytes += command.size();
  const std::size_t count = commands.size();
  if (!admit(bytes, done, count)) return;
  auto batch = std::make_shared<CommandBatch>(*this, std::move(commands), deadline_after(timeout), std::move(done));
  batcher_->add_commands(CommandBatch::starter(std::move(batch)), count);
}

void CallQueue::submit(std::shared_ptr<Session> session, std::string command, Duration timeout,
                       Completion<Applied> done, Context context) {
  if (!admit(command.size(), done)) return;
  batcher_->add_commands(starter(std::make_unique<SessionCall>(
      *this, std::move(session), std::move(command), deadline_after(timeout), std::move(done), std::move(context))));
}

void CallQueue::open_session(Duration timeout, Completion<std::shared_ptr<Session>> done) {
  if (!has_sessions_) {
    return executor_.post([done = std::move(done)]() mutable {
      done(fail(ErrorCode::unsupported,
                "the state machine has no sessions: open every replica with `sessions` (in C++, a SessionMachine)"));
    });
  }
  submit(nullptr, {}, timeout, [this, done = std::move(done)](Result<Applied> opened) mutable {
    if (!opened) return done(std::unexpected(std::move(opened).error()));
    std::uint64_t id = 0;
    std::from_chars(opened->reply.data(), opened->reply.data() + opened->reply.size(), id);
    done(std::make_shared<Session>(*this, id));
  });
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
  post(starter(std::make_unique<QueryCall>(*this, with_deadline(options), std::move(query), std::move(done))));
}

void CallQueue::change_members(std::vector<MemberChange> changes, ChangeOptions options, Completion<Index> done) {
  if (!admit(0, done)) return;
  post(starter(std::make_unique<MembersCall>(*this, std::move(changes), options, deadline_after(options.timeout),
                                             std::move(done))));
}

void CallQueue::verify(Duration timeout, Completion<StateCheck> done) {
  post([this, timeout, done = std::move(done)]() mutable { node_->verify(bounded_timeout(timeout), std::move(done)); });
}

void CallQueue::status(Completion<NodeStatus> done) {
  post([this, done = std::move(done)]() mutable { done(node_->status()); });
}

Task CallQueue::starter(std::unique_ptr<Retry> call) {
  return [this, call = std::move(call)]() mutable { start(std::move(call)); };
}

void CallQueue::start(std::unique_ptr<Retry> call) {
  Retry& each = *call;
  if (is_stopped_ || executor_.now() >= each.deadline()) return each.give_up(std::move(call));
  each.again(std::move(call));
}

void CallQueue::stop() {
  closed_ = true;
  is_stopped_ = true;
  batcher_->close();
  retries_.end();
  admission_.end();
}

}  // namespace keel
