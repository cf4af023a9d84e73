#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "runtime/machine/session_order.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/group/call_queue.hpp"

namespace keel {

// The commands of one session on their way to the node. Opens the session for the first of them, and again when it has
// expired. Repeats each command until its deadline, also if an attempt may have been applied. Lives on the executor.
class CallQueue::SessionLine : public std::enable_shared_from_this<SessionLine> {
 public:
  explicit SessionLine(CallQueue& queue) : queue_(queue) {}

  // Takes all commands of the batch, which must hold the line's Session.
  void add(const std::shared_ptr<CommandBatch>& batch);
  // Answers the commands that the node does not hold, after the queue has stopped.
  void stop();
  // Closes the session, which has no commands any more, and leaves the queue. If there is no leader now, or the
  // group sleeps, the session expires by itself.
  void close();

 private:
  struct Waiting {
    std::shared_ptr<CommandBatch> batch = {};
    std::size_t place = 0;
    bool is_uncertain = false;  // an attempt may have been applied
    bool frees_space = false;   // the state machine has said so
  };

  using Ticket = SessionOrder<Waiting>::Ticket;

  void proceed();
  void send(Ticket ticket);
  template <class Then>
  void submit(Waiting& command, std::uint64_t session, std::uint64_t sequence, Then then);
  void attempt_ended(Ticket ticket, Result<Applied>&& result);
  void attempt_failed(Ticket ticket, Error why);
  [[nodiscard]] static bool is_repeatable(const Waiting& command, ErrorCode code);
  [[nodiscard]] bool has_expired(const Waiting& command, ErrorCode code) const;
  [[nodiscard]] Error timeout_error() const;
  void open();
  void opened(Result<Applied> result);
  void go_on_without_sessions();
  void free_space_without_session();
  void ended_without_session(Result<Applied> result);
  void pause(Error why);
  void watch();
  void tick();
  void end_expired();
  template <class Why>
  void end_unsent(Why why);
  void give_up(Ticket ticket, Error why);
  template <class Answer>
  void call_back(Answer answer);

  CallQueue& queue_;
  SessionOrder<Waiting> order_;
  std::uint64_t id_ = 0;                     // 0: no session is open
  Ticket without_session_ = 0;               // the command that is in flight without one; 0: none
  std::optional<Error> refusal_;             // why the oldest command waits
  Instant first_deadline_ = Instant::max();  // no unsent command has an earlier one
  Duration pause_{};                         // the latest; 0 after an answer
  ScopedTimer timer_{queue_.executor_};      // is set while commands are unsent
  bool is_paused_ = false;                   // until the next tick
  bool is_opening_ = false;
  bool is_proceeding_ = false;
};

// What callers share of a session. The last reference closes it, and each batch of its commands holds one.
class CallQueue::Session {
 public:
  // On the executor.
  explicit Session(CallQueue& queue);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // On the executor, while the queue exists.
  [[nodiscard]] SessionLine& line() const { return *line_.lock(); }

 private:
  Executor& executor_;
  std::weak_ptr<SessionLine> line_;  // the queue owns it
};

}  // namespace keel
