// Random runs of blocking commands on a whole cluster.
#include <map>
#include <optional>
#include <set>

#include "keelkv_servers.hpp"
#include "seeds.hpp"

namespace keelkv {
namespace {

// Workers on all nodes take numbered jobs with short timeouts, while nodes are cut off and killed.
class BlockingRun {
 public:
  explicit BlockingRun(std::uint64_t seed) : cluster_(seed), random_(seed) {}

  void run() {
    for (int step = 0; step < 1000; ++step) {
      steps_since_fault_ = step % 125;
      if (steps_since_fault_ == 0) change_faults();
      for (std::size_t i = 0; i < workers_.size(); ++i)
        work(workers_[i], i % VirtualKeelkv::nodes);
      if (random_.chance(0.3)) push();
      cluster_.run_for(random_.between(1ms, 40ms));
    }
    repair();
    is_ending_ = true;
    cluster_.run_for(15s);
    for (std::size_t i = 0; i < workers_.size(); ++i)
      work(workers_[i], i % VirtualKeelkv::nodes);
    VirtualKeelkv::Client reader = cluster_.connect(0);
    for (std::string job; (job = reader("LPOP q")) != "$-1";)
      ASSERT_TRUE(taken_.insert(std::stoi(job)).second) << job;
    for (auto& [job, client] : pushes_)
      EXPECT_TRUE(!client.take().starts_with(':') || taken_.contains(job)) << "job " << job << " is lost";
    EXPECT_GT(taken_.size(), 100u);
  }

 private:
  struct Worker {
    std::optional<VirtualKeelkv::Client> client;
    bool waits = false;
  };

  void repair() {
    cluster_.heal();
    for (std::size_t node = 0; node < VirtualKeelkv::nodes; ++node) {
      if (!cluster_.runs(node)) cluster_.start(node);
    }
  }
  // A node that dies with a pop in flight loses that element, so it first finishes its pops.
  void change_faults() {
    repair();
    for (std::size_t each = 0; each < VirtualKeelkv::nodes; ++each) {
      cluster_.server(each).settings().command_timeout = command_timeout_;
      cluster_.server(each).settings().outage_errors = random_.chance(0.5);
    }
    const std::size_t node = random_.below(VirtualKeelkv::nodes);
    isolated_ = random_.chance(0.6) ? std::optional(node) : std::nullopt;
    if (isolated_) return cluster_.isolate(node);
    cluster_.run_for(6s);
    cluster_.kill(node);
  }
  void push() {
    const std::size_t node = random_.below(VirtualKeelkv::nodes);
    const int job = static_cast<int>(pushes_.size());
    pushes_.emplace(job, cluster_.connect(node)).first->second.send(fmt::format("RPUSH q {}", job));
  }
  void work(Worker& worker, std::size_t node) {
    if (!worker.client) worker = {cluster_.connect(node)};
    const std::string reply = worker.client->take();
    if (reply.starts_with("*2 q ")) {
      EXPECT_TRUE(taken_.insert(std::stoi(reply.substr(5))).second) << reply << " was handed out twice";
    }
    worker.waits = worker.waits && reply.empty();
    // A reply that is sent before the node learns that the client has left would be lost, as with Redis.
    const bool leaves = node == isolated_ && steps_since_fault_ > 1 && steps_since_fault_ < 100 && random_.chance(0.02);
    if (reply.ends_with(VirtualKeelkv::closed) || leaves) return worker.client.reset();
    if (is_ending_ || std::exchange(worker.waits, true)) return;
    worker.client->send(random_.chance(0.5) ? "BLPOP q 0.1" : "BRPOP other q 1");
  }

  VirtualKeelkv cluster_;
  sim::Random random_;
  const Duration command_timeout_ = random_.chance(0.5) ? 5000ms : 500ms;  // longer or shorter than an election
  std::array<Worker, 9> workers_;
  std::map<int, VirtualKeelkv::Client> pushes_;
  std::set<int> taken_;
  std::optional<std::size_t> isolated_;
  int steps_since_fault_ = 0;
  bool is_ending_ = false;
};

class KeelkvBlockingRuns : public VirtualKeelkvTest {};

TEST_F(KeelkvBlockingRuns, NoJobIsLostOrHandedOutTwice) {
  const std::uint64_t first = number_in_environment("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in_environment("KEEL_KV_SEEDS", seed_count(4)); ++seed) {
    SCOPED_TRACE(seed);
    BlockingRun(seed).run();
  }
}

}  // namespace
}  // namespace keelkv
