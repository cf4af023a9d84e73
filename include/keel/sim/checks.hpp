#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/observer.hpp"
#include "keel/port/snapshot_store.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/raft/invariants.hpp"
#include "keel/raft/raft.hpp"
#include "keel/wire/peer_message.hpp"

namespace keel::sim {

// A problem that a script or a fault causes on purpose, and the events by which the node may report it.
enum class Trouble : std::uint8_t {
  storage_fails,    // NodeFailed with a storage error; FetchFailed
  storage_stalls,   // StorageStalled: because of a slow disk, a clock that jumps, or a paused process
  storage_full,     // StorageFull; NodeFailed if the log cannot create a segment
  machine_fails,    // MachineFailed
  storage_rots,     // RepairStarted, EntriesLost; NodeFailed, SnapshotFailed and FetchFailed with `corrupt`
  disk_replaced,    // PeerRefused and RefusedByPeer on all nodes; NodeFailed on a node that a majority refuses
  disk_reverted,    // EntriesLost
  machine_differs,  // StatesDiffer on all nodes; the simulator no longer compares this node's state with the others'
};

// Whether a node's disk has lost entries that the node had acknowledged.
enum class LostEntries : std::uint8_t {
  none,
  unnoticed,  // some are lost, but the node does not know
  known,      // some are lost, and the node has durably recorded it
};

// A rule that a run has broken.
struct Violation {
  std::string check;  // the name of the rule, from the list below
  std::string text;   // what happened, and where
};

// A committed command, as the first node to apply it saw it.
struct AppliedCommand {
  NodeId node{};
  Index index;
  std::string command;
  std::string reply;  // of that node's state machine
};

// Checks the safety of a run after every step. Keeps its own record, independent of the nodes: what every log store was
// given and has made durable, every entry, commit and leader, and every applied command.
//
//   election safety          at most one leader per term, and one vote per node and term
//   log matching             an entry's index and term determine its contents and all entries before it
//   leader completeness      a leader has every entry that was committed in an earlier term
//   state machine safety     all nodes apply the same command at an index, and reply the same
//   equal states             state machines that are Digestible have equal digests at an index, whether they applied
//                            all commands or were restored from a snapshot; and snapshots of equal states are equal
//   commit                   an entry is committed only when it is durable on a quorum; a leader counts replicas only
//                            for entries of its own term
//   monotony                 term, commit index and applied index never decrease; a vote never changes within its term
//   promises                 a vote or acknowledgement is sent only after its contents are durable; never by a node
//                            that has lost its disk and has not been readmitted; and a node that knows of lost entries
//                            never votes for a node without them
//   durability               a node considers an entry durable only after its store has reported that
//   recovery                 a store opens with a prefix of what was written, including everything reported as durable
//   compaction               a log drops only entries that are in a durable snapshot of the same node
//   invariants               the rules of keel/raft/invariants.hpp
//   unexpected event         no error event (see is_error), except those explained by an expected Trouble
//
// Only the first violation is kept. Nothing here throws, because the nodes' callbacks call it.
class SafetyChecks {
 public:
  explicit SafetyChecks(std::size_t nodes);

  // What is durable on a node.
  struct Durable {
    HardState hard_state;
    std::vector<Term> terms;  // of every entry from index 1; 0: covered by a snapshot and unknown
    std::vector<std::byte> notes;
    [[nodiscard]] Index last() const { return Index(terms.size()); }
    [[nodiscard]] LogPosition end() const { return {terms.empty() ? Term() : terms.back(), last()}; }
  };
  [[nodiscard]] const Durable& durable(NodeId node) const { return view(node).durable; }

  [[nodiscard]] const std::optional<Violation>& violation() const { return violation_; }
  void violate(std::string_view check, std::string text);

  // Events of a node's log store: it has opened and found `recovered`; it receives a batch; its oldest pending batch is
  // durable.
  void opened(NodeId node, const Recovered& recovered);
  // The store has found its log damaged; `rest` is what is left.
  void opened_damaged(NodeId node, const Recovered& rest);
  void writes(NodeId node, const WriteBatch& batch);
  void wrote(NodeId node);
  // The node's process has ended. Pending batches may or may not be durable.
  void stopped(NodeId node);
  // Whether a batch is pending.
  [[nodiscard]] bool writing(NodeId node) const { return !view(node).pending.empty(); }
  // Between `expect` and the matching `expect_no_more` the events that `trouble` explains are no violation on this
  // node.
  void expect(NodeId node, Trouble trouble) { ++troubles(node, trouble); }
  void expect_no_more(NodeId node, Trouble trouble);
  void expect_nothing();  // ends all expectations, on all nodes
  [[nodiscard]] bool expects(NodeId node, Trouble trouble) const;
  // The node has lost everything that it had acknowledged. It must not vote or acknowledge entries until `readmit`:
  // when it has started with an empty disk, and the other nodes have everything that it may have held.
  void disk_replaced(NodeId node);
  // The same for a node that has left the cluster, so that nobody counts on it any more.
  void disk_renewed(NodeId node);
  // The node runs on another disk for a while, or on its own again.
  void disk_swapped(NodeId node);
  void readmit(NodeId node);
  // The node's store has lost its last entries, some of which the node had acknowledged.
  void disk_reverted(NodeId node);
  // Damage has destroyed the end of the log of a node that is down. The node cannot know how far it reached.
  void log_cut(NodeId node);
  [[nodiscard]] LostEntries lost_entries(NodeId node) const { return view(node).missing; }

  void sent(const PeerMessage& message);
  // A node has reported an event. `raft` is null while the node is starting.
  void happened(NodeId node, const NodeEvent& event, const Raft* raft);
  // Checks a node after a step. True if its role, term, commit index or log has changed: then `compare` it with every
  // other node that is up.
  [[nodiscard]] bool stepped(NodeId node, const Raft& raft);
  void compare(const Raft& a, const Raft& b);
  void applied(NodeId node, const Command& command, std::string_view reply);
  // The node's state machine has the state after entry `up_to`.
  void reached(NodeId node, Index up_to, std::uint64_t digest);
  // Events of a node's snapshot store.
  void found(NodeId node, const FoundSnapshots& found);
  void saved(NodeId node, const SnapshotInfo& info);
  void drops(NodeId node, Index index) { view(node).snapshots.erase(index); }

  // Some node knows the entries 1..committed() to be committed.
  [[nodiscard]] Index committed() const { return Index(committed_.size()); }
  [[nodiscard]] std::optional<Term> committed_term(Index index) const;
  // The term of the entry at `index` that is durable on `node`.
  [[nodiscard]] std::optional<Term> durable_term(NodeId node, Index index) const;
  // Every command that was applied on some node, once each, in log order.
  [[nodiscard]] std::vector<AppliedCommand> applied_commands() const;
  // From now on `applied_commands` has what a machine with sessions has executed: no repetitions, no entries
  // that open or close sessions, and that machine's replies. A random run calls this, because it chooses to use
  // sessions itself.
  void hide_sessions() { hides_sessions_ = true; }
  [[nodiscard]] const std::map<Term, NodeId>& leaders() const { return leaders_; }
  // How many batches were pending at a crash and not completely there at the next start; and how many were.
  [[nodiscard]] std::uint64_t writes_lost() const { return writes_lost_; }
  [[nodiscard]] std::uint64_t writes_survived() const { return writes_survived_; }

 private:
  // The parts of a pending batch that the checks need.
  struct Pending {
    std::optional<HardState> hard_state;
    std::optional<LogPosition> reset_to;
    std::optional<Index> truncate_from;
    std::vector<Term> terms;
    std::optional<std::vector<std::byte>> notes;
    bool is_unjudged = false;     // it truncates, and the node may still report why
    bool cuts_committed = false;  // it truncates a committed entry
    bool gives_up = false;        // the node has reported that it truncates here because of damage
  };
  // What was durable on a node while its durable term had a certain value. Messages of that term are checked against
  // it, because they may be sent when a higher term is already durable.
  struct Kept {
    NodeId vote{};
    Index last;
  };
  // A node's state when it was last compared with the others: everything that check_pair uses.
  struct Compared {
    RoleName role;
    Term term;
    Index commit;
    Index base;
    Index last;
    std::vector<TermRun> terms;
    [[nodiscard]] bool is_of(const Raft& raft) const;
  };
  struct View {
    bool known = false;                  // the store has been opened before
    std::array<unsigned, 8> troubles{};  // by Trouble: how many are expected
    Durable durable;
    HardState written;  // the newest term and vote handed to the store, perhaps still pending
    Index last_written;
    std::deque<Pending> pending;
    std::map<Term, Kept> kept;     // by durable term
    std::map<Term, NodeId> votes;  // sent by the node
    std::optional<Remembered> before;
    std::optional<Compared> compared;
    std::optional<std::vector<Term>> forgotten;  // the log before the disk was replaced; cleared by readmit
    LostEntries missing = LostEntries::none;
    LogPosition acknowledged;   // the last of the missing entries
    std::vector<Term> damaged;  // the log before damaged entries were given up
    std::set<Index> given_up;   // each EntriesLost::given_up_from whose truncation is not judged yet
    std::set<Index> snapshots;  // that are durable
    bool admits = false;        // the node has reported EntriesLost; `missing` follows once that is durable
    bool is_unsure = false;     // the node cannot know `acknowledged`, so its votes are not held to it
  };
  struct Variant {  // one of the different entries that nodes have written at the same index
    Term term;
    Term previous;  // of the entry before it
    std::uint64_t digest = 0;
    std::uint32_t next = 0;  // the next variant's position in variants_ plus one; 0: none
  };
  struct Committed {
    Term term;  // of the entry
    Term seen;  // the term of the node that first knew of the commit, or a higher one
  };
  struct AppliedEntry {
    Term term;
    std::uint64_t digest = 0;                 // of the entry's kind and bytes
    AppliedCommand first;                     // its node is `nobody` until the entry is applied
    std::optional<std::uint64_t> state = {};  // the state machine's digest after the entry, if a batch ended here
    bool is_of_sessions = false;              // it opens or closes one
    std::uint64_t session = 0;
    std::uint64_t sequence = 0;
  };

  View& view(NodeId node) { return views_[static_cast<std::size_t>(node.value()) - 1]; }
  [[nodiscard]] unsigned& troubles(NodeId node, Trouble trouble) {
    return view(node).troubles[static_cast<std::size_t>(trouble)];
  }
  void note_durable(View& view);
  void judge_truncations(NodeId node);
  static void give_up(View& store);
  static void replaces_after(View& store, Index last);
  static Index durable_for_good(const View& view);
  void check_compaction(NodeId node, Index up_to);
  [[nodiscard]] bool may_lose_snapshot(NodeId node, ErrorCode code) const;
  [[nodiscard]] bool may_miss_snapshot(NodeId node, ErrorCode code) const;
  void check_promise(const Message& message);
  // Whether the entry at `index` is durable on a node, or was before the node lost its disk.
  [[nodiscard]] bool has_held(NodeId node, Index index, Term term) const;
  void check_explained(NodeId node, const NodeEvent& event);
  [[nodiscard]] const View& view(NodeId node) const { return views_[static_cast<std::size_t>(node.value()) - 1]; }
  void note_entry(NodeId node, Index index, Term previous, const Entry& entry);
  static bool agrees(const Durable& model, const Recovered& recovered);
  // How many of the pending batches survived, the last perhaps in part. Nullopt if `recovered` contains no such prefix.
  static std::optional<std::size_t> survived(Durable model, const std::deque<Pending>& pending,
                                             const Recovered& recovered);
  // Whether a node in this term loses a committed entry when it truncates its log from `index` on.
  [[nodiscard]] bool loses_committed(NodeId node, Index index, Term term) const;
  void check_vote(NodeId node, NodeId candidate, const Message& message);
  void check_leader(NodeId node, Term term, const Raft& raft);
  void note_leader(NodeId node, Term term);
  void check_commits(NodeId node, const Raft& raft, Index from);

  std::optional<Violation> violation_;
  std::vector<View> views_;
  std::vector<std::uint32_t> entries_;  // by log index: the newest variant's position in variants_ plus one
  std::vector<Variant> variants_;
  std::vector<Committed> committed_;   // by log index, from 1
  std::vector<AppliedEntry> applied_;  // by log index, from 1
  std::map<Term, NodeId> leaders_;
  std::map<Index, std::uint64_t> snapshots_;  // checksums, by the last entry included
  std::uint64_t writes_lost_ = 0;
  std::uint64_t writes_survived_ = 0;
  bool hides_sessions_ = false;
};

}  // namespace keel::sim
