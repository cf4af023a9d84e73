#include "client/dispatcher.hpp"

#include <utility>

#include <fmt/format.h>

#include "client/pending_calls.hpp"
#include "core/base/timeout.hpp"

namespace keel::client {
namespace {

constexpr int failures_to_leave = 3;

// Members differ in how much of the log they have, and in what they can read.
bool is_server_specific_error(RequestKind kind, ErrorCode code) {
  return (kind == RequestKind::follow || kind == RequestKind::snapshot) &&
         (code == ErrorCode::compacted || code == ErrorCode::corrupt || code == ErrorCode::unsupported);
}

}  // namespace

Dispatcher::Dispatcher(const Options& options, Connections& connections, Executor& executor)
    : is_for_consumer_(options.is_for_consumer),
      tries_once_(options.tries_once),
      servers_(options.servers.size()),
      log_(options.log ? options.log : [](std::string_view) {}),
      executor_(executor),
      random_(options.seed),
      router_(options.servers, random_.below(options.servers.size()), connections, executor, *this),
      queue_(options.exactly_once) {}

void Dispatcher::call(Request request, Duration timeout, Completion<Answer> done) {
  if (is_closed_) return done(fail(ErrorCode::stopping, "this client is closed"));
  if (auto room = calls_.check_room(request); !room) return done(std::unexpected(std::move(room).error()));
  start(std::move(request), timeout, std::move(done));
}

void Dispatcher::start(Request request, Duration timeout, Completion<Answer> done) {
  queue_.add(calls_.add(std::move(request), timeout, std::move(done)), executor_.now());
  proceed();
}

// Every event that can free capacity ends by calling this function.
void Dispatcher::proceed() {
  if (queue_.begin_opening())
    start({.kind = RequestKind::session}, longest_timeout,
          [this](const Result<Answer>& opened) { on_session(opened); });
  while (!pause_.is_set()) {
    const auto id = queue_.next();
    const auto server = id ? router_.choose() : std::nullopt;
    if (!id || !server || !try_send(calls_.find(*id), *server)) return;
  }
}

// Returns false if the connection has no room. The next answer then resumes sending.
bool Dispatcher::try_send(Calls::Iterator found, std::size_t server) {
  Call& call = found->second;
  const std::size_t size = call.request.body.size();
  if (const std::uint64_t most = router_.max_request_bytes(server); size > most) {
    finish(found, fail(ErrorCode::too_large, fmt::format("{} bytes are too much for {}, which accepts {} in a request",
                                                         size, router_.address(server), most)));
    return true;
  }
  if (!router_.has_room(server, size)) return false;
  if (auto prepared = queue_.send(call); !prepared) {
    finish(found, std::unexpected(std::move(prepared).error()));
    return true;
  }
  call.request.timeout = call.time_for_attempt(executor_.now());
  call.server = server;
  router_.send(server, call.request);
  return true;
}

void Dispatcher::on_session(const Result<Answer>& opened) {
  if (queue_.end_opening(opened, executor_.now())) return;
  for (const std::uint64_t id : queue_.unsent(/*only_of_session=*/true))
    finish(calls_.find(id), std::unexpected(opened.error()));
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
    // A new connection reads the credential files again, which may have been renewed.
    if (why.code == ErrorCode::denied && answer.body == expelled_text) {
      found->second.was_expelled = true;
      why.code = ErrorCode::no_leader;
    }
    if (is_server_specific_error(found->second.request.kind, why.code)) {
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
    if (call->second.was_expelled && !call->second.server && !is_temporary(why.code)) {
      finish(call, fail(ErrorCode::denied, why.message));
      continue;
    }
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

// Fails the calls for a silent server, so that the dispatcher's owner can try another server. Commands that were sent
// and cannot be repeated keep waiting.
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
    router_.end_request(server, call.request.body.size());
    queue_.take_back(call, {ErrorCode::timed_out, {}});
  }
}

// The last attempt has ended with an error.
void Dispatcher::refuse(Calls::Iterator found, Error why) {
  if (tries_once_) return finish(found, std::unexpected(std::move(why)));
  const SendQueue::Next next = queue_.after_failure(found->second, why);
  if (next == SendQueue::Next::finish) return finish(found, std::unexpected(std::move(why)));
  if (next == SendQueue::Next::back_off) back_off(std::move(why));
}

// The router takes the servers in turn, so a second refusal from the same server shows that the rest cannot be reached.
void Dispatcher::ask_another(Calls::Iterator found, std::size_t server, Error why) {
  Call& call = found->second;
  const auto rank = [](const Error& error) {
    return std::pair(error.code != ErrorCode::compacted, error.first_available);
  };
  failures_ = 0;  // long pauses before each dead server could use up the call's time
  if (!call.lack || rank(why) < rank(*call.lack)) call.lack = std::move(why);
  if (!call.lacking.insert(server).second || call.lacking.size() == servers_)
    return finish(found, std::unexpected(*call.lack));
  queue_.take_back(call, *call.lack);
  router_.leave();
}

// Waits before anything is sent again.
void Dispatcher::back_off(Error why) {
  last_failure_ = std::move(why);
  if (pause_.is_set() || is_closed_) return;
  pause_.after(pause_after(failures_, last_failure_.code, random_), [this] { proceed(); });
  if (++failures_ % failures_to_leave == 0 && last_failure_.code != ErrorCode::overloaded) router_.leave();
}

void Dispatcher::expire(std::uint64_t id) {
  const auto found = calls_.find(id);
  Call& call = found->second;
  // Other calls may be waiting for this one. The zero pause lets those that have also expired end first, unsent.
  if (!pause_.is_set()) pause_.after(Duration(), [this] { proceed(); });
  if (const auto server = std::exchange(call.server, std::nullopt)) {
    router_.end_request(*server, call.request.body.size());
    // The server's disk may hang, so a consumer tries another server.
    if (is_for_consumer_ && call.request.kind == RequestKind::follow) router_.leave();
    return finish(found, fail(ErrorCode::timed_out, router_.address(*server) + " has not answered in time"));
  }
  const bool lacks_session = queue_.session() == 0 && call.ticket != 0;
  if (const auto server = router_.chosen(); server && failures_ == 0 && !lacks_session) {
    return finish(found, fail(ErrorCode::overloaded,
                              "timed out unsent: " + router_.address(*server) + " was busy with earlier calls"));
  }
  const ErrorCode code = is_unknown(last_failure_) ? ErrorCode::no_leader : last_failure_.code;
  const std::string words = call.ticket != 0 && !call.is_uncertain ? "timed out and not applied" : "timed out";
  finish(found, fail(code, words + "; last error: " + last_failure_.message));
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
  pause_.cancel();
  fail_all({ErrorCode::stopping, "this client was closed"});
  if (const auto server = router_.chosen(); server && queue_.session() != 0)
    router_.send(*server, {.kind = RequestKind::session, .timeout = longest_attempt, .session = queue_.session()});
  router_.close();
}

void Dispatcher::finish(Calls::Iterator found, Result<Answer> result) {
  queue_.finish(calls_.take(found), std::move(result));
}

}  // namespace keel::client
