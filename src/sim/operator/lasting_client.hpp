#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer_hub.hpp"
#include "sim/operator/operator.hpp"

namespace keel::sim {

// A client and its consumer that keep running while their cluster is restored or recovered under its name. The operator
// drives them, so every call lets time pass.
class LastingClient {
 public:
  // The client knows the current members and `later_hosts`, where the next cluster will run.
  LastingClient(Operator& admin, const std::vector<std::string>& later_hosts);
  ~LastingClient();
  LastingClient(const LastingClient&) = delete;
  LastingClient& operator=(const LastingClient&) = delete;

  // Submits a command to the operator's cluster, and follows the log up to that command. If the cluster is new and
  // lacks a command that the consumer has received, the consumer must be told.
  void write_and_follow();
  // While the operator's cluster is switched off, no call may succeed.
  void expect_no_service();
  // While only a cluster that was founded empty runs, a read with this timeout must not succeed.
  void expect_no_service_for(Duration timeout);

 private:
  [[nodiscard]] Result<FollowedBatch> next_batch();
  [[nodiscard]] bool can_read(Duration timeout);
  void follow_once();
  void begin_again(const Error& why);

  Operator& admin_;
  SimPlatform platform_;
  client::Connector connector_;
  const std::shared_ptr<client::ConsumerHub> hub_;
  Consumer consumer_;
  const Ledger* followed_ = nullptr;  // the history that the consumer's position belongs to
  std::optional<Index> last_;         // the last command that the consumer has received in `followed_`
  Index next_{1};                     // where the consumer's next batch must begin
};

}  // namespace keel::sim
