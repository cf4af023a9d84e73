#include "server/group/session_line.hpp"

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "core/base/byte_text.hpp"
#include "runtime/machine/catching.hpp"
#include "server/group/command_batch.hpp"
#include "server/group/queued_call.hpp"

namespace keel {
namespace {

Error closing_error() { return {ErrorCode::stopping, "this replica is closing"}; }

// Leaves only the state machine's own reply.
void take_verdict(Result<Applied>& result) {
  if (!result) return;
  Result<Reply> reply = session_reply(std::move(result->reply));
  if (reply) {
    result->reply = std::move(*reply);
  } else {
    result = std::unexpected(std::move(reply).error());
  }
}

}  // namespace

CallQueue::Session::Session(CallQueue& queue)
    : executor_(queue.executor_), line_(queue.lines_.emplace_back(std::make_shared<SessionLine>(queue))) {}

CallQueue::Session::~Session() {
  if (line_.expired()) return;
  executor_.post([weak = line_] {
    if (const auto line = weak.lock()) line->close();
  });
}

void CallQueue::SessionLine::close() {
  KEEL_ASSERT(order_.empty(), "each command holds its session");
  if (id_ != 0 && !queue_.is_stopped_ && !queue_.node_->raft().is_asleep())
    queue_.node_->submit({}, {.kind = EntryKind::session, .session = id_}, {});
  std::erase(queue_.lines_, shared_from_this());
}

void CallQueue::SessionLine::add(const std::shared_ptr<CommandBatch>& batch) {
  for (std::size_t place = 0; place < batch->size(); ++place) {
    order_.add({batch, place});
    first_deadline_ = std::min(first_deadline_, batch->deadline(place));
  }
  proceed();
}

void CallQueue::SessionLine::stop() {
  timer_.cancel();
  end_unsent([](Ticket, const Waiting&) { return closing_error(); });
}

// The node may answer at once, and a caller's callback may stop the queue.
void CallQueue::SessionLine::proceed() {
  if (std::exchange(is_proceeding_, true)) return;
  while (!queue_.is_stopped_ && !is_paused_ && id_ != 0) {
    const auto ticket = order_.next();
    if (!ticket) break;
    send(*ticket);
  }
  is_proceeding_ = false;
  if (queue_.is_stopped_) return stop();
  if (id_ == 0 && !is_paused_ && !order_.empty() && !order_.has_sent()) open();
  if (order_.has_unsent()) watch();
}

template <class Then>
void CallQueue::SessionLine::submit(Waiting& command, std::uint64_t session, std::uint64_t sequence, Then then) {
  const CommandBatch& batch = *command.batch;
  queue_.node_->submit(as_bytes(batch.command(command.place)),
                       {.context = batch.context(command.place),
                        .expected_term = batch.expected_term(),
                        .deadline = batch.deadline(command.place),
                        .session = session,
                        .sequence = sequence},
                       std::move(then));
}

// The command holds its batch, and that holds the session. So this object outlives the completion.
void CallQueue::SessionLine::send(Ticket ticket) {
  submit(order_.at(ticket), id_, order_.send(ticket),
         [this, ticket](Result<Applied>&& result) { attempt_ended(ticket, std::move(result)); });
}

void CallQueue::SessionLine::attempt_ended(Ticket ticket, Result<Applied>&& result) {
  take_verdict(result);
  if (!result) return attempt_failed(ticket, std::move(result).error());
  const Waiting command = order_.end(ticket, /*is_answered=*/true);
  pause_ = {};
  refusal_.reset();
  proceed();
  command.batch->answer(command.place, std::move(result));
}

// Only the oldest command's refusal says why all of them wait. A later one may merely have been early.
void CallQueue::SessionLine::attempt_failed(Ticket ticket, Error why) {
  Waiting& command = order_.at(ticket);
  if (why.code == ErrorCode::session_expired) {
    id_ = 0;
  } else if (!is_repeatable(command, why.code)) {
    give_up(ticket, has_expired(command, why.code) ? timeout_error() : std::move(why));
    return proceed();
  }
  command.is_uncertain = command.is_uncertain || outcome_of(why.code) == Outcome::unknown;
  if (queue_.is_stopped_) return give_up(ticket, closing_error());
  first_deadline_ = std::min(first_deadline_, command.batch->deadline(command.place));
  order_.repeat(ticket, why.code);
  if (order_.is_oldest(ticket) && id_ != 0) pause(std::move(why));
  proceed();
}

bool CallQueue::SessionLine::is_repeatable(const Waiting& command, ErrorCode code) {
  return is_retryable(code, command.batch->expected_term()) || code == ErrorCode::leadership_lost;
}

// Whether the node refused the command because its deadline had just expired.
bool CallQueue::SessionLine::has_expired(const Waiting& command, ErrorCode code) const {
  return code == ErrorCode::invalid && queue_.executor_.now() >= command.batch->deadline(command.place);
}

Error CallQueue::SessionLine::timeout_error() const {
  Error why = refusal_.value_or(id_ == 0 ? Error{ErrorCode::no_leader, "the session is not open yet"}
                                         : Error{ErrorCode::overloaded, "earlier commands had to be applied first"});
  why.message = "timed out; last error: " + why.message;
  return why;
}

// Makes one attempt. No attempt in the expired session is left, so no earlier command can come back after a later one.
void CallQueue::SessionLine::open() {
  if (without_session_ != 0 || std::exchange(is_opening_, true)) return;
  queue_.node_->submit({}, {.kind = EntryKind::session, .timeout = CallOptions().timeout},
                       [weak = weak_from_this()](Result<Applied> result) {
                         if (const auto self = weak.lock()) self->opened(std::move(result));
                       });
}

// A new session would not recognize a command that the expired one may have applied.
void CallQueue::SessionLine::opened(Result<Applied> result) {
  take_verdict(result);
  if (result) {
    end_unsent([](Ticket, const Waiting& command) -> std::optional<Error> {
      if (!command.is_uncertain) return std::nullopt;
      return Error{ErrorCode::session_expired, "its session has expired meanwhile"};
    });
    id_ = session_id_in(result->reply);
    refusal_.reset();
  } else if (result.error().code == ErrorCode::wrong_version) {
    go_on_without_sessions();
  } else {
    Error why = std::move(result).error();
    why.message = "cannot open a session: " + why.message;
    if (outcome_of(why.code) == Outcome::unknown && why.code != ErrorCode::unsupported)
      why.code = ErrorCode::no_leader;  // no command is in the log
    if (!is_retryable(why.code)) end_unsent([&](Ticket, const Waiting&) { return why; });
    if (why.code == ErrorCode::overloaded) free_space_without_session();
    pause(std::move(why));
  }
  is_opening_ = false;
  proceed();
}

// The commands have waited until it was known that the cluster has no sessions. Only a caller that has asked for a session
// of its own is refused.
void CallQueue::SessionLine::go_on_without_sessions() {
  const std::shared_ptr<Session> shared = queue_.shared_session_.lock();
  const bool is_shared = shared != nullptr && &shared->line() == this;
  end_unsent([&](Ticket, const Waiting& command) -> std::optional<Error> {
    if (is_shared && !command.is_uncertain) return std::nullopt;
    return Error{ErrorCode::unsupported, sessions_need_level_error().message};
  });
  for (const Ticket ticket : order_.unsent()) {
    if (!order_.is_unsent(ticket)) continue;
    const Waiting command = order_.end(ticket, /*is_answered=*/false);
    call_back([&] { command.batch->detach(command.batch, command.place, nullptr); });
  }
}

// A full disk refuses a new session sooner than a command that frees space, and the caller has no other way to submit
// that command. So the first such command gets an attempt without a session, and nothing else is sent meanwhile. It is
// not repeated if it may have been applied. Then the commands that it has passed are given up.
void CallQueue::SessionLine::free_space_without_session() {
  // A machine on a busy thread says yes only once for each question, and the node must get that answer too.
  const auto frees_space = [this](Ticket ticket) {
    if (!order_.is_unsent(ticket)) return false;
    Waiting& command = order_.at(ticket);
    const ByteView bytes = as_bytes(command.batch->command(command.place));
    if (!command.frees_space) (void)catching([&] { command.frees_space = queue_.machine_->frees_space(bytes); });
    return command.frees_space && !command.is_uncertain;
  };
  const std::vector<Ticket> unsent = order_.unsent();
  const auto found = std::ranges::find_if(unsent, frees_space);
  if (found == unsent.end() || queue_.is_stopped_) return;
  without_session_ = *found;
  submit(order_.at(*found), 0, only_to_free_space,
         [this](Result<Applied>&& result) { ended_without_session(std::move(result)); });
}

void CallQueue::SessionLine::ended_without_session(Result<Applied> result) {
  const bool may_be_applied = result || outcome_of(result.error().code) == Outcome::unknown;
  end_unsent([&](Ticket ticket, const Waiting&) {
    return may_be_applied && ticket < without_session_ ? std::optional(passed_by_deletion_error()) : std::nullopt;
  });
  const Ticket ticket = std::exchange(without_session_, 0);
  const Waiting& waiting = order_.at(ticket);
  if (!may_be_applied && (is_repeatable(waiting, result.error().code) || has_expired(waiting, result.error().code))) {
    first_deadline_ = std::min(first_deadline_, waiting.batch->deadline(waiting.place));
    return proceed();
  }
  const Waiting command = order_.end(ticket, /*is_answered=*/false);
  is_paused_ = false;
  proceed();
  command.batch->answer(command.place, std::move(result));
}

// A state machine that has failed does not recover, so the callers need not wait for their timeouts. And enough groups
// without a leader would fill their host, however small the share of each.
void CallQueue::SessionLine::pause(Error why) {
  if (order_.empty() || queue_.is_stopped_) return;
  is_paused_ = true;
  pause_ = std::clamp(2 * pause_, Retries::first_pause, Retries::interval);
  timer_.after(pause_, [this] { tick(); });
  const bool is_crowded = why.code == ErrorCode::no_leader && queue_.admission_.is_whole_crowded();
  if (is_crowded) why = {ErrorCode::overloaded, "too many calls on this host wait for a leader; " + why.message};
  if (is_crowded || (why.code != ErrorCode::overloaded && queue_.node_->status().failure))
    end_unsent([&](Ticket, const Waiting&) { return why; });
  refusal_ = std::move(why);
}

// The node ends the commands that it holds at their deadlines, and `tick` the others.
void CallQueue::SessionLine::watch() {
  if (!timer_.is_set() && !queue_.is_stopped_) timer_.after(Retries::interval, [this] { tick(); });
}

void CallQueue::SessionLine::tick() {
  is_paused_ = false;
  end_expired();
  proceed();
}

void CallQueue::SessionLine::end_expired() {
  const Instant now = queue_.executor_.now();
  if (now < first_deadline_) return;
  first_deadline_ = Instant::max();
  end_unsent([&](Ticket, const Waiting& command) -> std::optional<Error> {
    const Instant deadline = command.batch->deadline(command.place);
    if (now >= deadline) return timeout_error();
    first_deadline_ = std::min(first_deadline_, deadline);
    return std::nullopt;
  });
}

// Gives up the unsent commands for which `why` returns an error. A caller's callback may end others meanwhile.
template <class Why>
void CallQueue::SessionLine::end_unsent(Why why) {
  if (!order_.has_unsent()) return;
  for (const Ticket ticket : order_.unsent()) {
    if (!order_.is_unsent(ticket) || ticket == without_session_) continue;
    if (std::optional<Error> error = why(ticket, order_.at(ticket))) give_up(ticket, std::move(*error));
  }
}

void CallQueue::SessionLine::give_up(Ticket ticket, Error why) {
  const Waiting command = order_.end(ticket, /*is_answered=*/false);
  call_back([&] {
    command.batch->answer(command.place, std::unexpected(final_session_error(std::move(why), command.is_uncertain)));
  });
}

// An exception of the caller's callback goes to the loop, and must not hold up the other commands.
template <class Answer>
void CallQueue::SessionLine::call_back(Answer answer) {
  try {
    answer();
  } catch (...) {
    queue_.executor_.post([thrown = std::current_exception()] { std::rethrow_exception(thrown); });
  }
}

}  // namespace keel
