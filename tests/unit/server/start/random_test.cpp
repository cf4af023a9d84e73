// KEEL_START_SEEDS sets the number of runs, and KEEL_SEED_BASE the first.
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "fleet.hpp"
#include "seeds.hpp"

namespace keel::test {
namespace {

class RandomStarts {
 public:
  RandomStarts(ServerKind kind, std::uint64_t seed)
      : random_(seed), fleet_(kind, first_, seed, {.delay = random_.pick(std::array<Duration, 3>{100us, 5ms, 30ms})}) {}

  void run() {
    for (std::uint64_t id = 1; id <= first_; ++id)
      start(id);
    for (int round = 0; round < 6; ++round) {
      // Most faults come just when a node has taken a step of the founding, or of its join.
      const auto before = progress();
      const bool is_aimed = random_.chance(0.7);
      for (std::uint64_t ticks = is_aimed ? 400 : random_.below(400); ticks > 0 && (!is_aimed || progress() == before);
           --ticks) {
        fleet_.run_until([&] { return is_aimed && progress() != before; }, 20ms);
        look();
        if (random_.chance(0.1)) tend(any());
      }
      while (random_.chance(0.55))
        disturb(any());
    }
    if (random_.chance(0.3)) leave_one_late_survivor(any());
    settle();
  }
  [[nodiscard]] const std::string& log() const { return fleet_.log(); }

 private:
  std::uint64_t any() { return 1 + random_.below(fleet_.size()); }

  std::uint64_t progress() {
    std::uint64_t sum = 0;
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      const Fleet::Server& each = fleet_.at(id);
      if (each.is_up() && each.stage() > StartStage::blank)
        sum += std::to_underlying(each.stage()) + each.node().raft().term().value();
    }
    return sum;
  }

  void start(std::uint64_t id) {
    const auto& troubles = fleet_.at(id).computer.media.troubles();
    const std::uint64_t cuts = troubles.power_cuts;
    const auto opened = fleet_.start_unnamed(id);
    EXPECT_TRUE(opened || troubles.power_cuts > cuts) << opened.error().message;
    if (random_.chance(0.7) || (id > first_ && fleet_.at(id).published.empty())) fleet_.publish(id);
    look();
  }

  // What a supervisor, a name server and a client do.
  void tend(std::uint64_t id) {
    const Fleet::Server& each = fleet_.at(id);
    if (!each.is_up() || !each.platform().has_power() || each.node().status().failure) return start(id);
    if (random_.chance(0.3)) fleet_.publish(id);
    if (random_.chance(0.05)) heal();
    if (!random_.chance(0.2) || !each.is_ready_voter()) return;
    const auto write = std::pair(NodeInternals::founding_of(each.node()), ++last_key_);
    fleet_.begin_write(id, write.second, [this, write](const Result<void>& done) {
      if (done) written_.push_back(write);
    });
  }

  void disturb(std::uint64_t id) {
    Fleet::Server& each = fleet_.at(id);
    const std::string_view fault = random_.pick(
        std::array{"volume", "volume", "volume", "kill", "power", "power later", "name", "link", "grow", "remove"});
    fleet_.note(fmt::format("fault {} of {}", fault, id));
    if (fault == "power" && each.is_up()) each.platform().cut_power();
    if (fault == "kill" || fault == "power") fleet_.kill(id);
    if (fault == "power later") each.computer.media.crash_at(1 + random_.below(30));
    if (fault == "name" && id <= first_) fleet_.set_address(id, "");
    if (fault == "link") {
      cuts_.emplace_back(each.computer.host, fleet_.at(any()).computer.host);
      fleet_.fabric().cut(cuts_.back().first, cuts_.back().second);
    }
    if (fault == "grow" && fleet_.size() < first_ + 2) {
      const bool has_longer_list = random_.chance(0.5);
      start(fleet_.add(has_longer_list ? fleet_.size() + 1 : first_).options.id);
    }
    if (fault == "remove" && fleet_.size() > first_ && each.is_ready_voter()) {
      (void)fleet_.remove(fleet_.size(), id);
      look();
    }
    if (fault == "volume") lose_volume(id);
  }

  void leave_one_late_survivor(std::uint64_t survivor) {
    fleet_.note(fmt::format("only {} keeps its volume", survivor));
    fleet_.kill(survivor);
    if (survivor <= first_ && random_.chance(0.5)) fleet_.set_address(survivor, "");
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      if (id == survivor) continue;
      lose_volume(id);
      start(id);
      fleet_.publish(id);
    }
    fleet_.run_for(12s);
    look();
  }

  void lose_volume(std::uint64_t id) {
    fleet_.lose_volume(id);
    holds_.erase(id);
    lost_.insert(id);
    has_lost_majority_ = has_lost_majority_ || 2 * lost_.size() >= first_;
  }

  void heal() {
    for (const auto& [from, to] : std::exchange(cuts_, {}))
      fleet_.fabric().heal(from, to);
  }

  // A cluster has its number before it acknowledges a write, so no two volumes may ever have different ones.
  void look() {
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      const Fleet::Server& each = fleet_.at(id);
      if (!each.is_up()) continue;
      if (lost_.contains(id) && (each.stage() == StartStage::founder || each.is_ready_voter())) lost_.erase(id);
      if (each.stage() != StartStage::member) holds_.erase(id);  // it has set its data aside
      const std::uint64_t founding = NodeInternals::founding_of(each.node());
      if (founding == 0) continue;
      if (std::exchange(holds_[id], founding) != founding) {
        for (const auto& [other, held] : holds_)
          EXPECT_EQ(held, founding) << id << " is in a second cluster, while " << other << " has data";
      }
      const HardState state = each.node().raft().hard_state();
      if (state.vote == nobody) continue;
      EXPECT_EQ(votes_.try_emplace({founding, id, state.term}, state.vote).first->second, state.vote);
    }
  }

  bool may_be_stuck() {
    if (!has_lost_majority_) return false;
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
      if (fleet_.at(id).is_up() && fleet_.at(id).stage() == StartStage::member) return true;
    }
    return false;
  }

  void settle() {
    fleet_.note("no more faults");
    heal();
    for (std::uint64_t id = 1; id <= fleet_.size(); ++id)
      fleet_.at(id).computer.media.crash_at(0);
    for (int second = 1; second < (may_be_stuck() ? 15 : 240) && (second < 3 || !fleet_.is_whole()); ++second) {
      for (std::uint64_t id = 1; id <= fleet_.size(); ++id) {
        const Fleet::Server& each = fleet_.at(id);
        const bool may_be_removed = id > first_ && each.is_up() && !each.is_ready_voter();
        may_be_removed&& second % 20 == 0 ? start(id) : tend(id);
        fleet_.publish(id);
      }
      fleet_.run_for(1s);
      look();
    }
    if (!fleet_.is_whole()) {
      EXPECT_TRUE(may_be_stuck()) << "the cluster does not heal";
      return;
    }
    const auto written = written_;
    fleet_.run_for(2s);
    for (const auto& [founding, key] : written) {
      for (const auto& [id, held] : holds_)
        EXPECT_TRUE(held == founding || (founding == 0 && !has_lost_majority_) ? fleet_.has(id, key)
                                                                               : has_lost_majority_)
            << id << " lacks the write " << key << " of cluster " << founding;
    }
  }

  sim::Random random_;
  const std::uint64_t first_ = random_.pick(std::array<std::uint64_t, 7>{1, 2, 3, 3, 3, 3, 5});
  std::map<std::uint64_t, std::uint64_t> holds_;  // the number of the cluster whose data a server's volume has
  std::set<std::uint64_t> lost_;                  // servers that have not got their vote back
  bool has_lost_majority_ = false;
  std::vector<std::pair<std::string, std::string>> cuts_;
  std::map<std::tuple<std::uint64_t, std::uint64_t, Term>, NodeId> votes_;
  std::uint64_t last_key_ = 0;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> written_;  // the cluster's number, and the key
  Fleet fleet_;
};

void run_random_starts(ServerKind kind, std::uint64_t usual) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_START_SEEDS", seed_count(usual));
       ++seed) {
    RandomStarts starts(kind, seed);
    starts.run();
    ASSERT_FALSE(testing::Test::HasFailure()) << "seed " << seed << "\n" << starts.log();
  }
}

TEST(UnchangingOptions, NeverGiveTwoClustersOfReplicas) { run_random_starts(ServerKind::replica, 40); }
TEST(UnchangingOptions, NeverGiveTwoClustersOfHosts) { run_random_starts(ServerKind::host, 6); }

}  // namespace
}  // namespace keel::test
