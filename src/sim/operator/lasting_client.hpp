#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer_hub.hpp"
#include "sim/operator/operator.hpp"

namespace keel::sim {

// A client and its consumer that keep running while their cluster is restored or recovered under its name. The operator drives
// them, so every call lets time pass.
class LastingClient {
 public:
  // It knows the present members and `later_hosts`, where the next cluster will run.
  LastingClient(Operator& admin, const std::vector<std::string>& later_hosts);
  ~LastingClient();
  LastingClient(const LastingClient&) = delete;
  LastingClient& operator=(const LastingClient&) = delete;

  // Has a command applied by the operator's cluster, and follows the log up to it. If that cluster is a new one, the consumer must be
  // told unless it has all that the consumer has got.
  void write_and_follow();
  // While the operator's cluster is switched off, no call may succeed.
  void expect_no_service();
  // The same for one read with this timeout, while a cluster that was founded empty runs.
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
  const Ledger* followed_ = nullptr;  // that the consumer's position belongs to
  std::optional<Index> last_;         // the last command that it has got there
  Index next_{1};                     // where its next batch must begin
};

}  // namespace keel::sim
