#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/sim/executor.hpp"
#include "keel/sim/random.hpp"
#include "keel/sim/sim_disk.hpp"
#include "runtime/net/memory_network.hpp"
#include "server/group/platform.hpp"

namespace keel::sim {

// Stands for a thread beside a process's event loop: it runs its tasks in order, as tasks of that loop, so it pauses
// and ends with the process. It can be slow, and can hang. The loop's tasks must be dropped before this object is
// destroyed.
class SimThread final : public Executor {
 public:
  // Each task waits up to `latency` before it runs.
  SimThread(Executor& loop, Duration latency, Random random) : loop_(loop), latency_(latency), random_(random) {}

  void post(Task task) override;
  TimerId at(Instant when, Task task) override;
  void cancel(TimerId timer) override { loop_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return loop_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return loop_.wall_now(); }

  // The task that is running takes this much longer, which delays the next ones.
  void spend(Duration time) { busy_until_ = std::max(busy_until_, now()) + time; }
  // While `on`, no task runs.
  void hang(bool on);

 private:
  void schedule();
  void run_first();

  Executor& loop_;
  const Duration latency_;
  Random random_;
  std::deque<Task> tasks_;
  Instant busy_until_;
  bool is_scheduled_ = false;  // a call of `run_first` is pending or running
  bool is_hung_ = false;
};

// The token of all admin and client ports.
inline constexpr std::string_view simulated_token = "token-of-the-simulator";

// What simulated computers share.
struct SimEnvironment {
  Timeline& timeline;
  net::MemoryFabric& fabric;
  RunUntil run;             // lets time pass while a process blocks
  Owner last_owner = 0;     // each platform takes the next owner id for its events on the timeline
  std::uint64_t boots = 0;  // counts the boots of all computers
};

// What a simulated computer keeps when its process ends. It has one data directory, whatever its name.
struct Computer {
  Computer(SimEnvironment& around, std::string address, Random drawn, DiskTiming timing = {});

  SimEnvironment& environment;
  std::string host;  // a numeric IP address
  Random random;
  Clock clock;
  SimMedia media;
  std::uint64_t boot = ++environment.boots;
  std::vector<std::string> tokens{std::string(simulated_token)};  // the contents of every token file
};

// One process on a simulated computer. Its tasks end with it.
class SimPlatform final : public Platform {
 public:
  explicit SimPlatform(Computer& computer);
  ~SimPlatform() override {
    unblock();
    executor_.drop();
  }
  SimPlatform(const SimPlatform&) = delete;
  SimPlatform& operator=(const SimPlatform&) = delete;

  // After `open_directory`, call `cut_power` and `has_power` only while the returned Disk exists.
  void cut_power();
  [[nodiscard]] bool has_power() const { return disk_ == nullptr || disk_->alive(); }
  // The running task takes this long: the clock shows the later time at once, and no other task runs before then.
  void block_for(Duration time);
  // The results of `make_thread`, in their order. Use them only while their owners keep them.
  [[nodiscard]] const std::vector<SimThread*>& threads() const { return threads_; }

  SimExecutor& executor() override { return executor_; }
  net::Network& network() override { return network_; }
  Result<std::unique_ptr<Disk>> open_directory(const std::filesystem::path& directory) override;
  bool has_file(const std::filesystem::path& file) override;
  std::optional<std::string> origin_of(const std::filesystem::path& /*file*/) override {
    return std::to_string(computer_.boot) + "\n";
  }
  bool was_read(const std::filesystem::path& /*file*/) override { return false; }  // a copied disk means a new boot
  Result<WriteCached> open_cached(const std::filesystem::path& file) override;
  void empty_directory(const std::filesystem::path& directory) override;
  Result<std::vector<std::string>> read_tokens(const std::string& /*file*/) override { return computer_.tokens; }
  [[nodiscard]] net::Worker::Kind worker_kind() const override { return net::Worker::Kind::at_once; }
  std::unique_ptr<Executor> make_thread() override {
    auto thread = std::make_unique<SimThread>(executor_, std::chrono::microseconds(500), Random(random_number()));
    threads_.push_back(thread.get());
    return thread;
  }
  std::uint64_t random_number() override { return computer_.random.next(); }
  std::uint64_t resident_memory() override { return 0; }
  std::unique_ptr<Platform> aside() override { return std::make_unique<SimPlatform>(computer_); }
  std::unique_ptr<Platform> borrow() override { return aside(); }
  RunUntil runner() override;

 private:
  void unblock();

  Computer& computer_;
  SimExecutor executor_;
  net::MemoryNetwork network_;
  SimDisk* disk_ = nullptr;
  std::vector<SimThread*> threads_;
  TimerId block_;  // ends the block
  SimTime blocked_until_{};
  std::int64_t rate_before_block_ = 0;
};

// The time and the network of a simulated cluster. A derived class adds the computers and their processes.
class SimCluster {
 public:
  // A process that blocks, and `await`, give up after `longest_block`.
  explicit SimCluster(net::MemoryFabric::Options network = {}, Duration longest_block = std::chrono::minutes(10))
      : fabric_(wires_, network),
        environment_{timeline_, fabric_,
                     [this, longest_block](const std::function<bool()>& ended) { run_until(ended, longest_block); }} {}
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  bool run_until(const std::function<bool()>& ended, Duration longest = std::chrono::minutes(1)) {
    const SimTime end = timeline_.now() + longest;
    timeline_.post(0, end, [] {});
    while (!ended() && timeline_.now() < end && timeline_.step()) {
    }
    return ended();
  }
  void run_for(Duration time) {
    run_until([] { return false; }, time);
  }
  // Gives `begin` a Completion<T>, and lets time pass until that is called.
  template <class T, class Begin>
  Result<T> await(Begin begin) {
    return wait_for<T>(environment_.run, begin);
  }

 protected:
  ~SimCluster() = default;

  Timeline timeline_;
  Clock wires_clock_{timeline_, Instant(), WallTime()};
  SimExecutor wires_{timeline_, wires_clock_, 0};
  net::MemoryFabric fabric_;
  SimEnvironment environment_;
};

}  // namespace keel::sim
