#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/connector.hpp"
#include "client/consumer_core.hpp"
#include "sim/operator/site.hpp"

namespace keel::sim {

// A keel::Client, on a computer of its own.
class RemoteClient {
 public:
  RemoteClient(Computer& computer, const client::Dispatcher::Options& options, const std::string& cluster);
  ~RemoteClient() { hub_->stop(); }
  RemoteClient(const RemoteClient&) = delete;
  RemoteClient& operator=(const RemoteClient&) = delete;

  void submit(std::string command, Duration timeout, Completion<Applied> done);
  // Like Server::read.
  void read(ReadLevel level, Duration timeout, Completion<Index> done);
  [[nodiscard]] Consumer follow(Index from, FollowOptions options) { return hub_->follow(from, std::move(options)); }
  // Ends all calls and consumers.
  void close();

 private:
  SimPlatform platform_;
  client::Connector connector_;
  std::shared_ptr<client::ConsumerHub> hub_;
};

// The callers that use a cluster while its operator works: remote programs with the code of keel::Client, and the
// servers' own programs. Each makes one call at a time, or in a session several, and may also reach strays. Every
// answer goes to the ledger.
class Users {
 public:
  Users(Site& site, const RunOptions& options);

  // All further calls go to this cluster.
  void use(Ledger& ledger, std::string cluster);
  // No further calls begin.
  void stop() { ledger_ = nullptr; }
  // While `on`, no calls begin, but the users keep their cluster and their connections.
  void hold(bool on) { is_held_ = on; }
  [[nodiscard]] bool are_answered() const { return waiting_ == 0; }

  // Null while no cluster is used.
  [[nodiscard]] Ledger* ledger() const { return ledger_; }
  [[nodiscard]] const std::string& cluster() const { return cluster_; }
  [[nodiscard]] std::vector<Server*> running_servers() const;
  // Every address for clients that the cluster has had.
  [[nodiscard]] std::vector<std::string> addresses() const;

  // Submits an extra command in the program of a running server, and waits for the result.
  [[nodiscard]] Result<Applied> submit_at(Server& server, Duration timeout);
  // Submits an extra command through `client`, and waits for the result, which must come from the cluster of `ledger`.
  [[nodiscard]] Result<Applied> submit_through(RemoteClient& client, Ledger& ledger, Duration timeout);

 private:
  struct User {
    Computer* computer;  // null: the user calls in a server's program
    bool wants_session;
    std::unique_ptr<RemoteClient> remote = {};
    Ledger* connected_to = nullptr;
    bool has_session = false;
    std::uint64_t first_in_session = 0;  // the number of the first command of `remote`
  };

  void continue_soon(User& user);
  void act(User& user);
  void connect(User& user, bool has_session);
  // The user continues when this command and `more` after it are answered.
  void submit(User& user, Server& server, std::uint64_t more, const std::shared_ptr<std::size_t>& unanswered);
  void read(User& user, Server& server);
  [[nodiscard]] std::string next_command();
  // Wraps `then` so that the ledger gets the result of the latest command from `next_command`.
  [[nodiscard]] Completion<Applied> recorded(Ledger& ledger, bool in_session, Completion<Applied> then);

  Site& site_;
  const std::function<std::string(Random&)>& make_command_;
  const ReadLevel read_level_;
  Random random_;
  std::deque<User> users_;
  Ledger* ledger_ = nullptr;
  std::string cluster_;
  std::uint64_t commands_ = 0;
  std::size_t waiting_ = 0;
  bool is_held_ = false;
};

// The consumers that follow the log of the users' cluster: a named consumer on another computer, and one in the
// servers' own programs. Every batch goes to the ledger.
class Subscribers {
 public:
  Subscribers(Site& site, const Users& users);

 private:
  struct Subscriber {
    Computer* computer;  // null: the subscriber runs in a server's program
    Ledger* ledger = nullptr;
    Index position = {};
    std::unique_ptr<RemoteClient> remote = {};
    std::optional<Consumer> consumer = {};
  };

  void continue_soon(Subscriber& subscriber);
  void act(Subscriber& subscriber);
  bool subscribe(Subscriber& subscriber);
  void received(Subscriber& subscriber, const Result<FollowedBatch>& batch);
  void read_snapshot(Subscriber& subscriber);

  Site& site_;
  const Users& users_;
  Random random_;
  std::deque<Subscriber> subscribers_;
};

}  // namespace keel::sim
