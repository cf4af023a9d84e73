#pragma once

#include <map>
#include <optional>

#include "hosts/formats/records.hpp"
#include "node/state/log_clock.hpp"

namespace keel::multi {

// Compares the hosts' clocks through their heartbeats, which go on while groups sleep. Lives on the host's executor.
class HostClock {
 public:
  explicit HostClock(const Executor& executor) : executor_(executor) {}

  // Call once per heartbeat interval, from format level 4 on. `run` is HostHeartbeat::run.
  void tick(const Raft& catalogue, std::uint64_t run);
  // For a heartbeat that is sent now. Empty before the first tick.
  [[nodiscard]] std::optional<HostHeartbeat::Clock> report_for(NodeId host) const;
  void hear(NodeId host, const HostHeartbeat::Clock& clock);

  // Any thread may read the result.
  [[nodiscard]] const SharedClock& agreed() const { return agreed_; }

 private:
  const Executor& executor_;
  std::optional<ClockPoll> poll_;
  std::uint64_t question_ = 0;
  std::map<NodeId, std::uint64_t> questions_;  // the last of each other host
  Instant counted_at_{};                       // when a majority had last answered
  SharedClock agreed_;
};

}  // namespace keel::multi
