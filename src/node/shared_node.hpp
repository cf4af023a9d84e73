#pragma once

#include "core/raft/succession.hpp"
#include "keel/node/node.hpp"
#include "node/node_internals.hpp"
#include "node/state/shared_parts.hpp"
#include "node/state/turn_queue.hpp"

namespace keel {

class SharedClock;
struct ReleaseCondition;

// Why a state machine applies nothing.
enum class MachineFault : std::uint8_t { none, hung, failed, differs };

// What a host does with a node that shares its executor with many others. A SharedNode refers to its node, which must
// outlive it, and is used on that executor.
class SharedNode {
 public:
  // From now on `turns` runs the node's turns. `transport` and `log` must be those of the node's Pilot.
  SharedNode(Node& node, TurnQueue& turns, SharedTransport& transport, SharedLogStore& log, const HostMemory& memory);

  // Takes the turn of the node that has had the last input, unless it is this one: see TurnQueue::run_newest.
  void before_input(const PeerMessage& message);
  // Loads what a host's tick reads of the node into the processor's cache.
  void before_tick() const;
  // As Node::receive.
  void receive(PeerMessage&& message);
  // As Raft::defer_commit_notices.
  void defer_commit_notices(bool defers) { NodeInternals::defer_commit_notices(impl_, defers); }
  // Whether a consumer waits for entries here, or has asked for some since the last call.
  [[nodiscard]] bool take_consumer_activity();
  // The entry with the latest table of named consumers, if that has `follow_mark_name` or no room for it; otherwise 0.
  [[nodiscard]] Index follow_mark() const;
  // The named consumers, each with the first entry that it needs. They include `follow_mark_name`.
  [[nodiscard]] const std::map<std::string, Index>& names() const;
  // As Holds::first_needed and Holds::inherit.
  [[nodiscard]] std::optional<Index> first_held() const;
  void inherit_hold(Index first);

  // As StateTrust::is_trusted.
  [[nodiscard]] bool is_trusted() const;
  // Whether the node has caught up, and its release lets it serve.
  [[nodiscard]] bool may_serve_release() const;
  [[nodiscard]] const ReleaseCondition& release() const;
  // Whether this node's state machine has failed, and no member reports one that works.
  [[nodiscard]] bool has_failed_everywhere() const;
  // As Founding::require_level.
  void require_format(std::uint32_t level);

  // As LogClock::use.
  void use_clock(const SharedClock& hosts);
  // As Versions::own and Versions::set_hosts.
  [[nodiscard]] std::uint32_t machine_version() const;
  void set_versions_of_hosts(VersionsOfHosts hosts);

  // As Reader::confirm_leadership. The node must run.
  void confirm_leadership(Duration timeout, Completion<Index> done);

  [[nodiscard]] MachineFault machine_fault() const;
  // Says why the machine cannot read a part of its files; empty if it can. A leader then hands over to a member that can,
  // if it finds one. Repeat the call for as long as the damage lasts.
  void set_machine_damage(const std::string& damage);
  // Acts as if the machine had failed a batch.
  void fail_machine(Error why);
  // The shared log has found damage here. The node confirms that, and then replaces what it has lost.
  void repair_entry(Index index);
  void repair_snapshot(Index index, std::uint64_t offset);
  // Other nodes have filled the disk. Even a sleeping node now drops what its newest snapshot has replaced.
  void notice_full_disk();
  // As Node::take_snapshot. If the newest snapshot has all entries, first waits up to `timeout` for another entry.
  void take_newer_snapshot(Duration timeout, Completion<Index> done);
  // As LogRelief::fetch.
  [[nodiscard]] bool fetch_state(Index entry);
  // What this peer has last reported to this leader; `fit` if it has reported nothing.
  [[nodiscard]] Fitness fitness_of(NodeId peer) const;

  // Why this leader has no space for the entry of a split.
  [[nodiscard]] std::optional<Error> check_space_for_split(ByteView entry);

  // Replaces the node's regular snapshots by flushes of its machine. Call it before the node's first turn.
  void keep_state_in(StateOnDisk& disk);
  // As LogTrimmer::trim.
  void trim_log();
  // As Applier::is_applying.
  [[nodiscard]] bool is_applying() const;
  // As NodeStatus::restoring.
  [[nodiscard]] bool is_restoring() const;
  // The peers that wait for a snapshot of a state on disk, and whether this node has just failed to find space for one.
  [[nodiscard]] std::vector<NodeId> snapshot_receivers() const;
  [[nodiscard]] bool owes_snapshot() const { return !snapshot_receivers().empty(); }
  [[nodiscard]] bool lacks_space_for_snapshot() const;
  // Whether a peer is catching up after a snapshot of a state on disk. The other voters may have trimmed what it needs.
  [[nodiscard]] bool keeps_log_for_receiver() const;
  // The size of the node's stored snapshots; empty while it is saving one.
  [[nodiscard]] std::optional<std::uint64_t> snapshot_bytes() const;

 private:
  Node::Impl& impl_;
  TurnQueue& turns_;
};

}  // namespace keel
