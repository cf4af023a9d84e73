#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "client/connector.hpp"
#include "client/pending_calls.hpp"
#include "client/send_queue.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::client {

// A client's connections to hosts, which all groups share. Each is made when it is first wanted. Calls go only to a
// server that has answered, so one that is down or silent holds up nothing.
//
// The first servers are the seeds, which stay. The others have the addresses that the hosts have named. Those may be
// unreachable from here, as behind NAT, so a seed is always preferred.
class HostConnections {
 public:
  static constexpr Duration dial_pause = std::chrono::milliseconds(250);   // after a failed connection attempt
  static constexpr Duration untried_dial_pause = std::chrono::seconds(2);  // if a named address has never answered

  // `dialled` is called when an attempt to connect has ended, and must not call this object.
  HostConnections(Connector& client, Executor& executor, std::function<void()> dialled);

  // Returns the server of `host` if it is responsive, otherwise the first responsive server from `start` on. Dials the
  // servers that had to be skipped.
  [[nodiscard]] std::optional<std::size_t> choose(NodeId host, std::size_t start);
  // Makes one attempt, as Dispatcher::call.
  void call(std::size_t server, Request request, Duration timeout, Completion<Answer> done);
  void close();

  [[nodiscard]] NodeId host_at(std::size_t server) const { return lines_[server].host; }
  // Why a server could not be reached, the last time that happened.
  [[nodiscard]] const Error& trouble() const { return trouble_; }
  // Whether every server has refused this client with a permanent error.
  [[nodiscard]] bool all_refuse() const;

 private:
  struct Line {
    std::unique_ptr<Connector> connector;
    NodeId host = nobody;  // the host that last answered at this address
    Instant dial_at = Instant::min();
    bool refuses = false;
    KnownHosts::Entry named = {};  // empty for a seed
    bool is_retired = false;       // the hosts no longer name its address
    bool has_failed = false;       // its last attempt to connect
    std::size_t calls = 0;
  };

  [[nodiscard]] bool answers(Line& line);
  [[nodiscard]] bool is_needless(const Line& line) const;
  void follow_known_hosts();

  Connector& client_;
  Executor& executor_;
  const std::function<void()> dialled_;
  std::deque<Line> lines_;
  std::uint64_t followed_hosts_ = 0;  // KnownHosts::version
  Error trouble_{ErrorCode::no_leader, "no server has answered yet"};
};

// The counterpart of Dispatcher for the many groups on a set of hosts. Learns each group's leader from the answers, and
// keeps a session with each group. A group that cannot serve delays no other.
class GroupRouter {
 public:
  // At this number of routes, the groups without calls are forgotten. Their sessions expire by themselves.
  static constexpr std::size_t max_routes = 100'000;

  GroupRouter(Connector& client, Executor& executor, bool exactly_once, std::uint64_t seed);
  ~GroupRouter() { close(); }
  GroupRouter(const GroupRouter&) = delete;
  GroupRouter& operator=(const GroupRouter&) = delete;

  // Like Dispatcher::call, with a reserve on top of its limits for pending calls. The request names its group.
  void call(Request request, Duration timeout, Completion<Answer> done);
  void close();
  [[nodiscard]] bool keeps_order() const { return exactly_once_; }
  [[nodiscard]] std::size_t pending_bytes() const { return calls_.bytes(); }
  [[nodiscard]] const Error& trouble() const { return lines_.trouble(); }

 private:
  using Call = PendingCall;
  struct Route {
    SendQueue queue;
    NodeId leader = nobody;  // the group's leader, or a host that was said to have the group
    std::size_t server = 0;  // the server that was asked last, until it refuses
    std::size_t calls = 0;
    std::size_t bytes = 0;  // total size of the pending commands and queries
    int failures = 0;       // since the last success
    std::optional<Error> last_failure = {};
    Instant failed_at = {};
    TimerId pause = {};    // nothing is sent while this timer is set
    std::size_t turn = 0;  // the first server to try if `leader` is unknown or does not answer
  };

  [[nodiscard]] bool may_use_reserve(const Request& request) const;
  [[nodiscard]] bool must_make_room(const Route& route, const Error& why) const;
  void start(Request request, Duration timeout, Completion<Answer> done);
  void proceed(GroupId group);
  void open_session(GroupId group);
  void send(Call& call, Route& route, std::size_t server);
  void answered(std::uint64_t id, std::size_t server, Result<Answer> answer);
  static void leave(Route& route, std::size_t server, const Error& why);
  void try_again(Call& call, std::size_t server, Error why);
  void pause(GroupId group, Duration time);
  void resume_unconnected();
  void expire(std::uint64_t id);
  void fail_waiting(Route& route, const Error& why, bool only_of_session);
  void finish(std::uint64_t id, Result<Answer> result);

  Executor& executor_;
  const bool exactly_once_;
  Random random_;
  HostConnections lines_;
  std::map<GroupId, Route> routes_;
  std::set<GroupId> unconnected_;  // groups that wait for any server
  ScopedTimer resume_{executor_};
  PendingCalls<Call> calls_{executor_, [this](std::uint64_t id) { expire(id); }};
  bool is_closed_ = false;
};

}  // namespace keel::client
