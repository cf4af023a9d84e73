// Random runs with imperfect programs. No write may be lost, and the cluster must serve again by itself.
//
// KEEL_ROLLOUT_SEEDS sets the number of seeds, and KEEL_SEED_BASE the first. A run of one seed prints its log.
#include <algorithm>
#include <cstdint>
#include <exception>
#include <iostream>
#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "order_cluster.hpp"
#include "seeds.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;

OrderClusterShape draw_shape(sim::Random& random) {
  OrderClusterShape shape{.size = random.chance(0.2) ? 5u : 3u, .is_in_sqlite = random.chance(0.15)};
  shape.has_machine_thread = !shape.is_in_sqlite && random.chance(0.2);
  shape.has_varying_replies = random.chance(0.3);
  shape.program = {.has_digest = random.chance(0.5), .replies_with_count = random.chance(0.5)};
  shape.gap = random.chance(0.3) ? 2s : (random.chance(0.3) ? 40ms : 200ms);
  if (random.chance(0.3)) shape.snapshot_log_bytes = 4u << 10;
  return shape;
}

class RolloutRun {
 public:
  RolloutRun(std::uint64_t seed, bool records_results) : random_(seed), shape_(draw_shape(random_)) {
    shape_.program.records_results = records_results;
    cluster_ = std::make_unique<OrderCluster>(shape_, seed);
  }

  void with_one_release() {
    cluster_->await_ready(cluster_->ids());
    for (int step = 0; step < 5; ++step) {
      pass_time();
      if (random_.chance(0.15)) cluster_->damage(any_node());
      random_.chance(0.15) ? roll_out(Release::first) : strike();
    }
    cluster_->finish();
  }

  void with_releases() {
    cluster_->await_ready(cluster_->ids());
    for (int step = 0; step < 2; ++step) {
      const Release before = release_;
      const auto next = static_cast<Release>(random_.between(0, release_names.size() - 1));
      pass_time();
      if (random_.chance(0.5)) {
        try_canaries(next);
      } else {
        roll_out(next);
        if (next >= Release::typo || random_.chance(0.3)) roll_out(before);
      }
    }
    cluster_->finish();
  }

  [[nodiscard]] const OrderCluster& cluster() const { return *cluster_; }

 private:
  std::uint64_t any_node() { return random_.between(1, shape_.size); }
  void pass_time() { cluster_->run_for(random_.between(Duration(), Duration(random_.chance(0.5) ? 50ms : 2s))); }
  std::vector<std::uint64_t> shuffled_nodes() {
    std::vector<std::uint64_t> ids = cluster_->ids();
    for (std::size_t left = ids.size(); left > 1; --left)
      std::swap(ids[left - 1], ids[random_.between(0, left - 1)]);
    return ids;
  }
  void restart(std::uint64_t id, Release release) {
    random_.chance(0.5) ? cluster_->close({id}) : cluster_->kill(id, random_.chance(0.5));
    pass_time();
    cluster_->install(id, release);
    cluster_->start(id);
  }

  // A minority runs the release through any faults, and no caller may notice.
  void try_canaries(Release release) {
    std::vector<std::uint64_t> canaries = shuffled_nodes();
    canaries.resize(shape_.size / 2);
    for (const std::uint64_t id : canaries) {
      restart(id, release);
      cluster_->await_ready(cluster_->ids());
    }
    for (int count = 0; count < 3; ++count) {
      pass_time();
      strike();
    }
    for (const std::uint64_t id : canaries) {
      cluster_->await_ready(cluster_->ids());
      restart(id, release_);
    }
    cluster_->await_ready(cluster_->ids());
  }

  // Like Kubernetes, this waits only until each node is ready.
  void roll_out(Release release) {
    cluster_->await_ready(cluster_->ids());
    std::uint64_t updated = 0;
    for (const std::uint64_t id : shuffled_nodes()) {
      if (++updated > shape_.size / 2) cluster_->allow_replies_of({release_, release});
      restart(id, release);
      cluster_->await_ready({id});
      if (random_.chance(0.5)) pass_time();
      if (!random_.chance(0.2)) continue;
      strike();
      cluster_->await_ready(cluster_->ids());
    }
    cluster_->run_for(2s);  // for the calls that have begun before
    cluster_->allow_replies_of({release_ = release});
  }

  // Afterwards all nodes run, but may not be ready yet.
  void strike() {
    const std::uint64_t id = any_node();
    switch (random_.between(0, 7)) {
      case 0: cluster_->node(id).transfer_leadership(random_.chance(0.5) ? NodeId(any_node()) : nobody, {}); break;
      case 1: cluster_->node(id).take_snapshot({}); break;
      case 2: cluster_->node(id).verify(5s, {}); break;
      case 3:
        cluster_->set_isolated(id, true);
        cluster_->run_for(random_.between(Duration(), Duration(4s)));
        cluster_->set_isolated(id, false);
        break;
      case 4:
        cluster_->kill(id, random_.chance(0.5));
        pass_time();
        cluster_->start(id);
        break;
      case 5:
        cluster_->close(cluster_->ids());
        start_all();
        break;
      default:
        for (const std::uint64_t each : cluster_->ids())
          cluster_->kill(each, true);
        start_all();
    }
  }
  void start_all() {
    for (const std::uint64_t id : shuffled_nodes()) {
      cluster_->start(id);
      pass_time();
    }
  }

  sim::Random random_;
  OrderClusterShape shape_;
  std::unique_ptr<OrderCluster> cluster_;
  Release release_ = Release::first;  // of the majority
};

class Rollouts : public testing::Test {
 protected:
  // Returns the broken rule, or nothing.
  std::string outcome(RolloutRun& run, void (RolloutRun::*steps)()) {
    std::string broken;
    try {
      (run.*steps)();
    } catch (const std::exception& error) {
      broken = error.what();
    }
    if (count_ == 1) std::cout << run.cluster().log() << '\n';
    ++runs_;
    acknowledged_ += run.cluster().acknowledged();
    return broken;
  }
  [[nodiscard]] auto seeds() const { return std::views::iota(first_, first_ + count_); }
  void TearDown() override { EXPECT_GT(acknowledged_, runs_); }

 private:
  std::uint64_t first_ = number_in_environment("KEEL_SEED_BASE", 1);
  std::uint64_t count_ = number_in_environment("KEEL_ROLLOUT_SEEDS", seed_count(60));
  std::size_t runs_ = 0;
  std::size_t acknowledged_ = 0;
};

TEST_F(Rollouts, WithinOneReleaseTheCheckDoesNoHarm) {
  for (const std::uint64_t seed : seeds()) {
    for (const bool records_results : {false, true}) {
      RolloutRun run(seed, records_results);
      EXPECT_EQ(outcome(run, &RolloutRun::with_one_release), "") << "seed " << seed << ", " << records_results;
      EXPECT_EQ(run.cluster().reloads(), 0) << "seed " << seed << ", " << records_results;
      EXPECT_FALSE(run.cluster().log().contains("from its own replay")) << "seed " << seed << " forces an era";
    }
  }
}

TEST_F(Rollouts, CanariesRolloutsAndRollbacksKeepThePast) {
  for (const std::uint64_t seed : seeds()) {
    RolloutRun run(seed, true);
    EXPECT_EQ(outcome(run, &RolloutRun::with_releases), "") << "seed " << seed;
  }
}

// In this run, one record of results has a reply that merely varies, and then a command that only the canary accepts. A
// comparison between the two finds equal states.
TEST_F(Rollouts, EqualStatesExcuseOnlyTheResultsBeforeThem) {
  RolloutRun run(82328077625225, true);
  EXPECT_EQ(outcome(run, &RolloutRun::with_releases), "");
}

}  // namespace
}  // namespace keel::test
