#include "client/router.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace keel::client {
namespace {

// Silence is counted in ticks that this client has run, so that a pause of its process does not count.
constexpr Duration tick_time = std::chrono::milliseconds(100);
constexpr int ticks_to_ping_idle = 20;
constexpr int ticks_to_ping = 3;       // while an answer is due
constexpr int ticks_of_patience = 10;  // while an answer is due; then the server is silent
constexpr int ticks_to_give_up = 50;
constexpr int ticks_to_dial_another = 3;
constexpr std::size_t bytes_per_tick = 25'000;  // a slow link, on which a ping waits for the requests before it
constexpr Duration longest_dial_pause = std::chrono::seconds(10);
// While no server serves this client. It must find a cluster that is back before its leases run out there.
constexpr Duration longest_unserved_dial_pause = std::chrono::seconds(1);
// Minimum time between following two leader hints, so that servers which disagree cannot keep this client moving.
constexpr Duration follow_interval = std::chrono::milliseconds(100);
// How long leader hints are ignored after a server could not serve: the other servers may still name it as their
// leader. Meanwhile they forward requests.
constexpr Duration follow_pause = std::chrono::seconds(2);

}  // namespace

// A server that is far away, or has much to receive, gets more time.
int Router::Server::patience_ticks() const {
  return ticks_of_patience + (2 * greeting_ticks) + static_cast<int>(bytes / bytes_per_tick);
}

Router::Router(std::vector<std::string> servers, std::size_t first, Connections& connections, Executor& executor,
               Owner& owner)
    : connections_(connections), executor_(executor), owner_(owner), last_(first) {
  for (std::string& address : servers)
    servers_.push_back({.address = std::move(address)});
}

std::optional<std::size_t> Router::choose() {
  if (!chosen_) try_next(!is_any(State::connecting));
  return chosen_;
}

// Takes the servers in turn.
void Router::try_next(bool must_dial) {
  if (expects_welcome()) return;
  for (std::size_t step = 1; step <= servers_.size(); ++step) {
    const std::size_t next = (last_ + step) % servers_.size();
    const Server& it = servers_[next];
    if (it.answers()) return switch_to(next);
    if (it.state == State::closed && (must_dial || executor_.now() >= std::min(it.dial_at, it.urgent_dial_at))) {
      last_ = next;
      return connect(next);
    }
  }
}

void Router::leave() {
  if (!chosen_) return;
  follow_at_ = executor_.now() + follow_pause;
  close_if_unused(*std::exchange(chosen_, std::nullopt));
}

bool Router::has_room(std::size_t server, std::size_t bytes) const {
  const Server& it = servers_[server];
  return it.requests == 0 || (it.requests < max_requests && it.bytes + bytes <= it.max_request_bytes);
}

void Router::send(std::size_t server, const Request& request) {
  ++servers_[server].requests;
  servers_[server].bytes += request.body.size();
  servers_[server].silence.was_asked = true;
  connections_.send(server, request);
}

void Router::end_request(std::size_t server, std::size_t bytes) {
  --servers_[server].requests;
  servers_[server].bytes -= bytes;
  close_if_unused(server);
}

void Router::on_welcome(std::size_t server, const Welcome& welcome) {
  Server& it = servers_[server];
  it.state = State::connected;
  it.node = welcome.node;
  it.max_request_bytes = welcome.max_request_bytes;
  it.refuses = false;
  it.greeting_ticks = static_cast<int>((executor_.now() - it.dialled) / tick_time);
  if (!chosen_ || servers_[*chosen_].is_silent() || welcome.node == welcome.leader) switch_to(server);
  on_leader(server, welcome.leader);
  close_if_unused(server);
}

void Router::on_leader(std::size_t server, NodeId leader) {
  on_heard(server);
  servers_[server].leader = leader;
  if (chosen_ == server) follow(leader);
}

void Router::on_lost(std::size_t server, bool refused) {
  servers_[server].state = State::closed;
  servers_[server].requests = 0;
  servers_[server].bytes = 0;
  servers_[server].refuses = refused;
  if (chosen_ == server) chosen_.reset();
}

void Router::close() {
  timer_.cancel();
  chosen_.reset();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (std::exchange(servers_[i].state, State::closed) != State::closed) connections_.close(i);
  }
}

bool Router::is_any(State state) const { return std::ranges::find(servers_, state, &Server::state) != servers_.end(); }
bool Router::all_refuse() const { return std::ranges::all_of(servers_, &Server::refuses); }

bool Router::expects_welcome() const {
  return std::ranges::any_of(servers_, [](const Server& it) {
    return it.state == State::connecting && it.silence.ticks < ticks_to_dial_another;
  });
}

void Router::connect(std::size_t server) {
  Server& it = servers_[server];
  it.state = State::connecting;
  it.silence = {};
  it.dialled = executor_.now();
  it.urgent_dial_at = it.dialled + longest_unserved_dial_pause;
  it.dial_at = it.dialled + std::min(follow_interval * (2 << it.unsuccessful_dials), longest_dial_pause);
  it.unsuccessful_dials = std::min(it.unsuccessful_dials + 1, 10);
  start_ticking();
  connections_.connect(server);
}

void Router::switch_to(std::size_t server) {
  last_ = server;
  servers_[server].unsuccessful_dials = 0;
  servers_[server].dial_at = {};
  const auto before = std::exchange(chosen_, server);
  if (before && *before != server) close_if_unused(*before);
}

void Router::close_if_unused(std::size_t server) {
  Server& it = servers_[server];
  if (it.state != State::connected || it.requests > 0 || chosen_ == server) return;
  it.state = State::closed;
  connections_.close(server);
}

// Looks for the leader while the chosen server goes on serving: where it answered last, then where nobody has answered
// yet, then everywhere else, because nodes can move. Each server that was dialled in vain is left alone for a growing
// time.
void Router::follow(NodeId leader) {
  if (leader == nobody) return;
  if (const NodeId before = std::exchange(leader_, leader); before != leader && before != nobody) {
    for (Server& it : servers_) {
      it.unsuccessful_dials = 0;
      it.dial_at = {};
    }
  }
  const Instant now = executor_.now();
  if (servers_[*chosen_].node == leader || now < follow_at_ || expects_welcome()) return;
  const auto rank = [&](const Server& it) {
    const bool is_open = it.state == State::closed ? now >= it.dial_at : it.answers() && it.node == leader;
    return std::tuple(!is_open, it.node != leader, it.node != nobody, it.dialled);
  };
  const auto next = std::ranges::min_element(servers_, {}, rank);
  if (std::get<0>(rank(*next))) return;
  follow_at_ = now + follow_interval;
  const auto server = static_cast<std::size_t>(next - servers_.begin());
  next->state == State::connected ? switch_to(server) : connect(server);
}

void Router::start_ticking() {
  if (!timer_.is_set()) timer_.after(tick_time, [this] { tick(); });
}

void Router::tick() {
  if (!is_any(State::connecting) && !is_any(State::connected)) return;
  start_ticking();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i].state != State::closed) watch(i);
  }
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i].is_silent()) bypass_silent_server(i);
  }
  owner_.on_tick();
}

void Router::watch(std::size_t server) {
  Server& it = servers_[server];
  Silence& silence = it.silence;
  if (++silence.ticks >= ticks_to_give_up) {
    if (it.state == State::connecting && connections_.needs_more_time(server)) return;
    it.urgent_dial_at = executor_.now() + follow_pause;
    it.dial_at = std::max(it.dial_at, it.urgent_dial_at);
    return give_up(server, "the server does not answer");
  }
  if (it.state != State::connected) return;
  if (silence.was_asked || silence.was_pinged || it.requests > 0) ++silence.owed_ticks;
  if (silence.owed_ticks >= ticks_to_ping || silence.ticks >= ticks_to_ping_idle) ping(server);
  if (silence.owed_ticks > it.patience_ticks() && !std::exchange(silence.is_too_long, true)) {
    owner_.on_silent(server, tick_time * silence.owed_ticks);
  }
}

// A command that cannot be repeated is worth waiting for while its server may only be slow. That ends when the cluster
// has replaced the server as its leader.
void Router::bypass_silent_server(std::size_t silent) {
  if (!chosen_ || servers_[*chosen_].is_silent()) return try_next(false);
  Server& it = servers_[silent];
  const NodeId leader = servers_[*chosen_].leader;
  if (it.leader == it.node && leader != nobody && leader != it.node) {
    return give_up(silent, fmt::format("the server does not answer, and node {} leads now", leader.value()));
  }
  ping(*chosen_);  // to learn of a new leader
  if (!std::exchange(it.silence.was_bypassed, true)) owner_.on_bypassed(silent);
}

void Router::ping(std::size_t server) {
  if (!std::exchange(servers_[server].silence.was_pinged, true)) connections_.send(server, Request());
}

void Router::give_up(std::size_t server, std::string why) {
  connections_.close(server);
  owner_.on_given_up(server, std::move(why));
}

}  // namespace keel::client
