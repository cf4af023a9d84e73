#include "client/groups/group_router.hpp"

#include <algorithm>

#include "client/pending_calls.hpp"

namespace keel::client {

HostConnections::HostConnections(Connector& client, Executor& executor, std::function<void()> dialled)
    : client_(client), executor_(executor), dialled_(std::move(dialled)) {
  for (const std::string& seed : client.seeds())
    lines_.push_back({client.make_for_host(seed)});
}

// Routes and calls refer to a line by its place, so a retired line stays until a new address takes that place.
void HostConnections::follow_known_hosts() {
  const KnownHosts& known = client_.hosts();
  if (std::exchange(followed_hosts_, known.version()) == known.version()) return;
  for (Line& line : lines_)
    line.is_retired = line.named.host != nobody && std::ranges::count(known.entries(), line.named) == 0;
  for (const KnownHosts::Entry& entry : known.entries()) {
    if (std::ranges::count(client_.seeds(), entry.address) > 0 || std::ranges::count(lines_, entry, &Line::named) > 0)
      continue;
    const auto unused = std::ranges::find_if(lines_, [](const Line& line) {
      return line.is_retired && line.calls == 0 && line.dial_at != Instant::max() && !line.connector->answering();
    });
    if (unused != lines_.end()) unused->connector->close();
    Line& line = unused == lines_.end() ? lines_.emplace_back() : *unused;
    line = Line{.connector = client_.make_for_host(entry.address), .named = entry};
  }
}

// A host that lags may have left out a new one, so a retired line is used until it is lost.
bool HostConnections::is_needless(const Line& line) const {
  const auto reaches_its_host = [&](const Line& other) { return other.connector->answering() == line.named.host; };
  return line.is_retired || (line.named.host != nobody && std::ranges::any_of(lines_, reaches_its_host));
}

// Whether the server is connected and responsive. If not, dials the server once `dial_at` is reached.
bool HostConnections::answers(Line& line) {
  if (const auto host = line.connector->answering()) {
    line.host = *host;
    line.refuses = false;
    return true;
  }
  if (executor_.now() < line.dial_at || is_needless(line)) return false;
  line.dial_at = Instant::max();
  line.connector->call({}, 2 * longest_attempt, [this, &line](const Result<Answer>& pong) {
    line.host = line.connector->answering().value_or(line.host);
    const bool is_untried = line.named.host != nobody && line.host == nobody;
    line.dial_at = executor_.now() + (is_untried ? untried_dial_pause : dial_pause);
    line.has_failed = !pong;
    line.refuses = !pong && !is_temporary(pong.error().code);
    if (!pong) trouble_ = {line.refuses ? pong.error().code : ErrorCode::no_leader, pong.error().message};
    dialled_();
  });
  return false;
}

// A host that has answered nowhere yet may be at any address that is not connected.
std::optional<std::size_t> HostConnections::choose(NodeId host, std::size_t start) {
  follow_known_hosts();
  if (host != nobody) {
    const auto known = std::ranges::find(lines_, host, &Line::host);
    if (known != lines_.end() && answers(*known)) return known - lines_.begin();
    for (auto each = lines_.begin(); each != lines_.end(); ++each) {
      const bool may_have_it = each->named.host == nobody ? known == lines_.end() : each->named.host == host;
      if (may_have_it && answers(*each) && each->host == host) return each - lines_.begin();
    }
  }
  for (std::size_t step = 0; step < lines_.size(); ++step) {
    const std::size_t server = (start + step) % lines_.size();
    if (answers(lines_[server])) return server;
  }
  return std::nullopt;
}

void HostConnections::call(std::size_t server, Request request, Duration timeout, Completion<Answer> done) {
  Line& line = lines_[server];
  ++line.calls;
  line.connector->call(std::move(request), timeout, [&line, done = std::move(done)](Result<Answer> answer) mutable {
    done(std::move(answer));
    --line.calls;
  });
}

bool HostConnections::all_refuse() const {
  return std::ranges::all_of(lines_, [](const Line& line) {
    const bool is_out_of_reach =
        line.is_retired || (line.named.host != nobody && line.host == nobody && line.has_failed);
    return is_out_of_reach || (line.refuses && line.dial_at != Instant::max());
  });
}

void HostConnections::close() {
  for (Line& line : lines_)
    line.connector->close();
}

GroupRouter::GroupRouter(Connector& client, Executor& executor, bool exactly_once, std::uint64_t seed)
    : executor_(executor),
      exactly_once_(exactly_once),
      random_(seed),
      lines_(client, executor, [this] { resume_.at(executor_.now(), [this] { resume_unconnected(); }); }) {}

void GroupRouter::call(Request request, Duration timeout, Completion<Answer> done) {
  if (is_closed_) return done(fail(ErrorCode::stopping, "this client is closed"));
  if (auto room = calls_.check_room(request); !room && !may_use_reserve(request))
    return done(std::unexpected(std::move(room).error()));
  if (routes_.size() >= max_routes) {
    std::erase_if(routes_, [](const auto& each) { return each.second.calls == 0 && each.second.pause == TimerId(); });
  }
  const GroupId group = request.group;
  start(std::move(request), timeout, std::move(done));
  proceed(group);
}

// Groups that cannot serve keep their calls until these time out, and can use up the client's limits. So groups with
// little pending may use a reserve of another 50%.
bool GroupRouter::may_use_reserve(const Request& request) const {
  constexpr std::size_t shares = 16;
  const auto route = routes_.find(request.group);
  const bool is_modest =
      route == routes_.end() || route->second.calls == 0 ||
      (route->second.calls < max_pending_calls / shares && route->second.bytes < max_pending_bytes / shares);
  return is_modest && calls_.size() < max_pending_calls * 3 / 2 &&
         calls_.bytes() + request.body.size() <= max_pending_bytes * 3 / 2;
}

// Many groups that cannot serve would fill the reserve too. So their calls fail instead of waiting while more than half
// of the reserve is in use.
bool GroupRouter::must_make_room(const Route& route, const Error& why) const {
  return route.failures > 1 && why.code != ErrorCode::overloaded &&
         (calls_.size() > max_pending_calls * 5 / 4 || calls_.bytes() > max_pending_bytes * 5 / 4);
}

void GroupRouter::start(Request request, Duration timeout, Completion<Answer> done) {
  const auto [found, is_new] = routes_.try_emplace(request.group, Route{SendQueue(exactly_once_)});
  Route& route = found->second;
  if (is_new) route.turn = static_cast<std::uint32_t>(random_.next());
  ++route.calls;
  route.bytes += request.body.size();
  route.queue.add(calls_.add(std::move(request), timeout, std::move(done)), executor_.now());
}

void GroupRouter::proceed(GroupId group) {
  const auto found = routes_.find(group);
  if (found == routes_.end()) return;
  Route& route = found->second;
  while (route.pause == TimerId()) {
    if (route.queue.begin_opening()) open_session(group);
    const auto id = route.queue.next();
    if (!id) return;
    const auto server = lines_.choose(route.leader, route.turn);
    if (!server && lines_.all_refuse()) return fail_waiting(route, lines_.trouble(), false);
    if (!server) {
      unconnected_.insert(group);
      if (!resume_.is_set()) resume_.after(HostConnections::dial_pause, [this] { resume_unconnected(); });
      return;
    }
    Call& call = calls_.at(*id);
    executor_.now() < call.deadline ? send(call, route, *server) : expire(*id);
  }
}

void GroupRouter::resume_unconnected() {
  for (const GroupId group : std::exchange(unconnected_, {}))
    proceed(group);
}

// If opening the session times out, the next waiting command tries again.
void GroupRouter::open_session(GroupId group) {
  start({.kind = RequestKind::session, .group = group}, 2 * longest_attempt,
        [this, group](const Result<Answer>& opened) {
          Route& route = routes_.at(group);
          if (route.queue.end_opening(opened, executor_.now())) return;
          if (!is_temporary(opened.error().code)) fail_waiting(route, opened.error(), true);
        });
}

void GroupRouter::send(Call& call, Route& route, std::size_t server) {
  if (auto prepared = route.queue.send(call); !prepared)
    return finish(call.request.id, std::unexpected(std::move(prepared).error()));
  route.server = server;
  if (lines_.host_at(server) != route.leader) route.turn = server;
  lines_.call(server, call.request, call.time_for_attempt(executor_.now()),
              [this, id = call.request.id, server](Result<Answer> answer) { answered(id, server, std::move(answer)); });
}

// Runs in a completion of `lines_`, which must not be re-entered. So waiting calls are sent from a timer, even if its
// delay is zero.
void GroupRouter::answered(std::uint64_t id, std::size_t server, Result<Answer> answer) {
  Call& call = calls_.at(id);
  const GroupId group = call.request.group;
  Route& route = routes_.at(group);
  using Next = SendQueue::Next;
  if (answer) {
    if (answer->leader != nobody) route.leader = answer->leader;
    route.failures = 0;
    route.last_failure.reset();
    finish(id, std::move(answer));
  } else if (const auto next = route.queue.after_failure(call, answer.error()); next == Next::finish || is_closed_) {
    if (is_temporary(answer.error().code)) leave(route, server, answer.error());
    finish(id, std::move(answer));
  } else if (next == Next::back_off) {
    try_again(call, server, std::move(answer).error());
  } else if (executor_.now() >= call.deadline) {
    expire(id);
  }
  if (route.queue.has_work()) pause(group, Duration());
}

// A host without the group names one that has it. After any other refusal the next server in turn is asked.
// Following a hint does not move the turn, or a hint at a host that cannot serve would hide all later servers.
void GroupRouter::leave(Route& route, std::size_t server, const Error& why) {
  if (route.server != server || why.code == ErrorCode::overloaded) return;
  route.leader = why.code == ErrorCode::not_leader ? NodeId(why.leader) : nobody;
  ++route.server;
  if (route.turn == server) ++route.turn;
}

void GroupRouter::try_again(Call& call, std::size_t server, Error why) {
  Route& route = routes_.at(call.request.group);
  leave(route, server, why);
  const bool makes_room = must_make_room(route, why);
  if (route.pause == TimerId()) {
    const bool is_first_hint = route.failures == 0 && why.code == ErrorCode::not_leader;
    const ErrorCode kind = why.code == ErrorCode::overloaded ? why.code : ErrorCode::no_leader;
    pause(call.request.group, is_first_hint ? Duration() : pause_after(route.failures, kind, random_));
    ++route.failures;
  }
  // Commands that wait for their session are never sent, so they get no refusal of their own.
  if (makes_room)
    return fail_waiting(route, {ErrorCode::overloaded, "too many calls wait for a leader; " + why.message}, false);
  // A `not_leader` hint is less informative than a recent refusal from a host that has the group.
  if (!route.last_failure || why.code != ErrorCode::not_leader || executor_.now() > route.failed_at + longest_attempt) {
    route.last_failure = std::move(why);
    route.failed_at = executor_.now();
  }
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

// Fails a call that waits to be sent. An attempt in progress times out by itself, at the same deadline.
void GroupRouter::expire(std::uint64_t id) {
  const GroupId group = calls_.at(id).request.group;
  Route& route = routes_.at(group);
  if (!route.queue.is_unsent(calls_.at(id))) return;
  const Error busy{ErrorCode::overloaded, "earlier commands had to be applied first"};
  const Error& why = unconnected_.contains(group) ? lines_.trouble()
                     : route.last_failure         ? *route.last_failure
                     : route.queue.session() != 0 ? busy
                                                  : lines_.trouble();
  const bool is_telling = why.code == ErrorCode::overloaded;
  finish(id, fail(is_telling ? why.code : ErrorCode::no_leader, "timed out; last error: " + why.message));
  if (route.queue.has_work()) pause(group, Duration());
}

// The completion of a call that opens a session may finish others.
void GroupRouter::fail_waiting(Route& route, const Error& why, bool only_of_session) {
  for (const std::uint64_t id : route.queue.unsent(only_of_session)) {
    if (calls_.find(id) != calls_.end()) finish(id, std::unexpected(why));
  }
}

void GroupRouter::finish(std::uint64_t id, Result<Answer> result) {
  const auto call = calls_.find(id);
  Route& route = routes_.at(call->second.request.group);
  route.bytes -= call->second.request.body.size();
  if (--route.calls == 0) route.last_failure.reset();
  route.queue.finish(calls_.take(call), std::move(result));
}

void GroupRouter::close() {
  if (std::exchange(is_closed_, true)) return;
  for (auto& [group, route] : routes_) {
    executor_.cancel(route.pause);
    fail_waiting(route, {ErrorCode::stopping, "this client was closed"}, false);
    if (route.queue.session() == 0) continue;
    if (const auto server = lines_.choose(nobody, route.server)) {
      lines_.call(*server, {.kind = RequestKind::session, .session = route.queue.session(), .group = group},
                  longest_attempt, [](const Result<Answer>&) {});
    }
  }
  lines_.close();
  resume_.cancel();
}

}  // namespace keel::client
