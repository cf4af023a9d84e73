// Who leads next, and why. The rules are in succession.cpp.
#pragma once

#include <functional>
#include <map>
#include <string_view>

#include "keel/raft/raft.hpp"

namespace keel::succession {

// What a leader knows when it chooses.
struct Facts {
  const Leader& leader;
  const Cluster& cluster;
  Index commit;
  Instant now;
  Duration election_timeout;
  // Only a node knows the rest. Without `reports`, Progress::is_fit counts.
  const std::map<NodeId, Fitness>* reports = nullptr;
  Fitness own = Fitness::fit;
  Duration has_led_for = {};
  Duration heartbeat_interval = election_timeout / 10;
};
// `raft` must lead.
[[nodiscard]] Facts facts_of(const Raft& raft);

// What only the caller knows about the peers. An empty function makes no difference between them.
struct Preference {
  std::function<bool(NodeId)> accepts = {};
  std::function<bool(NodeId, NodeId)> is_better = {};
  std::function<bool(NodeId)> is_worth_a_pause = {};  // see `choose`
};

// Whether the peer answers, and lags so little that callers would not notice if a commit needed it.
[[nodiscard]] bool keeps_up(const Progress& peer, const Facts& facts);
// Whether a transfer that nobody has asked for may begin. `pause` is this node's pause for the reason.
[[nodiscard]] bool may_begin(TransferReason reason, const Facts& facts, const TransferPause& pause);
// Returns `nobody` if no peer is good enough for the reason.
[[nodiscard]] NodeId choose(TransferReason reason, const Facts& facts, const Preference& preference = {});
// The pause that follows a transfer that begins now.
[[nodiscard]] TransferPause next_pause(TransferReason reason, const Facts& facts, const TransferPause& last);
[[nodiscard]] TransferPause pause_after(TransferReason reason, Instant now, Duration election_timeout,
                                        const TransferPause& last);
// For the log: what follows "because". It is empty for `asked`.
[[nodiscard]] std::string_view explain(TransferReason reason);

}  // namespace keel::succession
