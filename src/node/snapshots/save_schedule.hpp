#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "node/identity/messenger.hpp"
#include "node/members/expected_silences.hpp"
#include "node/members/hand_over.hpp"
#include "node/snapshots/pause_budget.hpp"
#include "node/snapshots/turn_rules.hpp"
#include "node/state/applier.hpp"
#include "node/state/outbox.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/snapshot_set.hpp"

namespace keel {

// What voters tell each other about their saves, from format level 4 on. A notice is a DataRequest with this tag,
// because PeerMessage::body cannot grow, and because that message does not queue behind entries. `max_bytes` has the
// kind, and `offset` a time in microseconds. A notice that is lost, late or repeated costs only time.
inline constexpr std::uint64_t save_notice_tag = 0x31564153'4c45454bULL;  // "KEELSAV1"
enum class SaveNotice : std::uint8_t {
  waiting = 1,  // to the leader, repeatedly: how long the sender has waited for its turn
  granted,      // the leader's answer
  pausing,      // for how long the sender may now be silent at most
  recovering,   // repeatedly, until the sender has caught up: how long its save took, or 0 if it has not saved
  resumed,      // the same time
};

struct SaveScheduleNeeds {
  Runtime& node;
  Outbox& outbox;
  Messenger& messenger;
  const Applier& applier;
  const MachineState& state;
  const SnapshotSet& snapshot_set;
  HandOver& hand_over;
  Raft& raft = node.raft();
};

// Keeps the cluster working although StateMachine::snapshot blocks. The leader lets one voter save at a time, and hands
// over when its own turn comes; turn_rules.hpp has the rules. With saves of 2 s, and node 1 as the leader:
//
//   0 s    all three are due; node 2 gets the turn
//   2.5 s  node 2 has caught up; node 3 gets the turn
//   5 s    node 3 has caught up; node 1 hands over to it, because its next save is the furthest away
//   5.5 s  the clients have moved; node 1 gets the turn
//
// Some pauses cannot wait for a turn, and some come as a surprise. A voter therefore also announces a pause, so that
// its silence is excused.
class SaveSchedule : private SaveScheduleNeeds {
 public:
  explicit SaveSchedule(const SaveScheduleNeeds& needs) : SaveScheduleNeeds(needs) {}

  void run();
  [[nodiscard]] bool is_steady() const { return !wait_ && !recovery_ && !has_waiting_peer(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  // Returns whether the request was a notice.
  bool handle_request(NodeId from, const DataRequest& request);

  // Whether a snapshot that is due may be taken now. Otherwise ask again in later turns, or `withdraw`.
  [[nodiscard]] bool may_save(SaveCause cause);
  void withdraw() { wait_.reset(); }
  // The same for a pause that takes no turn. False only until its announcement has left.
  [[nodiscard]] bool may_pause();
  // Call this right after the work that either function has allowed. `has_saved`: the machine has made a snapshot.
  void end_pause(Instant began, bool has_saved);

  // For a save or a digest that only a peer wants. A successor's wishes come first, because callers wait for it.
  [[nodiscard]] bool may_pause_for_peer() const;
  void paused_for_peer(Duration pause);

  [[nodiscard]] bool is_slow(Duration pause) const { return pause >= limit(); }
  [[nodiscard]] Duration last_save() const { return cost_.last(); }
  [[nodiscard]] bool may_be_pausing(NodeId id) const { return silences_.covers(id); }
  // An upper estimate of the bytes in the next snapshot.
  [[nodiscard]] std::uint64_t state_bytes() const;

 private:
  struct Wait {
    Instant since;
    Instant asked_at = Instant::min();  // stops advancing while the machine cannot save
    Instant granted_until = Instant::min();
    bool has_handed_over = false;
  };
  struct Recovery {
    Duration saved_in;
    Instant next_notice;
    Instant until;
    Index goal = unknown_end.index;  // the commit index at the last notice
  };
  struct Peer {
    NodeId id;
    SaveNotice notice = SaveNotice::resumed;  // the last one between the peer and this node
    Instant noticed_at{};
    Instant waiting_since{};
    Instant saved_at{};
  };
  enum class Announcement : std::uint8_t { none, leaving, sent };

  [[nodiscard]] Duration timeout() const { return raft.options().election_timeout; }
  [[nodiscard]] Duration heartbeat() const { return raft.options().heartbeat_interval; }
  [[nodiscard]] Duration limit() const;
  [[nodiscard]] SaveLength length() const { return cost_.length(state_bytes(), limit()); }
  [[nodiscard]] Duration longest_pause() const;
  [[nodiscard]] Duration patience() const;
  [[nodiscard]] bool takes_part() const;
  [[nodiscard]] Peer peer(NodeId id) const;
  Peer& note(NodeId id, SaveNotice notice);
  [[nodiscard]] bool has_waiting_peer() const;
  [[nodiscard]] std::vector<TurnTaker> voters() const;
  [[nodiscard]] NodeId next_in_turn() const;
  [[nodiscard]] bool has_successor() const;
  [[nodiscard]] SaveFacts facts_for(SaveCause cause, const Wait& wait) const;
  bool begin_hand_over();
  void follow_leader();
  void grant(NodeId id);
  void report_recovery();
  void send(NodeId to, SaveNotice notice, Duration time);
  void tell_voters(SaveNotice notice, Duration time);

  SaveCost cost_;
  PauseBudget budget_;
  ExpectedSilences silences_{raft};
  std::vector<Peer> peers_;
  std::optional<Wait> wait_;
  std::optional<Recovery> recovery_;
  Announcement announcement_ = Announcement::none;
  Instant announced_at_{};
  NodeId leader_ = nobody;
  Instant leader_since_ = Instant::min();  // or since when there is none
};

}  // namespace keel
