#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <utility>

#include "decision_table.hpp"
#include "keel/storage/data_directory.hpp"
#include "server/group/directory_plan.hpp"
#include "server/process/fit_directory.hpp"
#include "server/replica/system_platform.hpp"
#include "server/start/start_steps.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

template <class Enum>
Enum named(const std::string& name, std::initializer_list<std::string_view> names) {
  return static_cast<Enum>(std::ranges::find(names, name) - names.begin());
}

TEST(StartSteps, EachRoundHasOneStep) {
  // clang-format off
  const DecisionTable table(
       "stage                        removed  cluster         founders    agreement        lowest", {
      {"writing                      *        *               *           *                *     ", "wait"},
      {"blank|founder|joiner|member  yes      *               *           *                *     ", "again"},
      {"member                       no       *               *           *                *     ", "wait"},
      {"blank|founder|joiner         no       other           *           *                *     ", "again"},
      {"founder                      no       leaderless|led  *           *                *     ", "wait"},
      {"founder                      no       none            none|named  *                *     ", "wait"},
      {"founder                      no       none            lost        none             *     ", "wait"},
      {"founder                      no       none            lost        no_data|lasting  *     ", "withdraw"},
      {"joiner                       no       led             *           *                *     ", "join"},
      {"joiner                       no       leaderless      *           *                *     ", "wait"},
      {"joiner                       no       none            *           none             *     ", "wait"},
      {"joiner                       no       none            *           no_data|lasting  *     ", "withdraw"},
      {"blank                        no       leaderless|led  named       *                *     ", "follow"},
      {"blank                        no       none            named       *                *     ", "follow"},
      {"blank                        no       led             none|lost   *                *     ", "join"},
      {"blank                        no       leaderless      none|lost   *                *     ", "wait"},
      {"blank                        no       none            none|lost   none|no_data     *     ", "wait"},
      {"blank                        no       none            none|lost   lasting          no    ", "wait"},
      {"blank                        no       none            none|lost   lasting          yes   ", "found"},
  });
  // clang-format on
  table.check([](const DecisionTable::Case& is) -> std::string {
    const StartStep step =
        plan_step({.stage = named<StartStage>(is.at("stage"), {"writing", "blank", "founder", "joiner", "member"}),
                   .cluster = named<ClusterSeen>(is.at("cluster"), {"none", "leaderless", "other", "led"}),
                   .agreement = named<Agreement>(is.at("agreement"), {"none", "no_data", "lasting"}),
                   .is_lowest = is.at("lowest") == "yes",
                   .is_expected = is.at("founders") != "none",
                   .has_lost_founders = is.at("founders") == "lost",
                   .is_removed = is.at("removed") == "yes"});
    return std::array{"wait", "found", "follow", "join", "withdraw", "again"}.at(std::to_underlying(step));
  });
}

TEST(StartSteps, AServerThatIsHeldOutOnlyWaits) {
  for (const StartStage stage : {StartStage::blank, StartStage::founder, StartStage::joiner, StartStage::member}) {
    for (const ClusterSeen cluster : {ClusterSeen::with_leader, ClusterSeen::with_other_genesis})
      EXPECT_EQ(plan_step({.stage = stage, .cluster = cluster, .is_removed = true, .is_held_out = true}),
                StartStep::wait);
  }
}

TEST(StartSteps, AServerThatMayNotJoinOnlyWaitsForItsCluster) {
  for (const StartStage stage : {StartStage::blank, StartStage::joiner}) {
    for (const ClusterSeen cluster : {ClusterSeen::with_leader, ClusterSeen::with_other_genesis})
      EXPECT_EQ(plan_step({.stage = stage, .cluster = cluster, .may_join = false}), StartStep::wait);
  }
}

TEST(StartSteps, OnlyARemovalOrAReplacementTouchesData) {
  // clang-format off
  const DecisionTable table(
       "misfit            contents        fixed  copy", {
      {"list|cluster      part|data       *      *   ", "keep"},
      {"list|cluster      nothing|vote    no     *   ", "discard"},
      {"list              nothing|vote    yes    *   ", "keep"},
      {"cluster           nothing|vote    yes    *   ", "invalid: this node has no data"},
      {"removed|replaced  nothing         *      *   ", "keep"},
      {"removed           vote|part|data  yes    *   ", "invalid: this node was removed"},
      {"replaced          vote|part|data  yes    *   ", "invalid: this node was replaced"},
      {"removed|replaced  vote            no     *   ", "discard"},
      {"removed|replaced  part            no     yes ", "discard"},
      {"removed|replaced  part            no     no  ", "set aside"},
      {"removed|replaced  data            no     *   ", "set aside"},
  });
  // clang-format on
  table.check([](const DecisionTable::Case& is) -> std::string {
    const auto reuse = plan_reuse(named<Misfit>(is.at("misfit"), {"list", "cluster", "removed", "replaced"}),
                                  named<Contents>(is.at("contents"), {"nothing", "vote", "part", "data"}),
                                  is.at("copy") == "yes", is.at("fixed") == "yes");
    if (!reuse) return DecisionTable::text_of(reuse.error());
    return std::array{"keep", "discard", "set aside"}.at(std::to_underlying(*reuse));
  });
}

TEST(StartSteps, ALostLogBesideOtherDataLeadsToNoFounding) {
  DirectoryFacts facts{.intent = {.seeks = true}, .files = {}, .genesis = GenesisFit::same, .is_log_empty = true};
  EXPECT_TRUE(plan_opening(facts) == OpeningStep::join);
  facts.files.sign_of_data = "snapshot";
  EXPECT_FALSE(plan_opening(facts));
}

TEST(StartSteps, AHostsRangesGoWithItsLogAndTheProgramsFilesStay) {
  const TemporaryDirectory folder;
  const std::filesystem::path& path = folder.path();
  SystemPlatform platform;
  ASSERT_TRUE(
      open_data_directory(*platform.open_directory(path).value(), {ClusterId(1), "shop", catalogue_group, NodeId(1)}));
  std::ofstream(path / "own.db") << "of the program";
  for (const std::string_view marker : {setting_aside_file, discarding_file}) {
    std::filesystem::create_directories(path / "ranges" / marker);
    std::ofstream(path / marker) << "";
    ASSERT_TRUE(finish_emptying(platform, {.cluster = "shop", .id = 1, .members = {}, .directory = path}));
    EXPECT_FALSE(exists(path / "ranges") || exists(path / marker));
    EXPECT_TRUE(exists(path / "removed.ranges" / setting_aside_file) && exists(path / "own.db"));
  }
}

}  // namespace
}  // namespace keel::test
