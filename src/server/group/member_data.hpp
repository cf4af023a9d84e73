#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "keel/node/node.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel {

// Records ReplicaOptions::member_data in the configuration, once after each start. The genesis cannot have the data,
// because it must be equal on all first members, and a member that joins or moves is not in it.
class MemberData {
 public:
  // The pause after a refusal, such as during another change. It doubles up to `longest_pause`.
  static constexpr Duration first_pause = std::chrono::milliseconds(10);
  static constexpr Duration longest_pause = std::chrono::seconds(5);

  MemberData(Executor& executor, std::string data) : data_(std::move(data)), pause_timer_(executor) {}

  // A peer has named its data in a handshake.
  void heard(NodeId peer, std::string_view data);
  // The leader's data. A follower may be ready before the cluster has recorded that, and then uses what it has heard.
  [[nodiscard]] std::string_view of_leader(const Raft& raft) const;
  // Call this whenever the node reports that it is ready. The node must be stopped before this object ends.
  void record(Node& node);
  void stop();

 private:
  std::string data_;  // empty once the cluster has recorded it
  std::map<NodeId, std::string> heard_;
  bool is_asking_ = false;
  Duration pause_ = first_pause;
  ScopedTimer pause_timer_;
};

}  // namespace keel
