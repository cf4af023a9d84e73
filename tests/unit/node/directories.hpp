#pragma once

#include "cluster.hpp"

// For tests in which machines and disks come and go.
namespace keel::test {

inline Incarnation directory_of(TestCluster& cluster, std::uint64_t id) { return cluster.node(id).status().directory; }

// Member `id` in the configuration of node `at`; with id 0 if there is none.
inline Member member_at(TestCluster& cluster, std::uint64_t at, std::uint64_t id) {
  const Member* member = cluster.node(at).raft().configurations().current()->find(NodeId(id));
  return member == nullptr ? Member{.id = nobody, .role = MemberRole::none} : *member;
}

inline MemberChange join_of(TestCluster& cluster, std::uint64_t id) {
  return {
      .id = NodeId(id), .address = "10.0.1." + std::to_string(id) + ":7100", .directory = directory_of(cluster, id)};
}

// Starts a node with an empty directory, in place of any other with its id.
inline void start_empty(TestCluster& cluster, std::uint64_t id) {
  std::uint64_t seed = 77;
  if (cluster.servers.contains(id)) {
    cluster.crash(id);
    seed = cluster.servers.at(id).options.raft.seed.drawn + 1;  // the directory's identity is drawn from it
  }
  cluster.join(id, [seed](NodeOptions& options) {
    options.raft.seed = seed;
    options.internal.asks_to_join = true;
  });
}

// Starts an empty directory under this id, and lets it join through `leader`.
inline testing::AssertionResult join_through(TestCluster& cluster, std::uint64_t leader, std::uint64_t id) {
  start_empty(cluster, id);
  cluster.executor.advance(2100ms);  // until a member with this id counts as dead
  const auto joined = cluster.change(leader, {join_of(cluster, id)});
  cluster.executor.advance(1s);
  if (joined->ok()) return testing::AssertionSuccess();
  return testing::AssertionFailure() << joined->text();
}

// Starts the node on other contents of its log store, and returns those that it had.
inline FakeLog::Contents swap_directory(TestCluster& cluster, std::uint64_t id, const FakeLog::Contents& contents) {
  cluster.crash(id);
  FakeLog::Contents before = cluster.log(id).copy();
  cluster.log(id).restore(contents);
  cluster.start(id);
  cluster.run();
  return before;
}

inline void start_automatically(NodeOptions& options) { options.start = Start::join_or_found; }

inline bool commits(TestCluster& cluster, std::uint64_t id, std::string_view command) {
  const auto submitted = cluster.submit(id, command);
  cluster.executor.advance(500ms);
  return submitted->ok();
}

inline bool has_failed(TestCluster& cluster, std::uint64_t id) {
  return cluster.node(id).status().state == NodeState::failed;
}

}  // namespace keel::test
