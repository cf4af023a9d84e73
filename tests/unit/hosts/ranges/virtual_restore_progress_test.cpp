// A restore knows which keys it has restored, whatever has become of their ranges.
#include <fstream>

#include "hosts/offline/cluster_backup.hpp"
#include "hosts/offline/cluster_restore.hpp"
#include "virtual_ports.hpp"

namespace keel::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

// Range 1 has the key "a". Each of "b" to "f" and "x" has a range that can be merged.
class RestoreProgress : public testing::Test {
 protected:
  void SetUp() override {
    old_.found(3, with_ranges());
    ASSERT_TRUE(old_.create(new_range(1)));
    ASSERT_TRUE(submit_on(old_, 1, 1, "add a add b add c add d add e add f add x"));
    for (const char key : std::string_view("xfedcb"))
      ASSERT_TRUE(old_.split(1, {.child = id_of(key), .key = {key}}));
    back_up(directory_);
    new_.found(3, [](HostOptions& options) {
      with_ranges()(options);
      options.ranges->merge_after = 2s;
    });
  }
  static std::uint64_t id_of(char key) { return automatic_id(static_cast<std::uint64_t>(key)); }
  void back_up(const std::filesystem::path& directory) {
    ASSERT_TRUE(back_up_cluster(old_ports_, directory, {}, old_ports_.report));
  }
  Result<ClusterRestoreTotals> restore(const ClusterRestoreOptions& options = {}) {
    return restore_cluster(ports_, directory_, options, ports_.report);
  }
  // How many groups a restore brings, or why it fails or leaves something out.
  std::string outcome(const ClusterRestoreOptions& options = {}) {
    const auto done = restore(options);
    if (!done) return done.error().message;
    return done->left_out.empty() ? std::to_string(done->restored) : "left out: " + done->left_out.front();
  }
  // Runs `act` once, when the restore is about to begin its nth upload.
  void before_upload(int nth, std::function<void()> act) {
    ports_.before_call = [nth, act = std::move(act)](std::string_view target) mutable {
      if (target == restore_path && --nth == 0) act();
    };
  }
  void interrupt_before_upload(int nth) {
    before_upload(nth, [] { throw VirtualPorts::Interrupted(); });
    EXPECT_THROW((void)restore(), VirtualPorts::Interrupted);
  }
  // Erases the keys, and waits until their ranges have become one.
  void merge(std::string_view keys) {
    new_.run_for(3s);
    const std::size_t before = new_.list(1).in_cluster;
    VirtualHosts::Remote& client = new_.add_client(true);
    for (const char key : keys)
      ASSERT_TRUE(call_for_key(new_, client, client::RequestKind::command, {key}, std::string("del ") + key));
    new_.run_for(20s);
    ASSERT_EQ(new_.list(1).in_cluster, before + 1 - keys.size());
  }
  void remove_all() {
    for (const GroupStatus& group : new_.list(1).groups)
      ASSERT_TRUE(new_.remove(group.info.id));
  }
  std::filesystem::path journal() { return directory_ / (history_of_new_cluster() + ".restored"); }

  VirtualHosts old_;
  VirtualPorts old_ports_{old_};
  VirtualHosts new_{2};
  VirtualPorts ports_{new_};
  const TemporaryDirectory folder_;
  const std::filesystem::path directory_ = folder_.path() / "saved";

 private:
  std::string history_of_new_cluster() {
    ReachedHosts hosts(ports_, 1s);
    EXPECT_TRUE(hosts.connect());
    return hosts.ask_any({}).value().history;
  }
};

TEST_F(RestoreProgress, ARepetitionRestoresOnlyTheRestAfterMergesAndSplits) {
  interrupt_before_upload(5);
  std::ofstream(journal(), std::ios::app) << "torn";
  merge("bcd");
  EXPECT_EQ(outcome(), "3");
  EXPECT_EQ(values_by_key(new_, "abdefx"), "1,none,none,1,1,1");
  ASSERT_TRUE(new_.split(id_of('x'), {.child = 9, .key = "y"}));
  for (const char key : {'e', 'f'})
    ASSERT_TRUE(submit_on(new_, 1, id_of(key), std::string("del ") + key));
  new_.run_for(20s);
  ASSERT_EQ(new_.list(1).in_cluster, 4u);
  EXPECT_EQ(outcome(), "0");
}

TEST_F(RestoreProgress, ASlowRestoreOutlastsMergesEvenIfItCannotWriteItsJournal) {
  create_directory(journal());
  before_upload(5, [this] { merge("bcd"); });
  EXPECT_EQ(outcome(), "7");
  EXPECT_THAT(ports_.lines, HasSubstr("warning: "));
  EXPECT_EQ(values_by_key(new_, "abex"), "1,none,1,1");
}

TEST_F(RestoreProgress, WithoutItsJournalARepetitionAfterMergesTakesOnlyWhatIsMissing) {
  interrupt_before_upload(5);
  merge("bcd");
  ASSERT_TRUE(remove(journal()));
  EXPECT_THAT(outcome(), HasSubstr("only_missing"));
  EXPECT_EQ(outcome({.only_missing = true}), "3");
}

TEST_F(RestoreProgress, RestoresAgainWhatWasRemovedMeanwhileOrAfterwards) {
  before_upload(5, [this] {
    new_.run_for(3s);
    ASSERT_TRUE(new_.remove(id_of('b')));
  });
  EXPECT_EQ(outcome(), "8");
  ASSERT_TRUE(new_.split(1, {.child = 9, .key = "a"}) && new_.remove(9));
  EXPECT_EQ(outcome(), "1");
  EXPECT_EQ(values_by_key(new_, "abx"), "1,1,1");
}

TEST_F(RestoreProgress, DoesNotTakeTheMergedRangesOfAnotherBackupForItsOwn) {
  ASSERT_EQ(outcome(), "7");
  merge("bc");
  ASSERT_TRUE(submit_on(old_, 1, id_of('b'), "add b"));
  back_up(directory_);
  EXPECT_THAT(outcome(), HasSubstr("nothing was restored"));
}

TEST_F(RestoreProgress, NoCreatedRangeCountsAsHavingTheKeys) {
  ASSERT_TRUE(new_.create(new_range(1)) && new_.split(1, {.child = 2, .key = "e"}));
  EXPECT_THAT(outcome(), testing::AllOf(HasSubstr("`keelctl groups remove 1`"), Not(HasSubstr("only_missing"))));
  EXPECT_THAT(outcome({.only_missing = true}), HasSubstr("left out: the cluster has group 1"));
  ASSERT_TRUE(new_.remove(1));
  EXPECT_THAT(outcome({.only_missing = true}), HasSubstr("left out: the cluster has group 2"));
  ASSERT_TRUE(new_.remove(2));
  EXPECT_EQ(outcome(), "3");
  EXPECT_EQ(values_by_key(new_, "abex"), "1,1,1,1");

  remove_all();
  ASSERT_TRUE(new_.create(new_range(3)));
  EXPECT_THAT(outcome(), HasSubstr("`keelctl groups remove 3`"));
}

TEST_F(RestoreProgress, TheJournalDoesNotVouchForTheChildOfACreatedRange) {
  ASSERT_EQ(outcome(), "7");
  remove_all();
  ASSERT_TRUE(new_.create(new_range(2)) && new_.split(2, {.child = 3, .key = "e"}) && new_.remove(2));
  EXPECT_THAT(outcome(), HasSubstr("`keelctl groups remove 3`"));
  EXPECT_THAT(outcome({.only_missing = true}), HasSubstr("left out: the cluster has group 3"));
  ASSERT_TRUE(new_.remove(3));
  EXPECT_EQ(outcome(), "3");
  EXPECT_EQ(values_by_key(new_, "abex"), "1,1,1,1");
}

TEST_F(RestoreProgress, NamesWhatTheOldClusterCannotGetBack) {
  ASSERT_TRUE(old_.create({7, {1, 2, 3}}) && old_.add(1, 7, "k") == "1");
  back_up(directory_);
  const auto left_out = [this] {
    return restore_cluster(old_ports_, directory_, {.only_missing = true}, old_ports_.report).value().left_out;
  };
  EXPECT_THAT(left_out(), ElementsAre());
  ASSERT_TRUE(old_.remove(7) && old_.remove(id_of('x')) && old_.create(new_range(2, {"x"})));
  EXPECT_THAT(left_out(), ElementsAre(HasSubstr("group 7 was removed"), HasSubstr("`keelctl groups remove 2`")));

  ASSERT_TRUE(new_.create({7, {1, 2, 3}}));
  EXPECT_THAT(outcome({.only_missing = true}), HasSubstr("left out: the cluster has group 7"));
}

}  // namespace
}  // namespace keel::test
