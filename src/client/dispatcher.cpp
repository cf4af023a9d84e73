#include "client/dispatcher.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "client/retry_rules.hpp"

namespace keel::client {
namespace {

constexpr int failures_to_leave = 3;

// Members differ in how much of the log they have, and in what they can read.
bool is_lack_of_one_server(RequestKind kind, ErrorCode code) {
  return (kind == RequestKind::follow || kind == RequestKind::snapshot) &&
         (code == ErrorCode::compacted || code == ErrorCode::corrupt || code == ErrorCode::unsupported);
}

}  // namespace

Dispatcher::Dispatcher(const Options& options, Connections& connections, Executor& executor)
    : exactly_once_(options.exactly_once),
      is_for_consumer_(options.is_for_consumer),
      tries_once_(options.tries_once),
      servers_(options.servers.size()),
      log_(options.log ? options.log : [](std::string_view) {}),
      executor_(executor),
      random_(options.seed),
      router_(options.servers, random_.below(options.servers.size()), connections, executor, *this) {}

void Dispatcher::call(Request request, Duration timeout, Completion<Answer> done) {
  if (is_closed_) return done(fail(ErrorCode::stopping, "this client is closed"));
  if (auto room = check_room(calls_.size(), bytes_, request.body.size()); !room)
    return done(std::unexpected(std::move(room).error()));
  start(std::move(request), timeout, std::move(done));
}

Result<void> Dispatcher::check_room(std::size_t calls, std::size_t bytes, std::size_t more_bytes) {
  if (calls < max_calls && (bytes + more_bytes <= max_bytes || bytes == 0)) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} calls with {} bytes are pending (limits: {} calls, {} bytes); try again later", calls,
                          bytes, max_calls, max_bytes));
}

void Dispatcher::start(Request request, Duration timeout, Completion<Answer> done) {
  const std::uint64_t id = ++last_id_;
  request.id = id;
  bytes_ += request.body.size();
  const Instant deadline = executor_.now() + std::clamp(timeout, Duration(), longest_timeout);
  const TimerId timer = executor_.at(deadline, [this, id] { expire(id); });
  const auto [call, is_new] = calls_.emplace(id, Call{std::move(request), deadline, timer, std::move(done)});
  wait(call->second);
  proceed();
}

void Dispatcher::wait(const Call& call) {
  const bool needs_number = exactly_once_ && call.request.kind == RequestKind::command && call.number == 0;
  (needs_number ? numberless_ : waiting_).insert(call.request.id);
}

// Sends what waits, in the order in which it was submitted. Commands that cannot get a number yet let the others pass:
// they may be waiting for one of those. Every event that can make room ends with this.
void Dispatcher::proceed() {
  if (session_ == 0 && !numberless_.empty()) open_session();
  while (pause_ == TimerId()) {
    const bool may_number = session_ != 0 && !numberless_.empty();
    if (waiting_.empty() && !may_number) return;
    const auto server = router_.choose();
    if (!server) return;
    const bool is_next = may_number && (waiting_.empty() || *numberless_.begin() < *waiting_.begin());
    Progress progress = is_next ? send_first(numberless_, *server) : Progress::no_number;
    if (progress == Progress::no_number && !waiting_.empty()) progress = send_first(waiting_, *server);
    if (progress != Progress::made) return;  // until there are answers
  }
}

Dispatcher::Progress Dispatcher::send_first(std::set<std::uint64_t>& queue, std::size_t server) {
  const auto found = calls_.find(*queue.begin());
  const std::size_t size = found->second.request.body.size();
  if (const std::uint64_t most = router_.max_request_bytes(server); size > most) {
    finish(found, fail(ErrorCode::too_large, fmt::format("{} bytes are too much for {}, which accepts {} in a request",
                                                         size, router_.address(server), most)));
    return Progress::made;
  }
  if (!router_.has_room(server, size)) return Progress::no_room;
  if (!give_number(found->second)) return Progress::no_number;
  queue.erase(queue.begin());
  send(found->second, server);
  return Progress::made;
}

void Dispatcher::send(Call& call, std::size_t server) {
  call.request.timeout = std::max(call.deadline - executor_.now(), Duration(1));
  if (may_repeat(call.request)) call.request.timeout = std::min(call.request.timeout, longest_attempt);
  call.server = server;
  router_.send(server, call.request);
}

// A command of a session keeps its number in all attempts: by it the state machines know that it is the same. False if an
// earlier command has waited for too long.
bool Dispatcher::give_number(Call& call) {
  if (!exactly_once_ || call.request.kind != RequestKind::command) return true;
  if (call.number == 0) {
    const auto number = numbers_.begin();
    if (!number) return false;
    call.number = *number;
    call.request.session = session_;
  }
  if (call.request.session == session_) call.request.sequence = numbers_.sequence_of(call.number);
  return true;
}

void Dispatcher::open_session() {
  if (std::exchange(is_opening_, true)) return;
  start({.kind = RequestKind::session}, longest_timeout, [this](const Result<Answer>& opened) { on_session(opened); });
}

void Dispatcher::on_session(const Result<Answer>& opened) {
  is_opening_ = false;
  while (!opened && !numberless_.empty())
    finish(calls_.find(*numberless_.begin()), std::unexpected(opened.error()));
  if (!opened) return;
  std::from_chars(opened->body.data(), opened->body.data() + opened->body.size(), session_);
  numbers_ = {};
}

void Dispatcher::on_welcome(std::size_t server, Welcome welcome) {
  if (!follows_leader()) welcome.leader = nobody;
  router_.on_welcome(server, welcome);
  proceed();
}

void Dispatcher::on_answer(std::size_t server, Answer answer) {
  router_.on_leader(server, follows_leader() ? answer.leader : nobody);
  const auto found = calls_.find(answer.id);
  if (found == calls_.end() || found->second.server != server) return proceed();  // a ping, or too late
  found->second.server.reset();
  router_.end_request(server, found->second.request.body.size());
  if (answer.error) {
    Error why{*answer.error, router_.address(server) + ": " + answer.body, answer.leader.value(),
              answer.position.index.value()};
    if (is_lack_of_one_server(found->second.request.kind, why.code)) {
      ask_another(found, server, std::move(why));
    } else {
      if (is_for_consumer_ && is_temporary(why.code)) router_.leave();
      refuse(found, std::move(why));
    }
  } else {
    failures_ = 0;
    finish(found, std::move(answer));
  }
  proceed();
}

void Dispatcher::on_lost(std::size_t server, Error why) {
  router_.on_lost(server, !is_temporary(why.code));
  why.message = router_.address(server) + ": " + why.message;
  log_(why.message);
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto call = next++;
    if (call->second.server != server) continue;
    call->second.server.reset();
    refuse(call, {ErrorCode::io, why.message + "; the connection was lost before the answer arrived"});
  }
  if (router_.all_refuse() && is_for_consumer_ && why.code == ErrorCode::wrong_version)
    fail_all({why.code, "no server is new enough to follow its log; " + why.message});
  if (router_.all_refuse()) fail_all({ErrorCode::invalid, "no server accepts this client; " + why.message});
  if (tries_once_) return fail_all({ErrorCode::no_leader, why.message});
  if (!router_.chosen()) back_off(std::move(why));
  proceed();
}

void Dispatcher::on_silent(std::size_t server, Duration silence) {
  log_(fmt::format("{}: no answer for {:.1f} s; looking for another server", router_.address(server),
                   std::chrono::duration<double>(silence).count()));
  if (tries_once_) abandon(server);
}

// Its owner has other servers. Commands that cannot be repeated wait for this one.
void Dispatcher::abandon(std::size_t server) {
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto call = next++;
    const bool was_sent = call->second.server.has_value();
    if (was_sent && !may_repeat(call->second.request)) continue;
    if (was_sent) router_.end_request(server, call->second.request.body.size());
    finish(call,
           fail(was_sent ? ErrorCode::timed_out : ErrorCode::no_leader, router_.address(server) + " does not answer"));
  }
}

// The silent server may still apply what it has received.
void Dispatcher::on_bypassed(std::size_t server) {
  for (auto& [id, call] : calls_) {
    if (call.server != server || !may_repeat(call.request)) continue;
    call.server.reset();
    call.is_uncertain |= call.request.kind == RequestKind::command;
    router_.end_request(server, call.request.body.size());
    wait(call);
  }
}

// The last attempt has ended with an error.
void Dispatcher::refuse(Calls::iterator found, Error why) {
  if (tries_once_) return finish(found, std::unexpected(std::move(why)));
  Call& call = found->second;
  if (why.code == ErrorCode::session_expired && call.number != 0) {
    if (call.request.session == session_) session_ = 0;
    if (call.is_uncertain) return finish(found, std::unexpected(std::move(why)));
    call.number = 0;  // it was not applied, and gets a number of the next session
    call.request.session = 0;
    wait(call);
  } else if (!is_temporary(why.code) || (is_unknown(why) && !may_repeat(call.request))) {
    finish(found, std::unexpected(std::move(why)));
  } else {
    call.is_uncertain |= is_unknown(why) && call.request.kind == RequestKind::command;
    wait(call);
    back_off(std::move(why));
  }
}

// The router takes the servers in turn, so one that comes again shows that the rest cannot be reached.
void Dispatcher::ask_another(Calls::iterator found, std::size_t server, Error why) {
  Call& call = found->second;
  const auto rank = [](const Error& error) {
    return std::pair(error.code != ErrorCode::compacted, error.first_available);
  };
  if (!call.lack || rank(why) < rank(*call.lack)) call.lack = std::move(why);
  if (!call.lacking.insert(server).second || call.lacking.size() == servers_)
    return finish(found, std::unexpected(*call.lack));
  wait(call);
  router_.leave();
}

// Waits before anything is sent again.
void Dispatcher::back_off(Error why) {
  last_failure_ = std::move(why);
  if (pause_ != TimerId() || is_closed_) return;
  pause_for(pause_after(failures_, last_failure_.code, random_));
  if (++failures_ % failures_to_leave == 0 && last_failure_.code != ErrorCode::overloaded) router_.leave();
}

void Dispatcher::pause_for(Duration time) {
  pause_ = executor_.at(executor_.now() + time, [this] {
    pause_ = TimerId();
    proceed();
  });
}

void Dispatcher::expire(std::uint64_t id) {
  const auto found = calls_.find(id);
  Call& call = found->second;
  // Others may have waited for this call. Those whose time is over too must end first, unsent.
  if (pause_ == TimerId()) pause_for(Duration());
  if (const auto server = std::exchange(call.server, std::nullopt)) {
    router_.end_request(*server, call.request.body.size());
    if (is_for_consumer_ && call.request.kind == RequestKind::follow) router_.leave();  // its disk may hang
    return finish(found, fail(ErrorCode::timed_out, router_.address(*server) + " has not answered in time"));
  }
  const bool lacks_session = session_ == 0 && numberless_.contains(id);
  if (const auto server = router_.chosen(); server && failures_ == 0 && !lacks_session) {
    return finish(found, fail(ErrorCode::overloaded,
                              "timed out unsent: " + router_.address(*server) + " was busy with earlier calls"));
  }
  const ErrorCode code = is_unknown(last_failure_) ? ErrorCode::no_leader : last_failure_.code;
  finish(found, fail(code, "timed out; last error: " + last_failure_.message));
}

void Dispatcher::fail_all(const Error& why) {
  while (!calls_.empty()) {
    const auto call = calls_.begin();
    const bool was_sent = call->second.server.has_value();
    finish(call, std::unexpected(was_sent ? Error{ErrorCode::io, why.message + " before the answer arrived"} : why));
  }
}

void Dispatcher::close() {
  if (std::exchange(is_closed_, true)) return;
  executor_.cancel(std::exchange(pause_, TimerId()));
  fail_all({ErrorCode::stopping, "this client was closed"});
  if (const auto server = router_.chosen(); server && session_ != 0)
    router_.send(*server, {.kind = RequestKind::session, .timeout = longest_attempt, .session = session_});
  router_.close();
}

// Whatever became of the last attempt, an earlier one may have been applied.
void Dispatcher::finish(Calls::iterator found, Result<Answer> result) {
  Call call = std::move(found->second);
  calls_.erase(found);
  waiting_.erase(call.request.id);
  numberless_.erase(call.request.id);
  executor_.cancel(call.timer);
  bytes_ -= call.request.body.size();
  if (call.number != 0 && call.request.session == session_) numbers_.end(call.number);
  if (!result && call.is_uncertain) result = std::unexpected(as_unknown(result.error()));
  call.done(std::move(result));
}

}  // namespace keel::client
