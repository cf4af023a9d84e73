#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/configuration.hpp"

namespace keel::detail {

// What a Replica or Host tells its nodes. This is no part of Keel's interface. The functions must not call the node.
struct InternalOptions {
  // Without data, the node accepts no message until its server has asked the other servers.
  bool waits_for_server = false;
  // With NodeOptions::start: the server asks the cluster to let this node join, so until then it is normal that the
  // members refuse it.
  bool asks_to_join = false;
  // The node keeps running although the voters refuse its data directory. A host rebuilds a lost replica by removing it
  // and adding it again, and the replica may restart in between.
  bool outlasts_refusals = false;
  // The stores of a host's nodes share one budget of space. See NodePolicy.
  bool shares_space = false;
  // A cluster that this node founds records AccessList::requires_tls.
  bool requires_tls = false;
  // If set, a member that this node removes loses the certificates that were issued up to the time that it returns.
  std::function<WallTime(NodeId)> revoke_until = {};
  // Says why the transport does not reach some members, or returns nothing. The text is added to `no_leader` errors.
  std::function<std::string()> why_unreachable = {};
  // If set, commands are applied one at a time, and this is called before each, to find NodeOptions::skip_entry.
  std::function<void(Index)> before_command = {};
  // Unless it is asked to, the node founds no cluster above this format level, and raises none above it.
  std::uint16_t max_automatic_format = keel::newest_format;
  // The newest format that the node reads. If a newer one is in use, the node fails, or does not start. Only tests change
  // this, to play another release of Keel.
  std::uint16_t newest_format = keel::newest_format;
};

}  // namespace keel::detail
