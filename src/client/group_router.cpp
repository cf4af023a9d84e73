#include "client/group_router.hpp"

#include <algorithm>
#include <charconv>

#include "client/retry_rules.hpp"

namespace keel::client {

GroupRouter::GroupRouter(Connector& client, Executor& executor, bool exactly_once, std::uint64_t seed)
    : executor_(executor), exactly_once_(exactly_once), random_(seed), lines_(client, executor, [this] {
        executor_.cancel(resume_);
        resume_ = executor_.at(executor_.now(), [this] { resume_unconnected(); });
      }) {}

void GroupRouter::call(Request request, Duration timeout, Completion<Answer> done) {
  if (is_closed_) return done(fail(ErrorCode::stopping, "this client is closed"));
  if (auto room = Dispatcher::check_room(calls_.size(), bytes_, request.body.size()); !room)
    return done(std::unexpected(std::move(room).error()));
  if (routes_.size() >= max_routes) {
    std::erase_if(routes_, [](const auto& each) { return each.second.calls == 0 && each.second.pause == TimerId(); });
  }
  const GroupId group = request.group;
  start(std::move(request), timeout, std::move(done));
  proceed(group);
}

void GroupRouter::start(Request request, Duration timeout, Completion<Answer> done) {
  const std::uint64_t id = request.id = ++last_id_;
  const auto [route, is_new] = routes_.try_emplace(request.group);
  if (is_new) route->second.server = static_cast<std::uint32_t>(random_.next());
  ++route->second.calls;
  route->second.waiting.insert(id);
  bytes_ += request.body.size();
  const Instant deadline = executor_.now() + std::clamp(timeout, Duration(), longest_timeout);
  calls_.emplace(
      id, Call{std::move(request), deadline, executor_.at(deadline, [this, id] { expire(id); }), std::move(done)});
}

bool GroupRouter::needs_number(const Call& call) const {
  return exactly_once_ && call.request.kind == RequestKind::command && call.number == 0;
}

// Sends what waits, in the order in which it was submitted. Commands that cannot get a number yet let the others pass.
void GroupRouter::proceed(GroupId group) {
  const auto found = routes_.find(group);
  if (found == routes_.end()) return;
  Route& route = found->second;
  for (auto next = route.waiting.begin(); next != route.waiting.end() && route.pause == TimerId();) {
    const std::uint64_t id = *next;
    Call& call = calls_.at(id);
    const auto server = lines_.choose(route.leader, route.server);
    if (!server && lines_.all_refuse()) return fail_waiting(route, lines_.trouble(), false);
    if (!server) {
      unconnected_.insert(group);
      if (resume_ == TimerId())
        resume_ = executor_.at(executor_.now() + HostLines::dial_pause, [this] { resume_unconnected(); });
      return;
    }
    if (needs_number(call) && route.session == 0) open_session(group, route);
    if (needs_number(call) && route.session != 0) {
      call.number = route.numbers.begin().value_or(0);
      call.request.session = call.number == 0 ? 0 : route.session;
    }
    if (!needs_number(call) && executor_.now() < call.deadline) send(call, route, *server);
    next = route.waiting.upper_bound(id);
  }
}

void GroupRouter::resume_unconnected() {
  resume_ = TimerId();
  for (const GroupId group : std::exchange(unconnected_, {}))
    proceed(group);
}

// If it times out, the next command that waits begins again.
void GroupRouter::open_session(GroupId group, Route& route) {
  if (std::exchange(route.is_opening, true)) return;
  start({.kind = RequestKind::session, .group = group}, 2 * longest_attempt,
        [this, group](const Result<Answer>& opened) {
          Route& same = routes_.at(group);
          same.is_opening = false;
          if (!opened && !is_temporary(opened.error().code)) return fail_waiting(same, opened.error(), true);
          if (!opened) return;
          std::from_chars(opened->body.data(), opened->body.data() + opened->body.size(), same.session);
          same.numbers = {};
        });
}

void GroupRouter::send(Call& call, Route& route, std::size_t server) {
  route.waiting.erase(call.request.id);
  route.server = server;
  if (call.number != 0 && call.request.session == route.session)
    call.request.sequence = route.numbers.sequence_of(call.number);
  Duration timeout = call.deadline - executor_.now();
  if (may_repeat(call.request)) timeout = std::min(timeout, longest_attempt);
  lines_.call(server, call.request, timeout,
              [this, id = call.request.id, server](Result<Answer> answer) { answered(id, server, std::move(answer)); });
}

// It runs inside a line, which must not be called. So what waits is sent after a pause, if only one of no length.
void GroupRouter::answered(std::uint64_t id, std::size_t server, Result<Answer> answer) {
  Call& call = calls_.at(id);
  const GroupId group = call.request.group;
  Route& route = routes_.at(group);
  const bool has_expired = !answer && answer.error().code == ErrorCode::session_expired && call.number != 0;
  if (has_expired && call.request.session == route.session) route.session = 0;
  if (answer) {
    if (answer->leader != nobody) route.leader = answer->leader;
    route.failures = 0;
    route.last_failure.reset();
    finish(id, std::move(answer));
  } else if (has_expired && !call.is_uncertain && !is_closed_) {
    call.number = call.request.session = 0;  // it was not applied, and gets a number of the next session
    try_again(call, server, {ErrorCode::overloaded, answer.error().message});
  } else if (is_closed_ || !is_temporary(answer.error().code) ||
             (is_unknown(answer.error()) && !may_repeat(call.request))) {
    if (is_temporary(answer.error().code)) leave(route, server, answer.error());
    finish(id, std::move(answer));
  } else {
    try_again(call, server, std::move(answer).error());
  }
  if (!route.waiting.empty()) pause(group, Duration());
}

// A host without the group names one that has it. After any other refusal the next server is asked.
void GroupRouter::leave(Route& route, std::size_t server, const Error& why) {
  if (route.server != server || why.code == ErrorCode::overloaded) return;
  route.leader = why.code == ErrorCode::not_leader ? NodeId(why.leader) : nobody;
  ++route.server;
}

void GroupRouter::try_again(Call& call, std::size_t server, Error why) {
  Route& route = routes_.at(call.request.group);
  call.is_uncertain |= is_unknown(why) && call.request.kind == RequestKind::command;
  leave(route, server, why);
  route.waiting.insert(call.request.id);
  if (route.pause == TimerId()) {
    const bool is_first_hint = route.failures == 0 && why.code == ErrorCode::not_leader;
    const ErrorCode kind = why.code == ErrorCode::overloaded ? why.code : ErrorCode::no_leader;
    pause(call.request.group, is_first_hint ? Duration() : pause_after(route.failures, kind, random_));
    ++route.failures;
  }
  // A hint says less than the refusal of a host that has the group.
  if (!route.last_failure || why.code != ErrorCode::not_leader) route.last_failure = std::move(why);
  if (executor_.now() >= call.deadline) expire(call.request.id);
}

void GroupRouter::pause(GroupId group, Duration time) {
  Route& route = routes_.at(group);
  if (route.pause != TimerId() || is_closed_) return;
  route.pause = executor_.at(executor_.now() + time, [this, group] {
    routes_.at(group).pause = TimerId();
    proceed(group);
  });
}

// An attempt in progress ends by itself, at the same time.
void GroupRouter::expire(std::uint64_t id) {
  const GroupId group = calls_.at(id).request.group;
  const Route& route = routes_.at(group);
  if (!route.waiting.contains(id)) return;
  const Error& why = route.last_failure && !unconnected_.contains(group) ? *route.last_failure : lines_.trouble();
  const bool is_telling = why.code == ErrorCode::overloaded;
  finish(id, fail(is_telling ? why.code : ErrorCode::no_leader, "timed out; last error: " + why.message));
  if (!route.waiting.empty()) pause(group, Duration());
}

void GroupRouter::fail_waiting(Route& route, const Error& why, bool only_numberless) {
  for (const std::uint64_t id : std::set(route.waiting)) {
    if (route.waiting.contains(id) && (!only_numberless || needs_number(calls_.at(id))))
      finish(id, std::unexpected(why));
  }
}

void GroupRouter::finish(std::uint64_t id, Result<Answer> result) {
  Call call = std::move(calls_.extract(id).mapped());
  Route& route = routes_.at(call.request.group);
  --route.calls;
  route.waiting.erase(id);
  executor_.cancel(call.timer);
  bytes_ -= call.request.body.size();
  if (call.number != 0 && call.request.session == route.session) route.numbers.end(call.number);
  if (!result && call.is_uncertain) result = std::unexpected(as_unknown(result.error()));
  call.done(std::move(result));
}

void GroupRouter::close() {
  if (std::exchange(is_closed_, true)) return;
  for (auto& [group, route] : routes_) {
    executor_.cancel(route.pause);
    fail_waiting(route, {ErrorCode::stopping, "this client was closed"}, false);
    if (route.session == 0) continue;
    if (const auto server = lines_.choose(nobody, route.server)) {
      lines_.call(*server, {.kind = RequestKind::session, .session = route.session, .group = group}, longest_attempt,
                  [](const Result<Answer>&) {});
    }
  }
  lines_.close();
  executor_.cancel(resume_);
}

}  // namespace keel::client
