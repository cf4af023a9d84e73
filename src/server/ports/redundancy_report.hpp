#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/transport/tcp_options.hpp"

namespace keel {

// How many more failures the cluster tolerates, as far as one node can know: GET /redundancy. The leader knows which
// voters have caught up. Any other node counts those that it is connected to.
struct RedundancyReport {
  std::size_t failures_tolerated = 0;
  bool estimated = false;             // the number is not the leader's
  bool degraded = false;              // a member that counts is absent or does not keep up
  std::vector<std::uint64_t> absent;  // the members that count, but are not connected to this node
  std::string summary;                // "no further failure is tolerated"
  std::string reason;                 // "node 3 is not connected"; empty if nothing is wrong or lacking
  std::size_t needed = 0;             // how many more voters this node must be connected to for a majority
};

// `groups_tolerate` is set on a host: the failures that every group tolerates. Groups may have voters on any host, so
// the learners of a host's catalogue count as absent too.
[[nodiscard]] RedundancyReport redundancy_report(const NodeStatus& status, const TcpStats& connections,
                                                 std::optional<std::size_t> groups_tolerate);
[[nodiscard]] std::string to_json(const RedundancyReport& report);

}  // namespace keel
