#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "keel/raft/configuration.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/state/small_map.hpp"

namespace keel {

using MachineFacts = MachineReport::Facts;

// Keeps every member informed of the facts about every other member's state machine, with or without a leader. Facts
// are sent when they change, and repeated to a member until it has confirmed them. While nothing changes, nothing is
// sent.
class MachineReports {
 public:
  // `drawn` differs for each start, so that a confirmation of an earlier start's facts does not count.
  explicit MachineReports(std::uint64_t drawn) : number_(drawn / 2 + 1) {}

  // Sets this node's own facts.
  void publish(const MachineFacts& facts);
  // Says whom to inform. With `keep_others`, the facts of other nodes stay: a joining node does not know the members
  // yet.
  void set_members(const Configuration& configuration, NodeId self, bool keep_others);
  // Returns whether the report has news.
  bool receive(NodeId from, const Sender& sender, const MachineReport& report);
  // The reports to send now. The first repetition comes after `pause`; later ones are rarer.
  [[nodiscard]] std::vector<std::pair<NodeId, MachineReport>> take_due(Instant now, Duration pause);
  // The report for a member that has not confirmed it yet, to be sent out of turn.
  [[nodiscard]] std::optional<MachineReport> unconfirmed_by(NodeId member) const;
  [[nodiscard]] std::optional<Instant> next_deadline() const { return next_; }

  [[nodiscard]] const MachineFacts& own() const { return own_; }
  // The facts that this member's current directory has reported last; null if there are none.
  [[nodiscard]] const MachineFacts* of(const Member& member) const;
  // Whether the member has left several repetitions unanswered.
  [[nodiscard]] bool is_silent(NodeId member) const;
  // The repetitions so far do not count, unless the member is silent already.
  void excuse(NodeId member);

 private:
  struct Peer {
    Incarnation directory;     // the directory that sent `facts`; 0: no report has arrived
    std::uint32_t start = 0;   // the peer's Run::count when it sent `facts`
    std::uint64_t number = 0;  // the number of the report with `facts`
    MachineFacts facts;
    Index added;  // Member::added, when the peer was last listed as a member
    bool is_member = false;
    bool has_ours = false;
    bool wants_answer = false;
    unsigned repetitions = 0;  // reports sent to the peer since its own last report
    Instant due{};             // when the next repetition is due
  };

  NodeId self_;
  MachineFacts own_;
  std::uint64_t number_;
  SmallMap<NodeId, Peer> peers_;
  std::optional<Instant> next_;
};

}  // namespace keel
