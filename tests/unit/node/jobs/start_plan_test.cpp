#include "node/start_plan.hpp"

#include "core/base/byte_text.hpp"
#include "decision_table.hpp"
#include "job_test.hpp"

namespace keel::test {
namespace {

class StartPlanTest : public JobTest {
 protected:
  using Case = DecisionTable::Case;

  // A restart with the entries 5 to 9, which the test then changes. The machine has applied entry 6.
  NodeFacts restart(bool is_sole_member = false) {
    std::vector<Member> members{{.id = NodeId(1)}};
    if (!is_sole_member) members.push_back({.id = NodeId(2)});
    genesis = std::make_shared<const Genesis>(make_genesis("test", members));
    cluster = std::make_shared<Configuration>(genesis->configuration);
    cluster->format_level = format_with_histories;
    notes = {};
    notes.starts = 1;
    NodeFacts facts{.has_snapshot_store = true, .machine = FoundMachine{Index(6)}};
    Recovered& found = facts.log.recovered;
    found.hard_state.term = Term(2);
    found.base = snapshot(4).base;
    found.base.configuration = cluster;
    found.terms = {{.first = Index(5), .term = Term(2)}};
    found.last = Index(9);
    return facts;
  }
  void add_snapshot(NodeFacts& facts, const std::string& index) const {
    if (index != "none") facts.snapshots.snapshots.push_back(snapshot(std::stoull(index)));
  }
  [[nodiscard]] std::string verdict(const NodeFacts& facts) const {
    const auto plan = plan_start(facts, notes, options);
    if (!plan) return DecisionTable::text_of(plan.error());
    const RecoveryState& recorded = plan->found.notes.recovery_state;
    if (recorded.distrusts_machine) return recorded.distrusted_index == Index() ? "distrusts" : "marks as old";
    if (plan->lost_state) return "waits";
    if (plan->to_install) return "loads";
    return plan->in_reserve == Index() ? "continues" : "reserves";
  }
  static Bytes stored_notes(const std::string& kind) {
    if (kind == "none") return {};
    if (kind == "bad") return Bytes(1);
    Notes stored;
    stored.incarnation = Incarnation(1);
    stored.outdated = kind == "old";
    stored.joining = kind == "join";
    if (stored.joining) stored.acknowledged = unknown_end;
    return encode(stored);
  }

  std::shared_ptr<Configuration> cluster;
};

TEST_F(StartPlanTest, EachLogHasOneVerdict) {
  // clang-format off
  const DecisionTable table(
       "first  log          voted      notes              ", {
      {"yes    damaged      *          *                  ", "corrupt: planned by the test"},
      {"yes    1|9          *          *                  ", "exists: this log already has entries"},
      {"yes    0            term|vote  *                  ", "exists: this log already has a vote"},
      {"yes    0            no         none|join          ", "admitted"},
      {"*      0            no         member|old|bad     ", "corrupt: the log is missing"},
      {"no     0            no         none|join          ", "not_found: the log is empty"},
      {"no     0            term|vote  none               ", "not_found: the log is empty"},
      {"no     0            term|vote  join|member|old|bad", "corrupt: the log is missing"},
      {"no     1|damaged    no|term    none               ", "admitted"},
      {"no     1|damaged    vote       none               ", "corrupt: the log store returned a log but not"},
      {"no     9            *          none               ", "corrupt: the log store returned a log but not"},
      {"no     1|9|damaged  *          bad                ", "wrong_version: this node's notes have version"},
      {"no     1|9|damaged  *          old                ", "wrong_incarnation: this is an older copy"},
      {"no     1|9|damaged  *          join|member        ", "admitted"},
  });
  // clang-format on
  table.check([&](const Case& is) {
    NodeFacts facts = restart();
    if (is.at("first") == "yes") facts.genesis = genesis.get();
    if (is.at("log") == "damaged") facts.log.damage = error_of(ErrorCode::corrupt);
    Recovered& found = facts.log.recovered;
    found.last = facts.log.damage ? Index() : Index(std::stoull(is.at("log")));
    found.hard_state = {Term(is.at("voted") == "term" ? 2 : 1), is.at("voted") == "vote" ? NodeId(2) : nobody};
    found.notes = stored_notes(is.at("notes"));
    const auto admitted = admit_log(facts, options);
    return admitted ? "admitted" : DecisionTable::text_of(admitted.error());
  });
}

TEST_F(StartPlanTest, EachDamageHasOneVerdict) {
  // clang-format off
  const DecisionTable table(
       "damage     alone  snapshot  genesis", {
      {"none       *      *         *      ", "continues"},
      {"entry|end  no     *         *      ", "continues"},
      {"entry      yes    *         *      ", "corrupt: entry 8 in the log is damaged; treat"},
      {"end        yes    *         *      ", "corrupt: the log store ends at entry 9, but had reached entry 12"},
      {"all        yes    *         *      ", "corrupt: planned by the test; treat"},
      {"all        no     none      lost   ", "corrupt: planned by the test; treat"},
      {"all        no     none      noted  ", "continues"},
      {"all        no     4         *      ", "continues"},
  });
  // clang-format on
  table.check([&](const Case& is) {
    NodeFacts facts = restart(is.at("alone") == "yes");
    add_snapshot(facts, is.at("snapshot"));
    if (is.at("genesis") == "noted") notes.genesis.assign(as_text(encode(*genesis).bytes()));
    Recovered& found = facts.log.recovered;
    if (is.at("damage") == "entry") found.untrusted = {{Index(8), Index(8)}};
    if (is.at("damage") == "end") found.acknowledged = {Term(2), Index(12)};
    if (is.at("damage") == "all") {
      facts.log.damage = error_of(ErrorCode::corrupt);
      found = {};
      found.hard_state.term = Term(2);
      found.acknowledged = {Term(2), Index(9)};
    }
    return verdict(facts);
  });
}

TEST_F(StartPlanTest, EachProgramHasOneVerdict) {
  // clang-format off
  const DecisionTable table(
       "format  version  applied  replay  sessions  snapshot  timers", {
      {"older   *        *        *       *         *         *     ", "wrong_version: the cluster uses format"},
      {"same    0        *        *       *         *         *     ", "invalid: the state machine's machine_v"},
      {"same    1        *        *       *         *         *     ", "wrong_version: the cluster uses version"},
      {"same    2|3      10       *       *         *         *     ", "invalid: the state machine has applied"},
      {"same    2|3      9        yes     *         *         *     ", "continues"},
      {"same    2|3      9        no      gone      4|none    *     ", "invalid: this replica's state was built with s"},
      {"same    2|3      9        no      added|kept  *       gone  ", "invalid: this replica's state was built with t"},
      {"same    2|3      9        no      added|kept  *       kept  ", "continues"},
  });
  // clang-format on
  table.check([&](const Case& is) {
    NodeFacts facts = restart();
    options.internal.newest_format = is.at("format") == "older" ? format_with_directories : format_with_histories;
    cluster->machine_version = 2;
    facts.machine =
        FoundMachine{Index(std::stoull(is.at("applied"))),
                     {.has_sessions = is.at("sessions") != "gone", .offers_timers = is.at("timers") != "gone"},
                     static_cast<std::uint32_t>(std::stoul(is.at("version")))};
    facts.is_of_replay = is.at("replay") == "yes";
    const bool had_sessions = is.at("sessions") != "added";
    notes.stack = {.has_sessions = had_sessions, .lacks_sessions = !had_sessions, .has_used_timers = true};
    add_snapshot(facts, is.at("snapshot"));
    return verdict(facts);
  });
}

TEST_F(StartPlanTest, EachMachineWithFilesHasOneVerdict) {
  // clang-format off
  const DecisionTable table(
       "start           replaceable  snapshot  history  suspect      ", {
      {"join            no           *         *        *            ", "wrong_cluster: the data directory is new"},
      {"join            yes          *         *        *            ", "marks as old"},
      {"restored        *            4|8       *        *            ", "marks as old"},
      {"later|restored  *            none      *        noted|journal", "distrusts"},
      {"later|restored  *            none      own      no           ", "continues"},
      {"later|restored  *            none      other    no           ", "wrong_cluster: the state machine has"},
      {"later           *            4         *        noted|journal", "distrusts"},
      {"later           *            4         own      no           ", "continues"},
      {"later           *            4         other    no           ", "wrong_cluster: the state machine has"},
      {"later           *            8         own      noted|journal", "distrusts"},
      {"later           *            8         own      no           ", "reserves"},
      {"later           *            8         other    *            ", "marks as old"},
  });
  // clang-format on
  table.check([&](const Case& is) {
    NodeFacts facts = restart();
    notes.founding = 7;
    notes.joining = is.at("start") == "join";
    if (notes.joining) facts.genesis = genesis.get();
    if (is.at("start") == "restored") notes.starts = 0;
    add_snapshot(facts, is.at("snapshot"));
    facts.machine->files = KeptFiles{is.at("history") == "own" ? 7u : 8u, is.at("replaceable") == "yes"};
    facts.machine->stack.has_database = true;
    notes.recovery_state.distrusts_machine = is.at("suspect") == "noted";
    if (is.at("suspect") == "journal") facts.log.recovered.acknowledged = {Term(2), Index(12)};
    return verdict(facts);
  });
}

TEST_F(StartPlanTest, EachStateHasOneSource) {
  // clang-format off
  const DecisionTable table(
       "snapshot      base  applied  reloading  alone", {
      {"8             *     0        *          *    ", "loads"},
      {"8             4     3        *          *    ", "loads"},
      {"8             1     3        *          *    ", "reserves"},
      {"8             *     4        *          *    ", "reserves"},
      {"8             *     8        *          *    ", "continues"},
      {"none|damaged  *     4|8      *          *    ", "continues"},
      {"none|damaged  4     0|3      *          no   ", "waits"},
      {"none|damaged  4     0|3      *          yes  ", "compacted: the state machine has applied"},
      {"none|damaged  1     3        *          *    ", "continues"},
      {"none|damaged  1     0        no         *    ", "continues"},
      {"none|damaged  1     0        yes        no   ", "waits"},
      {"none          1     0        yes        yes  ", "continues"},
      {"damaged       1     0        yes        yes  ", "corrupt: the state machine may hold a part"},
  });
  // clang-format on
  table.check([&](const Case& is) {
    NodeFacts facts = restart(is.at("alone") == "yes");
    if (is.at("snapshot") == "8") add_snapshot(facts, "8");
    if (is.at("snapshot") == "damaged") facts.snapshots.damaged = {"a checksum differs"};
    Recovered& found = facts.log.recovered;
    found.base.position.index = Index(std::stoull(is.at("base")));
    found.terms.front().first = found.base.position.index.next();
    facts.machine->applied = Index(std::stoull(is.at("applied")));
    notes.stack.is_reloading = is.at("reloading") == "yes";
    return verdict(facts);
  });
}

}  // namespace
}  // namespace keel::test
