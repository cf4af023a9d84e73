// The sessions of a CallQueue: those that callers open, and the one that ReplicaOptions::exactly_once shares.
#include <charconv>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/session_machine.hpp"
#include "runtime/machine/catching.hpp"
#include "runtime/machine/session_numbers.hpp"
#include "runtime/machine/stack.hpp"
#include "server/group/queued_call.hpp"

namespace keel {
namespace {

Result<Applied> reply_in(Applied applied) {
  KEEL_ASSIGN(auto reply, session_reply(std::move(applied.reply)));
  return Applied{std::move(reply), applied.position, std::move(applied.context)};
}

std::uint64_t session_id_in(const Applied& opened) {
  std::uint64_t id = 0;
  std::from_chars(opened.reply.data(), opened.reply.data() + opened.reply.size(), id);
  return id;
}

}  // namespace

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
  [[nodiscard]] SessionNumbers& numbers() { return numbers_; }

 private:
  CallQueue& queue_;
  const std::uint64_t id_;
  SessionNumbers numbers_;
};

// A command of a session, or a request to open one. A command that may have been applied keeps its number in all
// attempts, so it can be repeated.
class CallQueue::SessionCall final : public Call {
 public:
  struct Request {
    std::shared_ptr<Session> session = {};  // null: opens a session, unless `is_shared`
    bool is_shared = false;                 // the command takes the queue's own session
    std::string command = {};
    Context context = {};
    std::optional<Term> expected_term = {};
  };

  SessionCall(CallQueue& queue, Request request, Instant deadline, Completion<Applied> done, Answers* answers = nullptr)
      : Call(queue, request.command.size(), deadline),
        request_(std::move(request)),
        done_(std::move(done)),
        answers_(answers) {}
  ~SessionCall() override {
    if (done_) deliver(done_, answers_, fail(ErrorCode::stopping, "this replica is closed"));
  }
  SessionCall(const SessionCall&) = delete;
  SessionCall& operator=(const SessionCall&) = delete;

  void again(std::unique_ptr<Retry> self) override {
    if (request_.is_shared && !number_) {
      request_.session = queue().shared_session_;
      if (request_.session == nullptr && !is_session_out_of_room()) return await_session(std::move(self));
      if (request_.session == nullptr && !frees_space()) return refused(std::move(self), *queue().opening_error_);
    }
    const bool opens = request_.session == nullptr && !request_.is_shared;
    SubmitOptions options{.kind = opens ? EntryKind::session : EntryKind::command,
                          .context = request_.context,
                          .expected_term = request_.expected_term,
                          .deadline = deadline()};
    if (Session* const session = request_.session.get()) {
      if (!number_) number_ = session->numbers().begin();
      if (!number_) {
        return refused(std::move(self), {ErrorCode::overloaded, "the session waits for an earlier command"},
                       queue().awaiting_session_);
      }
      options.session = session->id();
      options.sequence = session->numbers().sequence_of(*number_);
    }
    node().submit(as_bytes(request_.command), std::move(options),
                  [this, self = std::move(self)](Result<Applied> result) mutable {
                    end_attempt(std::move(self), std::move(result));
                  });
  }
  void give_up(std::unique_ptr<Retry> /*self*/) override {
    if (!request_.is_shared || queue().shared_session_ != nullptr) return finish(std::unexpected(last_refusal()));
    finish(std::unexpected(last_refusal({ErrorCode::no_leader, "this replica's session is not open yet"})));
  }

 private:
  // A full disk refuses a new session sooner than a command that frees space, and the caller has no other way to submit
  // that command. So such a command then gets one attempt without a session. The others wait, because a leader that is
  // only busy gives the same error.
  [[nodiscard]] bool is_session_out_of_room() {
    const Error* const why = queue().opening_error_.get();
    return why != nullptr && why->code == ErrorCode::overloaded;
  }

  // A machine on a busy thread says yes only once for each question, and the node must get that answer too.
  [[nodiscard]] bool frees_space() {
    if (!frees_space_)
      (void)catching([&] { frees_space_ = queue().machine_->frees_space(as_bytes(request_.command)); });
    return frees_space_;
  }

  void await_session(std::unique_ptr<Retry> self) {
    const std::shared_ptr<const Error> why = queue().opening_error_;
    if (why && !is_retryable(why->code)) return finish(std::unexpected(*why));
    queue().open_shared_session();
    if (why) return refused(std::move(self), *why, queue().awaiting_session_);
    queue().awaiting_session_.add(std::move(self), false);
  }

  void end_attempt(std::unique_ptr<Retry> self, Result<Applied> result) {
    const bool is_unprotected = request_.is_shared && request_.session == nullptr;
    if (is_unprotected && (result || outcome_of(result.error().code) == Outcome::unknown))
      return finish(std::move(result));
    if (result) return take_reply(std::move(self), reply_in(std::move(*result)));
    const ErrorCode code = result.error().code;
    is_uncertain_ = is_uncertain_ || (outcome_of(code) == Outcome::unknown);
    // Later commands may pass while this one waits for room. Its number would keep their replies in the table, and stop
    // the session after `max_session_window` of them.
    if (code == ErrorCode::overloaded && !is_uncertain_) release_number();
    if (is_retryable(code, request_.expected_term) || has_expired(code) || code == ErrorCode::leadership_lost)
      return refused(std::move(self), std::move(result).error());
    finish(std::move(result));
  }

  // A new session would not recognize a command that the expired one may have applied.
  void take_reply(std::unique_ptr<Retry> self, Result<Applied> reply) {
    if (reply || reply.error().code != ErrorCode::session_expired || !request_.is_shared)
      return finish(std::move(reply));
    if (queue().shared_session_ == request_.session) queue().shared_session_ = nullptr;
    if (is_uncertain_) return finish(std::move(reply));
    release_number();
    queue().start(std::move(self));
  }

  void release_number() {
    if (const auto number = std::exchange(number_, std::nullopt)) request_.session->numbers().end(*number);
  }

  // Whatever became of the last attempt, an earlier one may have been applied.
  void finish(Result<Applied> result) {
    release_number();
    if (!result && is_uncertain_ && outcome_of(result.error().code) != Outcome::unknown) {
      result = fail(ErrorCode::leadership_lost, "an earlier attempt may have been applied; " + result.error().message);
    }
    count_answer();
    deliver(done_, answers_, std::move(result));
  }

  Request request_;
  Completion<Applied> done_;
  Answers* const answers_;
  std::optional<std::uint64_t> number_;
  bool is_uncertain_ = false;
  bool frees_space_ = false;
};

std::unique_ptr<Retry> CallQueue::shared_session_call(std::string_view command, Instant deadline,
                                                      Completion<Applied>&& done, Answers* answers, Context&& context,
                                                      std::optional<Term> expected_term) {
  SessionCall::Request request{nullptr, true, std::string(command), std::move(context), expected_term};
  return std::make_unique<SessionCall>(*this, std::move(request), deadline, std::move(done), answers);
}

// Makes one attempt. The commands that wait for the session cause the next one, so attempts end with the commands.
void CallQueue::open_shared_session() {
  if (is_stopped_ || std::exchange(is_opening_session_, true)) return;
  node_->submit({}, {.kind = EntryKind::session, .timeout = CallOptions().timeout}, [this](Result<Applied> opened) {
    is_opening_session_ = false;
    if (is_stopped_) return;
    if (opened) opened = reply_in(std::move(*opened));
    if (opened) {
      shared_session_ = std::make_shared<Session>(*this, session_id_in(*opened));
      opening_error_.reset();
      return awaiting_session_.retry_all();
    }
    Error why = std::move(opened).error();
    why.message = "cannot open this replica's session: " + why.message;
    if (outcome_of(why.code) == Outcome::unknown) why.code = ErrorCode::no_leader;  // no command is in the log
    opening_error_ = std::make_shared<const Error>(why);
    if (is_retryable(why.code) && why.code != ErrorCode::overloaded) return;
    awaiting_session_.retry_all();  // each command ends, waits for room, or tries without a session
    opening_error_.reset();
  });
}

void CallQueue::submit(std::shared_ptr<Session> session, std::string command, Duration timeout,
                       Completion<Applied> done, Context context, std::optional<Term> expected_term) {
  if (!admit(command.size(), done)) return;
  SessionCall::Request request{std::move(session), false, std::move(command), std::move(context), expected_term};
  batcher_->add_commands(
      starter(std::make_unique<SessionCall>(*this, std::move(request), deadline_after(timeout), std::move(done))));
}

void CallQueue::open_session(Duration timeout, Completion<std::shared_ptr<Session>> done) {
  if (!has_sessions_)
    return executor_.post([done = std::move(done)]() mutable { done(std::unexpected(no_sessions_error())); });
  submit(nullptr, {}, timeout, [this, done = std::move(done)](Result<Applied> opened) mutable {
    if (!opened) return done(std::unexpected(std::move(opened).error()));
    done(std::make_shared<Session>(*this, session_id_in(*opened)));
  });
}

}  // namespace keel
