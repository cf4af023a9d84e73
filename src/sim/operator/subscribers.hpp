#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "client/consumer_hub.hpp"
#include "sim/operator/users.hpp"

namespace keel::sim {

// The consumers that follow the log of the users' cluster: a named consumer on another computer, and one in the
// servers' own programs. Every batch goes to the ledger.
class Subscribers {
 public:
  Subscribers(Site& site, const Users& users);

 private:
  // A client, on a computer of its own.
  class Remote {
   public:
    Remote(Computer& computer, const client::Dispatcher::Options& options, const std::string& cluster);
    ~Remote() { hub_->stop(); }
    Remote(const Remote&) = delete;
    Remote& operator=(const Remote&) = delete;
    [[nodiscard]] client::ConsumerHub& hub() { return *hub_; }

   private:
    SimPlatform platform_;
    client::Connector connector_;
    std::shared_ptr<client::ConsumerHub> hub_;
  };
  struct Subscriber {
    Computer* computer;  // null: the subscriber runs in a server's program
    Ledger* ledger = nullptr;
    Index position = {};
    std::unique_ptr<Remote> remote = {};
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
