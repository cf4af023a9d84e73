// Operators search logs and traces for these texts, so they are part of what Keel shows.
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "keel/port/event_log.hpp"
#include "runtime/events/event_text.hpp"

namespace keel {
namespace {

class EventTable : public testing::Test {
 protected:
  // `line` begins with "!" if the event is an error. Without `in_log`, the log has the sentence.
  void expect(NodeEvent what, const char* line, const std::string& fields, const std::string& sentence,
              const std::string& in_log = {}) {
    EXPECT_EQ(event_sentence(what), sentence);
    EXPECT_EQ(event_name(what), fields.substr(0, fields.find(' ')));
    std::string logged;
    EventLog log(
        [&](const LogLine& got) {
          logged = std::string(to_string(got.subject)) + " " + std::string(to_string(got.level));
          EXPECT_EQ(got.text, in_log.empty() ? sentence : in_log);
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
  // For an event whose line in the log also has the name and the fields.
  void expect_named(NodeEvent what, const char* line, const std::string& fields, const std::string& sentence) {
    expect(std::move(what), line, fields, sentence, sentence + " (" + fields + ")");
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
  expect_named(RoleChanged{RoleName::leader, term}, "election debug", "RoleChanged leader term 3",
               "this node is the leader in term 3");
  expect_named(TermChanged{term}, "election debug", "TermChanged 3", "this node has entered term 3");
  expect(LeaderChanged{node, term}, "election info", "LeaderChanged node 2 term 3", "node 2 leads in term 3");
  expect(LeaderChanged{nobody, term}, "election info", "LeaderChanged nobody term 3",
         "this node knows no leader in term 3", "no leader in term 3");
  expect_named(CampaignStarted{true, false, term}, "election debug", "CampaignStarted pre-vote for term 3",
               "this node asks whether it could win an election for term 3");
  expect_named(CampaignStarted{false, true, term}, "election debug", "CampaignStarted for term 3, asked",
               "this node asks for votes in term 3, because the leader hands over to it");
  expect_named(VoteCast{node, term}, "election debug", "VoteCast for node 2 term 3",
               "this node has voted for node 2 in term 3");
  expect_named(SplitVote{term}, "election debug", "SplitVote term 3",
               "the votes are split, so nobody can win the election of term 3");
  expect_named(LeaderReady{term}, "election info", "LeaderReady term 3",
               "this node is ready to serve as the leader of term 3");
  expect_named(SteppedDown{term, StepDownReason::asked}, "election info", "SteppedDown term 3: asked",
               "this node has stopped leading in term 3, because it was asked to");
  expect_named(CommitAdvanced{index}, "replication trace", "CommitAdvanced 4", "the log is committed up to entry 4");
  expect_named(EntriesAppended{range, term}, "replication trace", "EntriesAppended 4..6 term 3",
               "this node has added entries 4 to 6 to its log in term 3");
  expect_named(EntriesTruncated{range}, "replication info", "EntriesTruncated 4..6",
               "this node has removed entries 4 to 6 from its log");
  const auto members = std::make_shared<Configuration>();
  for (const MemberRole role : {MemberRole::voter, MemberRole::learner, MemberRole::witness})
    members->members.push_back({.id = NodeId(members->members.size() + 1), .role = role});
  expect(ConfigurationInForce{index, members}, "membership info", "ConfigurationInForce index 4: 1 2l 3w",
         "from entry 4 on, the members are 1, 2 (learner), 3 (witness)",
         "members: 1, 2 (learner), 3 (witness) (entry 4)");
  expect_named(PeerStateChanged{node, ReplicationState::probe}, "replication debug", "PeerStateChanged node 2 probe",
               "node 2 gets no new entries until it answers and the leader knows where its log ends");
  expect_named(
      MessageRejected{node, "Vote", RejectReason::stale}, "replication debug",
      "MessageRejected Vote from node 2: stale",
      "this node has ignored a message of type Vote from node 2, because it answers a request that no longer matters");
  expect_named(MessageRejected{node, "Vote", RejectReason::malformed}, "!replication debug",
               "MessageRejected Vote from node 2: malformed",
               "this node has ignored a message of type Vote from node 2, because it is malformed");
  expect_named(TransferStarted{node}, "membership info", "TransferStarted to node 2",
               "this node hands its leadership over to node 2");
  expect_named(TransferEnded{node, TransferEnd::done}, "membership info", "TransferEnded to node 2: done",
               "the transfer of leadership to node 2 has started an election");
  expect(StorageStalled{true}, "!log warn", "StorageStalled true",
         "a disk write takes too long: this node will not lead until the write completes; check the disk");
  expect(StorageStalled{false}, "log warn", "StorageStalled false", "the disk responds again");
  expect(FetchFailed{node, range, error}, "!replication warn", "FetchFailed 4..6 for node 2: io, why",
         "cannot read entries 4 to 6 for node 2: why; retrying when the node answers again");
  expect_named(EntriesLost{index, position}, "!log debug", "EntriesLost the log ends at 4, acknowledged was 7@3",
               "this node has lost entries: its log ends at entry 4, but it may have acknowledged up to entry 7");
  expect(JoinedLog{position}, "membership info", "JoinedLog must reach 7@3",
         "this node has joined the cluster, and votes once it has the log up to entry 7",
         "joined the cluster: getting the log, which ends at entry 7");
  expect(LogReplaced{position}, "snapshot info", "LogReplaced by a snapshot up to 7@3",
         "this node has replaced its log with the leader's snapshot up to entry 7",
         "installed the leader's snapshot up to entry 7");
  expect(ProtocolViolation{"how"}, "!log error", "ProtocolViolation how",
         "Raft safety violation; this node stops: how");
  EXPECT_EQ(types_seen(), std::variant_size_v<RaftEvent>);
}

TEST_F(EventTable, WordsEveryReasonAndState) {
  std::set<std::string> sentences;
  const auto check = [&]<class Enum>(Enum last, auto event_with) {
    for (int i = 0; i <= static_cast<int>(last); ++i) {
      const std::string sentence = event_sentence(RaftEvent(event_with(static_cast<Enum>(i))));
      EXPECT_FALSE(sentence.contains('_')) << sentence;
      EXPECT_TRUE(sentences.insert(sentence).second) << sentence;
    }
  };
  check(RoleName::leader, [&](RoleName role) { return RoleChanged{role, term}; });
  check(StepDownReason::asked, [&](StepDownReason reason) { return SteppedDown{term, reason}; });
  check(ReplicationState::snapshot, [&](ReplicationState state) { return PeerStateChanged{node, state}; });
  check(RejectReason::wrong_role, [&](RejectReason reason) { return MessageRejected{node, "Vote", reason}; });
  check(TransferEnd::lost_leadership, [&](TransferEnd end) { return TransferEnded{node, end}; });
}

TEST_F(EventTable, WordsEveryEventOfTheNode) {
  using std::chrono::seconds;
  expect(NodeStarted{term, index}, "log info", "NodeStarted term 3 last 4",
         "this node has started in term 3 with entries up to 4", "started in term 3 with entries up to 4");
  LogTailCut cut{};
  cut.tail.file = "f", cut.tail.offset = 8, cut.tail.bytes = 9, cut.tail.first = index;
  expect(cut, "log warn", "LogTailCut f at byte 8, 9 bytes, from entry 4 on",
         "f at byte 8: removed 9 bytes of an unfinished write, starting with entry 4: normal after a power failure or "
         "a kill, otherwise a sign of a damaged disk");
  expect(RepairStarted{error, false}, "!log warn", "RepairStarted io: why", "why; repairing it");
  expect(RepairStarted{error, true}, "!log warn", "RepairStarted io: why",
         "why; this node does not lead until it has got what is missing from the others");
  expect(RepairEnded{index}, "log warn", "RepairEnded last 4", "the log is repaired, and complete again up to entry 4",
         "repaired: the log is complete again up to entry 4");
  expect(NodeFailed{error}, "!log error", "NodeFailed io: why", "this node has stopped: why");
  expect(MachineFailed{index, error}, "!log error", "MachineFailed at 4 io: why",
         "the state machine has failed at entry 4, and no more commands are applied: why");
  expect(StorageFull{true, 9}, "!log info", "StorageFull yes free_bytes 9",
         "this node refuses new entries: 9 bytes are left for its log",
         "refusing entries from the leader: 9 bytes left for the log");
  expect(StorageFull{false, 9}, "log info", "StorageFull no free_bytes 9",
         "this node accepts entries again: 9 bytes are left for its log",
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
         "this node has saved a snapshot of 9 bytes, up to entry 4", "saved a snapshot up to entry 4: 9 bytes");
  expect(SnapshotRestored{index, 9}, "snapshot info", "SnapshotRestored 4 9 bytes",
         "this node has restored its state from a snapshot of 9 bytes, up to entry 4",
         "restored the data from a snapshot up to entry 4: 9 bytes");
  expect(SnapshotFailed{error}, "!snapshot warn", "SnapshotFailed io: why",
         "a snapshot has failed, and will be tried again: why", "no snapshot: why; trying again later");
  expect(LeftCluster{index}, "membership warn", "LeftCluster 4",
         "this node was removed from the cluster (entry 4): stop it");
  expect(NodeStopped{}, "log info", "NodeStopped", "this node has stopped", "stopped");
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
