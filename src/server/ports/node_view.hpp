#pragma once

#include <optional>
#include <string>

#include "keel/node/node.hpp"
#include "keel/replica/report.hpp"
#include "keel/transport/tcp_options.hpp"

namespace keel {

// A node at one moment: the status and the metrics show it.
struct NodeView {
  std::string cluster;
  std::string version;  // of the program
  NodeStatus status;
  RaftOptions options;  // in force
  TcpStats connections;
  std::string not_ready;  // why the node is not ready; empty if it is ready
  Instant now;
  Instant started;
  WallTime wall_now;
  std::uint64_t memory = 0;  // of the process, in bytes
  bool requires_tls = false;
  std::optional<WallTime> certificate_expires = {};  // none without TLS
};

[[nodiscard]] NodeReport report_of(const NodeView& view);

}  // namespace keel
