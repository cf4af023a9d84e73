#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "core/raft/succession.hpp"
#include "node/identity/messenger.hpp"
#include "node/members/change_forwarder.hpp"
#include "node/members/health.hpp"
#include "node/members/peer_releases.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/state/small_map.hpp"
#include "node/storage/data_gate.hpp"

namespace keel {

// The leadership transfers that this node's callers wait for. Raft reports when it has asked the target to take over
// and this node's leadership has ended. Only a message from the new leader proves who leads now, so a transfer
// completes when one arrives.
class Transfers {
 public:
  // `patience`: how long to wait for a new leader after this node's leadership has ended.
  explicit Transfers(Duration patience) : patience_(patience) {}
  void set_patience(Duration patience) { patience_ = patience; }

  // Raft has accepted this transfer.
  void add(NodeId target, Completion<void> done);

  // Raft has finished its oldest transfer, or several in a row to the same target.
  void ended(const TransferEnded& event, Instant now, CompletionQueue& completions);
  // `leader` leads now, or is `nobody` if no leader is known.
  void leader_changed(NodeId leader, CompletionQueue& completions);

  void expire(Instant now, CompletionQueue& completions);
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why, CompletionQueue& completions);
  // Whether a caller waits for a transfer that Raft has not ended.
  [[nodiscard]] bool awaits_raft() const;

 private:
  struct Waiting {
    NodeId target;
    Completion<void> done;
    std::optional<Instant> deadline = {};  // for a new leader; set once this node's leadership has ended
  };

  Duration patience_;
  std::vector<Waiting> waiting_;  // in the order of the calls
};

struct HandOverNeeds {
  Runtime& node;
  Outbox& outbox;
  Messenger& messenger;
  const DataGate& gate;
  Health& health;
  ChangeForwarder& change_forwarder;
  PeerReleases& releases;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Moves the leadership by the rules of core/raft/succession.cpp: on request, and when this leader is less than fit. It
// keeps what those rules need: the pauses, and the Fitness that each peer reports with its heartbeat replies.
class HandOver : private HandOverNeeds {
 public:
  explicit HandOver(const HandOverNeeds& needs) : HandOverNeeds(needs) {}

  // For Node::transfer_leadership.
  void transfer(NodeId target, Completion<void> done);
  // Begins a transfer if this node leads and the rules allow one now. Returns its target, or `nobody`. Call it again
  // for as long as the reason holds.
  NodeId request(TransferReason reason, const succession::Preference& preference);
  void hand_over_at_once();
  void run();
  [[nodiscard]] bool is_steady() const { return raft.role() != RoleName::leader || own_fitness_ == Fitness::fit; }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why) { transfers_.end_all(why, node.completions()); }
  void check_invariants() const;
  void follow_settings() { transfers_.set_patience(2 * raft.options().election_timeout); }

  // Raft's events.
  void became_leader();
  void leader_changed(NodeId leader) { transfers_.leader_changed(leader, node.completions()); }
  void transfer_ended(const TransferEnded& event) { transfers_.ended(event, node.now(), node.completions()); }

  void peer_reported(NodeId peer, Fitness fitness) { peer_fitness_[peer] = fitness; }
  void forget_peer(NodeId peer) {
    peer_fitness_.erase(peer);
    releases.forget(peer);
  }
  void peer_restarted(NodeId peer) { releases.forget(peer); }
  [[nodiscard]] bool needs_take_over(NodeId peer) const { return releases.needs_take_over(peer); }
  // Whether Raft would hand over to this peer for its priority, although it runs another release.
  [[nodiscard]] bool must_pass_over(NodeId peer) const;
  // See SaveSchedule.
  void peer_pauses(NodeId peer, bool pauses) {
    if (pauses || pausing_peer_ == peer) pausing_peer_ = pauses ? peer : nobody;
  }
  // What the current members have reported since this node became leader.
  [[nodiscard]] const std::map<NodeId, Fitness>& peer_fitness() const { return peer_fitness_; }

 private:
  [[nodiscard]] Result<void> begin_transfer(NodeId& target);
  [[nodiscard]] NodeId choose(TransferReason reason, const succession::Preference& preference) const;
  [[nodiscard]] bool hangs_as_last_of_era() const;
  void hand_over_if_unfit();
  void give_up_replay();
  [[nodiscard]] bool may_ask_for_reports() const { return peer_fitness_.empty() && !asked_for_fitness_; }
  void ask_for_reports();
  NodeId begin_for(TransferReason reason, const succession::Preference& preference);
  [[nodiscard]] bool may_begin(TransferReason reason) const;
  [[nodiscard]] succession::Facts facts() const;
  [[nodiscard]] TransferPause pause_of(TransferReason reason) const;

  Transfers transfers_{2 * options.raft.election_timeout};
  std::map<NodeId, Fitness> peer_fitness_;
  NodeId pausing_peer_ = nobody;
  Fitness own_fitness_ = Fitness::loading;  // when this node last looked as the leader
  bool asked_for_fitness_ = false;          // whether a heartbeat was sent early to get these reports
  std::optional<Instant> loading_since_;    // set while it leads but still applies the entries from before its start
  Instant leading_since_{};
  SmallMap<TransferReason, TransferPause> pauses_;
};

}  // namespace keel
