#pragma once

#include <atomic>
#include <deque>
#include <optional>
#include <thread>
#include <vector>

#include "keel/client.hpp"
#include "keel/replica.hpp"

namespace bench {

// Ten consumers that follow a replica's log from its present end, each on a thread of its own. Not for the replica's
// thread.
class TenConsumers {
 public:
  TenConsumers(keel::Replica& replica, bool use_client);
  ~TenConsumers();
  TenConsumers(const TenConsumers&) = delete;
  TenConsumers& operator=(const TenConsumers&) = delete;

  // Waits a second at most. A run counts only if each consumer has got all that the replica has applied.
  [[nodiscard]] bool have_kept_up() const;

 private:
  [[nodiscard]] keel::Index applied() const;

  keel::Replica& replica_;
  std::optional<keel::Client> client_;
  std::deque<keel::Consumer> consumers_;
  std::atomic<std::size_t> bytes_ = 0;  // so that the commands are looked at
  std::vector<std::jthread> threads_;
};

}  // namespace bench
