#pragma once

#include <optional>

#include "node/identity/metadata_store.hpp"
#include "node/state/applier.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"

namespace keel {

// A lower bound of the sender's commit index. Empty unless the message is an append request or a heartbeat, which only
// a leader sends.
[[nodiscard]] std::optional<Index> commit_of_leader(const PeerMessage& message);

struct EligibilityNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Outbox& outbox;
  const Applier& applier;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
  Peers& peers = metadata.peers();
};

// Decides whether this directory may take part in its cluster, and keeps the node's RecoveryState in the notes.
class Eligibility : private EligibilityNeeds {
 public:
  explicit Eligibility(const EligibilityNeeds& needs) : EligibilityNeeds(needs) {}

  // Call this before the first turn.
  void start();
  // Runs once per turn, after Raft's writes were handed to the store.
  void run();
  [[nodiscard]] bool is_steady() const;
  [[nodiscard]] std::optional<Instant> next_deadline() const { return report_wait_at_; }
  void joined_log(const JoinedLog& event);
  // As in Raft. The caller writes the notes.
  void wait_to_be_added();
  void become_founder();

  // The sender of the message does not accept this directory.
  void refused_by(Peers::Verdict verdict, const PeerMessage& message);
  void accepted_by(NodeId peer) { refusing_.erase(peer); }
  void yield_to_earlier_cluster(const PeerMessage& message);
  // Whether the node has stopped participating, and will fail as soon as the notes are written.
  [[nodiscard]] bool is_failing() const { return is_failing_; }

 private:
  void choose_start();
  void report_wait();
  void fail_after_writing_notes(const Error& why);

  SmallSet<NodeId> refusing_;   // peers that refuse this node
  bool began_joining_ = false;  // this start has found the node waiting to be added
  bool is_failing_ = false;
  bool has_reported_wait_ = false;         // since this node last knew a leader
  std::optional<Instant> report_wait_at_;  // set while an election waits for absent voters, until that is reported
};

}  // namespace keel
