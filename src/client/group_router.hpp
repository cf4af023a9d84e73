#pragma once

#include <map>
#include <set>

#include "client/host_lines.hpp"
#include "client/pending_calls.hpp"

namespace keel::client {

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

 private:
  using Call = PendingCall;
  struct Route {
    ClientSession session;
    NodeId leader = nobody;  // the group's leader, or a host that was said to have the group
    std::size_t server = 0;  // the first server to try if `leader` does not answer
    std::size_t calls = 0;
    std::size_t bytes = 0;                 // total size of the pending commands and queries
    std::set<std::uint64_t> waiting = {};  // ids of the calls that are to be sent
    int failures = 0;                      // since the last success
    std::optional<Error> last_failure = {};
    Instant failed_at = {};
    TimerId pause = {};  // nothing is sent while this timer is set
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
  void fail_waiting(Route& route, const Error& why, bool only_numberless);
  void finish(std::uint64_t id, Result<Answer> result);

  Executor& executor_;
  const bool exactly_once_;
  Random random_;
  HostLines lines_;
  std::map<GroupId, Route> routes_;
  std::set<GroupId> unconnected_;  // groups that wait for any server
  TimerId resume_;
  PendingCalls<Call> calls_{executor_};
  bool is_closed_ = false;
};

}  // namespace keel::client
