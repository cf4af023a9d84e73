#pragma once

#include "node/background/checker.hpp"
#include "node/commands/forward_server.hpp"
#include "node/commands/submitter.hpp"
#include "node/identity/founding.hpp"
#include "node/identity/identity.hpp"
#include "node/io/raft_output.hpp"
#include "node/members/change_forwarder.hpp"
#include "node/members/change_server.hpp"
#include "node/members/hand_over.hpp"
#include "node/snapshots/save_schedule.hpp"
#include "node/snapshots/snapshot_receiver.hpp"
#include "node/snapshots/snapshot_sender.hpp"
#include "node/state/catch_up.hpp"
#include "node/state/log_clock.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/data_exchange.hpp"
#include "node/storage/data_gate.hpp"
#include "node/storage/log_repair.hpp"
#include "node/storage/log_space.hpp"

namespace keel {

struct InboxNeeds {
  Runtime& node;
  LogClock& clock;
  CatchUp& catch_up;
  Founding& founding;
  Identity& identity;
  LogSpace& space;
  DataExchange& exchange;
  DataGate& gate;
  LogRepair& repair;
  ChangeForwarder& change_forwarder;
  HandOver& hand_over;
  ChangeServer& change_server;
  Submitter& submitter;
  ForwardServer& forward_server;
  SnapshotSender& sender;
  SnapshotReceiver& receiver;
  Checker& checker;
  RaftOutput& output;
  ResultCheck& results;
  LeaderChoice& leader_choice;
  SaveSchedule& save_schedule;
  Raft& raft = node.raft();
};

// Passes each message of a peer to the job that it is for.
class Inbox : private InboxNeeds {
 public:
  explicit Inbox(const InboxNeeds& needs) : InboxNeeds(needs) {}

  void receive(PeerMessage&& message, ReplyPath&& path);
  // For a message that was admitted. `route` may be null.
  void receive_raft_message(Message&& message, const Route* route);

 private:
  [[nodiscard]] bool is_steady_replication(const PeerMessage& message) const;
  [[nodiscard]] bool is_for_this_node(const PeerMessage& message) const;
  void receive_checked(PeerMessage&& message, ReplyPath&& path);
  void receive_protocol(PeerMessage& message, const Route* route);
  [[nodiscard]] bool admit(const PeerMessage& message, const Route* route);
  void dispatch(PeerMessage& message, const Route* route);
  void record_peer_report(const Message& message);
};

}  // namespace keel
