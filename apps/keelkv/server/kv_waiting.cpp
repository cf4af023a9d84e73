// A connection's blocking requests and subscriptions. Waiter and MessageHub decide; this file acts.
//
// A blocking request stays at the front of the input until it is answered, and is dispatched again for each step. So
// each attempt passes the checks of any other command: rights, memory and the write window.
#include <utility>

#include <fmt/format.h>

#include "keelkv/blocking/waiter.hpp"
#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "keelkv/server/outcome.hpp"

namespace keelkv {

// None: the command runs now. Otherwise the result of `dispatch`.
std::optional<bool> KvConnection::dispatch_blocking(const CommandSpec& command) {
  if (waiter_ == nullptr) {
    auto plan = command.blocking->plan(parser_.args());
    if (!plan) return std::nullopt;
    if (!replies_.empty()) return wait(Waiting::for_writes);
    if (is_sending_pop()) return wait(Waiting::for_output);
    if (plan->keys > Waiter::max_keys)
      return refuse(fmt::format("ERR a command may wait for at most {} keys", Waiter::max_keys));
    plan->database = session_.database.current();
    waiter_ = std::make_unique<Waiter>(server_.waiting_room(), command, parser_.args(), std::move(*plan),
                                       [this] { resume(); });
  }
  const Waiter::Step step = waiter_->next();
  if (input_ended_ && (waiter_->takes() || step == Waiter::Step::sleep)) return abandon_wait();
  switch (step) {
    case Waiter::Step::run: return std::nullopt;
    case Waiter::Step::confirm:
      // A write that the cluster does not have yet is attempted. It gets the error that says so, unless the version is
      // just rising.
      if (command.is_write() && !server_.has_machine_version(command.since)) return std::nullopt;
      return confirm_for_waiter();
    case Waiter::Step::fail: return refuse(waiter_->error());
    case Waiter::Step::time_out: return answer(session_.version == RespVersion::resp3 ? "_\r\n" : "*-1\r\n");
    case Waiter::Step::sleep: break;
  }
  // What was confirmed before the sleep says nothing about the time after it.
  access_.forget_confirmation();
  time_committed_.reset();
  server_.watch_contact();
  return wait(Waiting::for_key);
}

void KvConnection::resume() {
  waiting_ = Waiting::for_settle;
  server_.touched(*this);
}

// A client that has ended its input cannot be told from one that has left, and must not be given an element.
bool KvConnection::abandon_wait() {
  waiter_.reset();
  ending_ = true;
  return wait(Waiting::no);
}

// The confirmation also serves as that of the access list, and of a blocking read.
bool KvConnection::confirm_for_waiter() {
  const auto on_result = [self = boost::intrusive_ptr(this), until = consumed_ + input_bytes(),
                          began = server_.executor().now()](const Result<Index>& result) {
    if (self->closed_) return;
    if (result) {
      self->access_.list_answered(until, result);
      self->reads_confirmed_ = until;
      self->read_error_ = std::nullopt;
      self->waiter_->confirmed();
    } else if (!self->may_retry(result.error(), began)) {
      self->fail_request(result.error(), false);
    }
    self->resume();
  };
  server_.replica().confirm_list(server_.deadline(), [&server = server_, on_result](const Result<Index>& result) {
    server.between_entries([on_result, result] { on_result(result); });  // the waiter looks at the store
  });
  return wait(Waiting::for_read);
}

bool KvConnection::may_retry(const Error& error, Instant began) {
  return is_caused_by_election(error.code) && waiter_->may_retry(began, server_.settings().command_timeout);
}

// Returns whether the client will get the reply. A result is answered here, because the checks of `dispatch` could
// replace it by an error that says that nothing has happened.
bool KvConnection::attempt_done(const Result<Applied>& result, Instant began) {
  KvCounters& counters = server_.counters();
  resume();
  if (!result) {
    if (may_retry(result.error(), began)) return false;
    const bool is_unknown = outcome_of(result.error().code) == Outcome::unknown;
    ++(is_unknown ? counters.unknown : counters.not_appended);
    if (is_unknown) write_timed_out();
    fail_request(result.error(), true);
  } else if (result->reply.empty()) {
    close_for_output();
  } else if (is_null_reply(result->reply)) {
    waiter_->found_nothing();
  } else if (dismissed_ || (input_ended_ && waiter_->plan().put_back != PutBack::not_needed)) {
    abandon_wait();
  } else if (waiter_->plan().put_back != PutBack::not_needed &&
             output_.size() + result->reply.size() > output_limit()) {
    refuse("ERR the reply would exceed max-client-output or max-client-memory; its elements are put back");
  } else {
    if (!result->reply.starts_with('-')) ++counters.acknowledged;
    pop_sent_ = server_.attempts().follow_sending(waiter_->plan(), result->reply);
    pop_begin_ = output_.size();
    output_.append(result->reply);
    pop_end_ = output_.size();
    request_done();
    account();  // other clients get their elements in the same turn
    return true;
  }
  return false;
}

void KvConnection::put_back_unsent_pop() {
  PopAttempts::Sent sent = std::exchange(pop_sent_, nullptr);
  if (!server_.stopping()) return sent(std::string_view(output_).substr(pop_begin_, pop_end_ - pop_begin_));
  server_.log().warn("client {} at {}: the elements of its blocking pop are lost: this node stopped while sending them",
                     session_.id, session_.peer);
}

// Reading is the only way to notice that the client has left. A long pipeline is left in the socket unless the wait is
// likely to be long.
bool KvConnection::reads_while_waiting() const {
  if (waiting_ == Waiting::for_output) return may_read_ahead();
  if (waiter_ == nullptr && (waiting_ == Waiting::for_turn || waiting_ == Waiting::for_settle)) return false;
  const bool has_space = waiter_ == nullptr
                             ? !input_.is_full()
                             : waiter_->is_asleep() || input_bytes() < parser_.consumed() + InputBuffer::usual_size;
  return has_space || ((server_.machine().is_inside_script() || awaits_leader()) && may_read_ahead());
}

// `silence` is the time since the client's previous bytes.
void KvConnection::received_while_waiting(Duration silence) {
  has_given_up_ = input_ended_ && is_giving_up(silence);
  if (waiter_ == nullptr) return;
  if (input_ended_) waiter_->interrupt();
  if (waiter_->is_asleep() && input_bytes() - parser_.consumed() > server_.settings().max_request)
    dismiss("it has sent more than max-request bytes after a command that blocks");
}

bool KvConnection::is_blocked() const {
  return waiter_ != nullptr && waiter_->is_blocked() && waiting_ != Waiting::for_output;
}

void KvConnection::unblock(std::string error, std::move_only_function<void(bool)> told) {
  waiter_->end(std::move(error), std::move(told));
}

// A waiter that is not asleep gets an error from its own step.
void KvConnection::end_sleep_and_close(std::string_view error) {
  if (waiting_ != Waiting::for_key) return;
  may_hang_up() ? hang_up(error) : refuse(error);
  ending_ = true;
  resume();
}

// Subscriptions.

// None: the command runs as on any connection. Otherwise the result of `dispatch`.
std::optional<bool> KvConnection::dispatch_subscribed(const CommandSpec& command) {
  if (changes_subscriptions(command)) return std::nullopt;
  if (subscriptions_.has_changes()) return wait(Waiting::for_writes);
  if (session_.version == RespVersion::resp3 || command.name == "quit" || command.name == "reset") return std::nullopt;
  if (command.name != "ping") {
    return refuse(
        fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed "
                    "in this context",
                    command.name));
  }
  const Args args = parser_.args();
  if (args.size() > 2) return std::nullopt;
  RespWriter reply = bounded_reply();
  reply.array(2);
  reply.bulk("pong");
  reply.bulk(args.size() == 2 ? args[1] : "");
  return reply_done(reply);
}

// The output holds only whole replies, so a message can be appended at any time.
void KvConnection::push(std::initializer_list<std::string_view> words, const void* context) {
  if (ending_) return;
  if (writes_.has_submitted(context) && !replies_.empty()) held_messages_.hold_after(server_.machine().applied_index());
  const bool is_held = held_messages_.is_holding();
  const std::size_t used_elsewhere = is_held ? output_.size() + held_messages_.bytes() : 0;
  std::string held;
  RespWriter message(is_held ? held : output_, session_.version,
                     std::max(output_limit(), used_elsewhere) - used_elsewhere);
  message.push(words.size());
  for (const std::string_view word : words)
    message.bulk(word);
  if (is_held) held_messages_.add(held);
  account();
  server_.touched(*this);
  if (!message.overflowed()) return;
  ++server_.counters().closed_for_output;
  dismiss("it reads its messages too slowly for max-client-output or max-client-memory");
}

// A write that has failed with TIMEOUT may be applied later, and gets no further reply to wait for.
void KvConnection::release_messages(Index answered) {
  replies_.empty() ? held_messages_.release_all(output_) : held_messages_.release(answered, output_);
}

void KvConnection::dismiss(std::string_view why) {
  if (std::exchange(dismissed_, true)) return;
  server_.log().warn("client {} at {}: connection closed: {}", session_.id, session_.peer, why);
  ending_ = true;
  server_.touched(*this);
}

void KvConnection::reauthorize_subscriptions() {
  if (access_.may_keep(subscriptions_)) return;
  access_.audit_refusal("closing its connection: its user may not have its subscriptions any more");
  dismiss("its user may not have its subscriptions any more");
}

}  // namespace keelkv
