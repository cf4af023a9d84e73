#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "client/credentials.hpp"
#include "client/dispatcher.hpp"
#include "client/groups/known_hosts.hpp"
#include "client/known_history.hpp"
#include "keel/port/executor.hpp"
#include "runtime/net/network.hpp"
#include "runtime/net/worker.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::client {

class Connector;

// Polls all servers of a client for their history while a KnownHistory searches. The client's own calls are not enough:
// they go only to some servers, and may end at any moment. Lives on the client's executor.
class HistorySearch {
 public:
  HistorySearch(Connector& client, std::shared_ptr<KnownHistory> known, Executor& executor);
  ~HistorySearch();
  HistorySearch(const HistorySearch&) = delete;
  HistorySearch& operator=(const HistorySearch&) = delete;

  // Stops polling permanently.
  void close();

 private:
  void ask_at(Instant when);
  void ask_all();
  void keep_probes(std::size_t most);

  Connector& client_;
  const std::shared_ptr<KnownHistory> known_;
  Executor& executor_;
  std::deque<std::unique_ptr<Connector>> probes_;  // oldest first
  ScopedTimer timer_{executor_};
};

// A whole client on any network: a Dispatcher and its connections. Lives on the network's executor.
class Connector final : private Connections {
 public:
  // Each of `options.servers` must be a valid address.
  Connector(net::Network& network, const Dispatcher::Options& options, Hello hello);
  // Runs on a worker, before each connection.
  using ReadCredentials = std::function<Result<Credentials>(WallTime now, const Credentials& known)>;
  // Sets the credentials; call this before the first request. While `read` fails, the last valid credentials (initially
  // `first`) stay in use.
  void use(ReadCredentials read, Credentials first, net::Worker::Kind kind);
  ~Connector() override;
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // See Dispatcher::call.
  void call(Request request, Duration timeout, Completion<Answer> done) {
    dispatcher_.call(std::move(request), timeout, std::move(done));
  }
  void close() {
    search_.close();
    dispatcher_.close();
  }
  [[nodiscard]] std::optional<NodeId> answering() const { return dispatcher_.answering(); }
  // The addresses that this client was given.
  [[nodiscard]] const std::vector<std::string>& seeds() const { return servers_; }
  // The seeds, followed by the other addresses in `hosts`.
  [[nodiscard]] std::vector<std::string> addresses() const;
  [[nodiscard]] const KnownHosts& hosts() const { return *hosts_; }
  [[nodiscard]] KnownHistory& history() const { return *history_; }
  // These create a connector that shares this one's credentials, history and hosts. A consumer's connector uses all
  // servers, also those that it is told of later; a host's connector, for a GroupRouter, uses one.
  [[nodiscard]] std::unique_ptr<Connector> make_for_consumer(GroupId group);
  [[nodiscard]] std::unique_ptr<Connector> make_for_host(const std::string& address);
  // Creates a connector to one server for a HistorySearch. It shares this one's credentials and history, and logs
  // nothing.
  [[nodiscard]] std::unique_ptr<Connector> make_probe(const std::string& address);

 private:
  class Line;

  [[nodiscard]] std::unique_ptr<Connector> make_other(Dispatcher::Options options, std::uint32_t version);
  void add_known_hosts();
  void connect(std::size_t server) override;
  void dial(std::size_t server);
  void send(std::size_t server, const Request& request) override;
  void close(std::size_t server) override;
  [[nodiscard]] bool needs_more_time(std::size_t server) const override;

  net::Network& network_;
  std::vector<std::string> servers_;
  Hello hello_;
  const std::function<void(std::string_view)> log_;
  Random seeds_;
  std::shared_ptr<KnownHistory> history_ = std::make_shared<KnownHistory>();
  std::shared_ptr<KnownHosts> hosts_ = std::make_shared<KnownHosts>();
  bool asks_for_hosts_ = false;
  std::optional<std::uint64_t> added_hosts_;  // KnownHosts::version; only a group's consumer adds them to its servers
  ReadCredentials read_;
  Credentials credentials_;
  std::shared_ptr<net::Worker> worker_;       // null without credentials
  std::vector<net::Worker::Ticket> reading_;  // per server: the read of the credentials that precedes a dial
  std::vector<std::shared_ptr<Line>> lines_;  // the connection to each server, or null
  Dispatcher dispatcher_;
  // Idle in a connector that shares another connector's history.
  HistorySearch search_{*this, history_, network_.executor()};
};

}  // namespace keel::client
