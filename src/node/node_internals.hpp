#pragma once

#include <functional>
#include <optional>
#include <string>

#include "core/raft/succession.hpp"
#include "keel/node/node.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

class DeadlineHold;
class Newcomer;

// What Keel's own servers need of a Node beyond its public interface. Call these on the node's executor.
class NodeInternals {
 public:
  static constexpr Duration usual_closing_time = std::chrono::seconds(10);

  // As Raft::defer_commit_notices.
  static void defer_commit_notices(Node& node, bool defers) { defer_commit_notices(*node.impl_, defers); }
  // As Versions::session_support.
  [[nodiscard]] static SessionSupport session_support(Node& node);
  // As MemberChanges::hold_removals.
  static void hold_removals(Node& node);
  // See ClaimedAddress. `claimed` must not call the node.
  static void set_claimed_address(Node& node, std::function<std::string(NodeId)> claimed);
  // As RaftOutput::hold_notices.
  static void hold_notices(Node& node, bool holds);
  // `watcher` learns whether the node is ready, before callers get the results of a turn. It is called after each turn
  // in which the leader or the members may have changed, or the node may have become ready. A steady node that stops
  // being ready says so at its next timer. `watcher` must not throw or stop the node.
  static void watch_readiness(Node& node, std::function<void(bool is_ready)> watcher);
  // Calls that watcher now, and returns what it was told.
  static bool report_readiness(Node& node);
  // False once the node has failed or begun to stop.
  [[nodiscard]] static bool runs(const Node& node);
  // As Runtime::deadline_hold.
  [[nodiscard]] static DeadlineHold& deadline_hold(Node& node);
  // As HandOver::request.
  static NodeId hand_over(Node& node, TransferReason reason, const succession::Preference& preference);
  // As SnapshotSet::keep_for_reader.
  static void keep_snapshot(Node& node, Index index);
  // Null without recipes.
  [[nodiscard]] static const detail::RecipeReporter* recipes_of(Node& node);
  // How long a closing node may wait for its last snapshot; 0 if it saves none. See
  // ReplicaOptions::closing_snapshot_time.
  [[nodiscard]] static Duration closing_snapshot_time(Node& node, std::optional<Duration> wanted);
  // Whether the node leads or has just lost the lead, and all peers that could follow it run another release.
  [[nodiscard]] static bool is_last_with_release(Node& node);
  // For how long such a peer may need to compare its state with this node's, and to copy it.
  [[nodiscard]] static Duration take_over_time(Node& node);
  [[nodiscard]] static bool is_comparing(Node& node);
  // How often the node has started in its directory, including this time.
  [[nodiscard]] static std::uint32_t starts_of(Node& node);
  // For InternalOptions::waits_for_server.
  [[nodiscard]] static Newcomer& newcomer_of(Node& node);
  // The number of the node's history (Sender::founding); 0 until the cluster takes commands.
  [[nodiscard]] static std::uint64_t founding_of(Node& node);
  // From the node's options, whatever the shared settings say.
  [[nodiscard]] static Duration own_election_timeout(Node& node);
  // As Node::take_snapshot, but waits for no other member's save.
  static void take_closing_snapshot(Node& node, Completion<Index> done);
  // As ReleaseAdmission::accept.
  static bool accept_release(Node& node, bool always = false);
  // As ReleaseAdmission::advise_accepting_with.
  static void advise_accepting_with(Node& node, std::uint64_t number);

 private:
  friend class SharedNode;
  static void defer_commit_notices(Node::Impl& impl, bool defers);
};

}  // namespace keel
