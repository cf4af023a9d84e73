#pragma once

#include <string>

#include "keel/base/ids.hpp"

namespace keel {

// The leader, as far as a replica knows: see Replica::leader.
struct KnownLeader {
  NodeId id = {};
  Term term = {};
  bool is_self = false;      // whether it is the replica that was asked
  std::string address = {};  // at which the other members reach it
  std::string data = {};     // its ReplicaOptions::member_data; empty until the cluster has recorded that

  bool operator==(const KnownLeader&) const = default;
};

}  // namespace keel
