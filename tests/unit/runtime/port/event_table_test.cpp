// Operators search logs and traces for these texts, so they are part of what Keel shows.
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "keel/port/event_log.hpp"

namespace keel {
namespace {

class EventTable : public testing::Test {
 protected:
  // `line` begins with "!" if the event is an error. A `sentence` that is null is the same as `fields`.
  void expect(NodeEvent what, const char* line, const char* fields, const char* sentence = nullptr) {
    std::string logged;
    EventLog log(
        [&](const LogLine& got) {
          logged = std::string(to_string(got.subject)) + " " + std::string(to_string(got.level));
          EXPECT_EQ(got.text, sentence == nullptr ? fields : sentence);
        },
        LogLevel::trace);
    const Event event{.number = 1, .at = {}, .what = std::move(what)};
    log.on_event(event);
    EXPECT_EQ((is_error(event.what) ? "!" : "") + logged, line) << fields;
    EXPECT_EQ(describe_what(event.what), fields);
    const auto* const protocol = std::get_if<RaftEvent>(&event.what);
    if (protocol != nullptr) {
      EXPECT_EQ(describe(*protocol), fields);
    }
    seen_.insert(protocol != nullptr ? protocol->index() : event.what.index());
  }
  [[nodiscard]] std::size_t types_seen() const { return seen_.size(); }

  const NodeId node{2};
  const Term term{3};
  const Index index{4};
  const IndexRange range{Index(4), Index(6)};
  const LogPosition position{.term = Term(3), .index = Index(7)};
  const Error error{ErrorCode::io, "why"};

 private:
  std::set<std::size_t> seen_;
};

TEST_F(EventTable, WordsEveryEventOfTheProtocol) {
  expect(RoleChanged{RoleName::leader, term}, "election debug", "RoleChanged leader term 3");
  expect(TermChanged{term}, "election debug", "TermChanged 3");
  expect(LeaderChanged{node, term}, "election info", "LeaderChanged node 2 term 3", "node 2 leads in term 3");
  expect(LeaderChanged{nobody, term}, "election info", "LeaderChanged nobody term 3", "no leader in term 3");
  expect(CampaignStarted{true, false, term}, "election debug", "CampaignStarted pre-vote for term 3");
  expect(CampaignStarted{false, true, term}, "election debug", "CampaignStarted for term 3, asked");
  expect(VoteCast{node, term}, "election debug", "VoteCast for node 2 term 3");
  expect(SplitVote{term}, "election debug", "SplitVote term 3");
  expect(LeaderReady{term}, "election info", "LeaderReady term 3");
  expect(SteppedDown{term, StepDownReason::asked}, "election info", "SteppedDown term 3: asked");
  expect(CommitAdvanced{index}, "replication trace", "CommitAdvanced 4");
  expect(EntriesAppended{range, term}, "replication trace", "EntriesAppended 4..6 term 3");
  expect(EntriesTruncated{range}, "replication info", "EntriesTruncated 4..6");
  const auto members = std::make_shared<Configuration>();
  for (const MemberRole role : {MemberRole::voter, MemberRole::learner, MemberRole::witness})
    members->members.push_back({.id = NodeId(members->members.size() + 1), .role = role});
  expect(ConfigurationInForce{index, members}, "membership info", "ConfigurationInForce index 4: 1 2l 3w",
         "members: 1, 2 (learner), 3 (witness) (entry 4)");
  expect(PeerStateChanged{node, ReplicationState::probe}, "replication debug", "PeerStateChanged node 2 probe");
  expect(MessageRejected{node, "Vote", RejectReason::stale}, "replication debug",
         "MessageRejected Vote from node 2: stale");
  expect(MessageRejected{node, "Vote", RejectReason::malformed}, "!replication debug",
         "MessageRejected Vote from node 2: malformed");
  expect(TransferStarted{node}, "membership info", "TransferStarted to node 2");
  expect(TransferEnded{node, TransferEnd::done}, "membership info", "TransferEnded to node 2: done");
  expect(StorageStalled{true}, "!log warn", "StorageStalled true",
         "a disk write takes too long: this node will not lead until the write completes; check the disk");
  expect(StorageStalled{false}, "log warn", "StorageStalled false", "the disk responds again");
  expect(FetchFailed{node, range, error}, "!replication warn", "FetchFailed 4..6 for node 2: io, why",
         "cannot read entries 4 to 6 for node 2: why; retrying when the node answers again");
  expect(EntriesLost{index, position}, "!log debug", "EntriesLost the log ends at 4, acknowledged was 7@3");
  expect(JoinedLog{position}, "membership info", "JoinedLog must reach 7@3",
         "joined the cluster: getting the log, which ends at entry 7");
  expect(LogReplaced{position}, "snapshot info", "LogReplaced by a snapshot up to 7@3",
         "installed the leader's snapshot up to entry 7");
  expect(ProtocolViolation{"how"}, "!log error", "ProtocolViolation how",
         "Raft safety violation; this node stops: how");
  EXPECT_EQ(types_seen(), std::variant_size_v<RaftEvent>);
}

TEST_F(EventTable, WordsEveryEventOfTheNode) {
  using std::chrono::seconds;
  expect(NodeStarted{term, index}, "log info", "NodeStarted term 3 last 4", "started in term 3 with entries up to 4");
  LogTailCut cut{};
  cut.tail.file = "f", cut.tail.offset = 8, cut.tail.bytes = 9, cut.tail.first = index;
  expect(cut, "log warn", "LogTailCut f at byte 8, 9 bytes, from entry 4 on",
         "f at byte 8: removed 9 bytes of an unfinished write, starting with entry 4: normal after a power failure or "
         "a kill, otherwise a sign of a damaged disk");
  expect(RepairStarted{error, false}, "!log warn", "RepairStarted io: why", "why; repairing it");
  expect(RepairStarted{error, true}, "!log warn", "RepairStarted io: why",
         "why; this node does not lead until it has got what is missing from the others");
  expect(RepairEnded{index}, "log warn", "RepairEnded last 4", "repaired: the log is complete again up to entry 4");
  expect(NodeFailed{error}, "!log error", "NodeFailed io: why", "this node has stopped: why");
  expect(MachineFailed{index, error}, "!log error", "MachineFailed at 4 io: why",
         "the state machine has failed at entry 4, and no more commands are applied: why");
  expect(StorageFull{true, 9}, "!log info", "StorageFull yes free_bytes 9",
         "refusing entries from the leader: 9 bytes left for the log");
  expect(StorageFull{false, 9}, "log info", "StorageFull no free_bytes 9",
         "accepting again entries from the leader: 9 bytes left for the log");
  expect(EntrySkipped{index, EntryKind(200)}, "!log error", "EntrySkipped 4 kind 200",
         "entry 4 has unknown kind 200 and was not applied: upgrade this node");
  expect(EntrySkipped{index, EntryKind(200), true}, "!log error", "EntrySkipped 4 kind 200",
         "entry 4 was not applied: the cluster skips it, as an operator asked");
  expect(PeerRefused{node, error}, "!membership warn", "PeerRefused 2 io: why", "why");
  expect(RefusedByPeer{node, error}, "!membership warn", "RefusedByPeer 2 io: why", "why");
  expect(ClockDiffers{node, seconds(-20)}, "!log warn", "ClockDiffers node 2 ahead -20000 ms",
         "the clock of node 2 is 20 s behind the other nodes' clocks: correct it; the log's time follows the other "
         "clocks");
  expect(ClockDiffers{nobody, seconds(0)}, "log warn", "ClockDiffers log ahead 0 ms",
         "the log's time agrees with the others again");
  expect(OptionsWarning{"what"}, "log warn", "OptionsWarning what", "what");
  expect(SnapshotSaved{index, 9}, "snapshot info", "SnapshotSaved 4 9 bytes",
         "saved a snapshot up to entry 4: 9 bytes");
  expect(SnapshotRestored{index, 9}, "snapshot info", "SnapshotRestored 4 9 bytes",
         "restored the data from a snapshot up to entry 4: 9 bytes");
  expect(SnapshotFailed{error}, "!snapshot warn", "SnapshotFailed io: why", "no snapshot: why; trying again later");
  expect(LeftCluster{index}, "membership warn", "LeftCluster 4",
         "this node was removed from the cluster (entry 4): stop it");
  expect(NodeStopped{}, "log info", "NodeStopped", "stopped");
  expect(DataMissing{index, error}, "!log warn", "DataMissing for entry 4 io: why", "entry 4 waits for its data: why");
  expect(StatesDiffer{index, node, true}, "!log error", "StatesDiffer at 4 member 2 stops yes",
         "the state of node 2 differs from the majority's at entry 4; that node serves no more and must be rebuilt: "
         "see 'Replicas differ' in docs/guide/troubleshooting.md");
  expect(StatesDiffer{index, nobody, false}, "!log error", "StatesDiffer at 4 member 0 stops no",
         "the members' states differ at entry 4, and none has a majority: see 'Replicas differ' in "
         "docs/guide/troubleshooting.md");
  EXPECT_EQ(types_seen(), std::variant_size_v<NodeEvent> - 1) << "all but RaftEvent";
}

}  // namespace
}  // namespace keel
