#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/pending_calls.hpp"
#include "client/router.hpp"
#include "client/send_queue.hpp"
#include "keel/raft/random.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::client {

// Decides when a client's calls are sent again, and which outcome is reported for them. Uses no sockets or threads, so
// that the simulator can run it.
//
// A call that surely changed nothing is sent again until its timeout. One whose outcome is unknown is sent again only
// if that is safe: a read, or a command of a session.
class Dispatcher : private Router::Owner {
 public:
  struct Options {
    std::vector<std::string> servers;  // their addresses, for messages
    bool exactly_once = false;         // each command belongs to this client's session
    std::uint64_t seed = 0;
    std::function<void(std::string_view line)> log = {};  // must neither throw nor call this object
    // A consumer can use any server, so the dispatcher does not look for the leader. What one server lacks is requested
    // from the others.
    bool is_for_consumer = false;
    // No call is repeated. For an owner that chooses among several dispatchers, each with one server.
    bool tries_once = false;
  };
  // `connections` reports to this object.
  Dispatcher(const Options& options, Connections& connections, Executor& executor);

  // `done` gets an answer without `Answer::error`, or an error. It must not call this object.
  void call(Request request, Duration timeout, Completion<Answer> done);
  // As Router::add.
  void add_server(std::string address) {
    router_.add(std::move(address));
    ++servers_;
  }
  // Ends all calls, the session and the connections.
  void close();
  // The node that new calls go to, if it is connected and not silent.
  [[nodiscard]] std::optional<NodeId> answering() const { return router_.answering(); }

  void on_welcome(std::size_t server, Welcome welcome);
  void on_answer(std::size_t server, Answer answer);
  // Something has arrived, if only a part of an answer.
  void on_heard(std::size_t server) { router_.on_heard(server); }
  // The connection has ended, or was not made.
  void on_lost(std::size_t server, Error why);

 private:
  struct Call : PendingCall {
    std::optional<std::size_t> server = {};  // the server that has yet to answer the last attempt
    std::set<std::size_t> lacking = {};      // servers that do not have what a consumer asks for
    std::optional<Error> lack = {};          // the most useful error from the servers in `lacking`
    bool was_expelled = false;               // a consumer's credentials became invalid while this call waited
  };
  using Calls = PendingCalls<Call>;

  [[nodiscard]] bool follows_leader() const { return !is_for_consumer_ && !tries_once_; }
  void on_silent(std::size_t server, Duration silence) override;
  void on_bypassed(std::size_t server) override;
  void on_given_up(std::size_t server, std::string why) override { on_lost(server, {ErrorCode::io, std::move(why)}); }
  void on_tick() override { proceed(); }

  void start(Request request, Duration timeout, Completion<Answer> done);
  void proceed();
  [[nodiscard]] bool try_send(Calls::Iterator found, std::size_t server);
  void on_session(const Result<Answer>& opened);
  void abandon(std::size_t server);
  void refuse(Calls::Iterator found, Error why);
  void ask_another(Calls::Iterator found, std::size_t server, Error why);
  void back_off(Error why);
  void expire(std::uint64_t id);
  void fail_all(const Error& why);
  void finish(Calls::Iterator found, Result<Answer> result);

  const bool is_for_consumer_;
  const bool tries_once_;
  std::size_t servers_;
  const std::function<void(std::string_view)> log_;
  Executor& executor_;
  Random random_;
  Router router_;

  SendQueue queue_;
  Calls calls_{executor_, [this](std::uint64_t id) { expire(id); }};
  bool is_closed_ = false;

  int failures_ = 0;  // since the last success
  Error last_failure_{ErrorCode::no_leader, "no server has answered yet"};
  ScopedTimer pause_{executor_};  // nothing is sent while this timer is set
};

}  // namespace keel::client
