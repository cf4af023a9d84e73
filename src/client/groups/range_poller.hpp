#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/groups/group_router.hpp"
#include "client/groups/poll_protocol.hpp"
#include "client/log_source.hpp"

namespace keel::client {

// Reads the logs of many ranges for one consumer, with one connection and one pending request for each host. A range is
// read at its leader if the client can reach that host, because followers hear of a commit later. Lives on the client's
// executor.
class RangePoller {
 public:
  // What the poller has learned about reading one range. The caller keeps it from one `watch` to the next.
  struct Route {
    NodeId host = nobody;                   // the preferred one
    NodeId awaited = nobody;                // the last host for whose connection the range has waited
    std::optional<std::size_t> turn = {};   // the first server to try without `host`
    std::optional<HistoryId> history = {};  // of the last answer; without one, the next answer comes in any case
    int failures = 0;                       // since the last answer
    Instant failing_since = {};
  };
  struct News {
    Result<LogPart> part;  // an error has lasted for the timeout, unless `needs_own_reader`
    // A Consumer must read this range, because only that compares the replicas.
    bool needs_own_reader = false;
    HistoryRecord history = {};
  };
  using Done = std::move_only_function<void(News)>;
  struct Options {
    std::size_t max_bytes;
    Duration timeout;
    std::uint64_t seed;
  };

  // `changed` asks for a call of `send` or `is_quiet`. Neither it nor a `Done` may call this object.
  RangePoller(Connector& client, Executor& executor, const Options& options, std::function<void()> changed);
  ~RangePoller();
  RangePoller(const RangePoller&) = delete;
  RangePoller& operator=(const RangePoller&) = delete;

  // Calls `done` once, when the log has something from `from` on. Destroying the route cancels the call.
  void watch(GroupId group, Index from, std::weak_ptr<Route> route, Done done);
  // Sends the requests that are due. A host that has nothing answers after `wait`.
  void send(Duration wait);

  // Whether no range had anything new in a request that was sent since `begin_round`.
  void begin_round() { ++round_; }
  [[nodiscard]] bool is_quiet() const;

 private:
  struct Watch {
    GroupId group;
    Index from;
    std::weak_ptr<Route> route;
    Done done;
    Instant due = Instant::min();
  };
  // The ranges that are read at one server.
  struct Share {
    std::multimap<std::pair<GroupId, Index>, Watch> watches;
    std::size_t pending = 0;  // requests
    std::uint64_t last_request = 0;
    bool has_unsent = false;     // a watch was added after the last request
    std::uint64_t quiet_in = 0;  // a round
    Instant send_at = Instant::min();
  };
  struct Sent {
    std::size_t server;
    std::uint64_t number;
    std::uint64_t round;
    HistoryId history;
  };

  void place(Watch watch);
  void send_to(std::size_t server, Duration wait);
  void answered(const Sent& sent, const Result<Answer>& answer);
  void take(std::size_t server, const RangeNews& news);
  void try_elsewhere(Watch watch, std::size_t next_server, const Error& why);
  void give_up(Watch watch, Error why);
  void wake_at(Instant when);

  Connector& client_;
  Executor& executor_;
  const Options options_;
  const std::function<void()> changed_;
  Random random_{options_.seed};
  const std::uint64_t id_ = random_.next();
  const std::size_t first_server_ = static_cast<std::uint32_t>(random_.next());
  std::vector<Watch> unplaced_;
  std::deque<Share> shares_;  // by server
  std::uint64_t round_ = 0;
  ScopedTimer wake_{executor_};
  Instant wake_time_;
  bool is_closed_ = false;
  HostConnections lines_;
};

}  // namespace keel::client
