// Founders whose list of members has a mistyped address: whole replicas on virtual time.
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/sim/random_run.hpp"
#include "sim/operator/site.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

class MistypedFounders {
 public:
  MistypedFounders() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      const std::string host = site_.new_host();
      servers_.push_back(
          &site_.add_server(ledger_, host, {.cluster = "shop", .id = id, .members = {}, .directory = {}}));
      right_[id] = servers_.back()->address();
    }
  }
  ~MistypedFounders() { site_.switch_off(); }
  MistypedFounders(const MistypedFounders&) = delete;
  MistypedFounders& operator=(const MistypedFounders&) = delete;

  Server& server(std::uint64_t id) { return *servers_.at(id - 1); }
  // Starts or restarts a node, with a wrong address for each member in `mistyped`.
  void start(std::uint64_t id, const std::vector<std::uint64_t>& mistyped = {}) {
    server(id).switch_off();
    server(id).options().members = right_;
    for (const std::uint64_t wrong : mistyped)
      server(id).options().members[wrong] = "10.9.9." + std::to_string(wrong) + ":7101";
    server(id).options().listen = server(id).address();
    server(id).switch_on();
    site_.run_for(5s);
  }
  Result<Applied> submit(std::uint64_t id) {
    std::optional<Result<Applied>> result;
    server(id).submit("1", false, 20s, [&](Result<Applied> applied) { result = std::move(applied); });
    site_.run_until([&] { return result.has_value(); });
    return result.value_or(fail(ErrorCode::failed, "no answer"));
  }
  void expect_all_serve() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      const auto applied = submit(id);
      EXPECT_TRUE(applied) << "node " << id << ": " << applied.error().message;
    }
  }

 private:
  const Schedule schedule_ = draw_schedule(1, *find_profile("operator"));
  Site site_{schedule_, {}};
  Ledger& ledger_ = site_.add_ledger(Ledger(site_.journal()));
  std::vector<Server*> servers_;
  std::map<std::uint64_t, std::string> right_;
};

TEST(MistypedAddress, IsNamedAsTheReasonWhyThereIsNoLeader) {
  MistypedFounders cluster;
  cluster.start(1, {3});
  cluster.start(2);
  const auto refused = cluster.submit(1);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::no_leader);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("node 2 at 10.0.0.2:7101: it has other first members"));
  EXPECT_THAT(refused.error().message, testing::HasSubstr("node 3 at 10.9.9.3:7101: Connection refused"));
}

TEST(MistypedAddress, IsCorrectedByRestartsInAnyOrder) {
  for (const bool stops_all : {false, true}) {
    MistypedFounders cluster;
    for (std::uint64_t id = 1; id <= 3; ++id)
      cluster.start(id, {id % 3 + 1});
    ASSERT_FALSE(cluster.submit(1));
    for (std::uint64_t id = 1; id <= 3 && stops_all; ++id)
      cluster.server(id).switch_off();
    for (std::uint64_t id = 1; id <= 3; ++id)
      cluster.start(id);
    cluster.expect_all_serve();
  }
}

TEST(MistypedAddress, OfOneFounderKeepsTheOthersWaitingUntilItIsCorrected) {
  MistypedFounders cluster;
  cluster.start(1);
  cluster.start(2);
  cluster.start(3, {3});
  ASSERT_FALSE(cluster.submit(1));
  cluster.start(3);
  cluster.expect_all_serve();
}

TEST(MistypedAddress, ThatAllFoundersShareFoundsNothingUntilItIsCorrected) {
  MistypedFounders cluster;
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.start(id, {3});
  ASSERT_FALSE(cluster.submit(1));
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.start(id);
  cluster.expect_all_serve();
}

TEST(MistypedAddress, NeverLetsADirectoryWithDataBeginAgain) {
  MistypedFounders cluster;
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.start(id);
  const auto first = cluster.submit(1);
  ASSERT_TRUE(first);
  cluster.server(2).switch_off();
  cluster.server(3).switch_off();
  cluster.start(1, {3});
  cluster.start(2, {3});
  const auto second = cluster.submit(1);
  ASSERT_TRUE(second) << second.error().message;
  EXPECT_GT(second->position.index, first->position.index);
}

TEST(MistypedAddress, IsCorrectedWhereverThePowerFails) {
  for (std::uint64_t nth = 1;; ++nth) {
    MistypedFounders cluster;
    cluster.start(1, {3});
    cluster.server(1).switch_off();
    SimMedia& disk = cluster.server(1).computer().media;
    const std::uint64_t cuts = disk.troubles().power_cuts;
    disk.crash_at(nth);
    cluster.start(1);
    if (disk.troubles().power_cuts == cuts) {
      EXPECT_GT(nth, 10u);
      return;
    }
    cluster.start(2);
    cluster.start(3);
    const auto applied = cluster.submit(1);
    ASSERT_TRUE(applied) << "operation " << nth << ": " << applied.error().message;
  }
}

}  // namespace
}  // namespace keel::sim
