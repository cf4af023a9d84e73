#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hosts/multi_host.hpp"
#include "keel/replica/backup.hpp"
#include "sim/groups/sim_ranges.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// Another thread of a simulated process. Its tasks run in order, but a little late, and now and then much later than
// the host's.
class LaggingLoop final : public Executor {
 public:
  explicit LaggingLoop(Computer& computer)
      : inner_(computer.environment.timeline, computer.clock, ++computer.environment.last_owner),
        random_(computer.random.next()) {}
  ~LaggingLoop() override { drop(); }
  LaggingLoop(const LaggingLoop&) = delete;
  LaggingLoop& operator=(const LaggingLoop&) = delete;

  void post(Task task) override {
    tasks_.push_back(std::move(task));
    if (std::exchange(is_due_, true)) return;
    const Duration most = std::chrono::microseconds(random_.chance(0.01) ? 500 : 20);
    inner_.at(now() + random_.between(Duration(), most), [this] { run_round(); });
  }
  TimerId at(Instant when, Task task) override { return inner_.at(when, std::move(task)); }
  void cancel(TimerId timer) override { inner_.cancel(timer); }
  [[nodiscard]] Instant now() const override { return inner_.now(); }
  [[nodiscard]] WallTime wall_now() const override { return inner_.wall_now(); }

  SimExecutor& timers() { return inner_; }
  void run_round() {
    is_due_ = false;
    for (Task& task : std::exchange(tasks_, {}))
      std::exchange(task, nullptr)();
  }
  void drop() {
    while (!tasks_.empty())
      (void)std::exchange(tasks_, {});
    inner_.drop();
  }

 private:
  SimExecutor inner_;
  Random random_;
  std::deque<Task> tasks_;
  bool is_due_ = false;
};

// Whole hosts with their groups, on simulated computers. Ids begin at 1.
class HostFarm : public SimCluster {
 public:
  struct Process {
    Process(Computer& computer, const HostOptions& options);
    ~Process();
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;

    std::vector<Executor*> make_loops(Computer& computer, std::size_t threads);
    void on_each_thread(void (SimExecutor::*call)());

    SimPlatform platform;
    std::deque<LaggingLoop> loops;
    multi::MultiHost host;
  };
  struct Server {
    Computer computer;
    SimRanges ranges;  // replaces RangeOptions::database
    HostOptions options = {};
    std::unique_ptr<Process> process = {};
    bool ranges_take_space = false;  // on the computer's disk
  };
  using Tune = std::function<void(HostOptions&)>;

  // `tune` completes the options of each new server.
  HostFarm(std::uint64_t seed, Tune tune, net::MemoryFabric::Options network = {})
      : SimCluster(network), seed_(seed), tune_(std::move(tune)) {}
  ~HostFarm() { kill_all(); }
  HostFarm(const HostFarm&) = delete;
  HostFarm& operator=(const HostFarm&) = delete;

  [[nodiscard]] static std::string address_of(std::uint64_t id);
  [[nodiscard]] SimEnvironment& environment() { return environment_; }

  // For hosts that start from now on: so many busy groups make a loop crowded.
  void set_crowd(std::size_t groups) { crowd_ = groups; }
  // Adds and starts the first servers.
  [[nodiscard]] Result<void> try_found(std::uint64_t size, const Tune& change = {});
  Server& add_server();
  // Kills the host and erases its disk. At its next start, the host joins through the other hosts.
  void lose_disk(std::uint64_t id);
  [[nodiscard]] Result<void> try_start(std::uint64_t id) { return start_process(server(id), crowd_); }
  [[nodiscard]] Result<void> start_process(Server& each, std::size_t crowd);
  void kill(std::uint64_t id) { server(id).process.reset(); }
  void kill_all();
  void cut_power(std::uint64_t id);
  // Cuts or restores the link in one direction only.
  void set_cut(std::uint64_t from, std::uint64_t to, bool is_cut);
  void set_isolated(std::uint64_t id, bool is_cut);

  [[nodiscard]] SimTime now() const { return timeline_.now(); }
  [[nodiscard]] std::uint64_t steps() const { return timeline_.steps(); }
  void later(Duration pause, Task task) { timeline_.post(0, now() + pause, std::move(task)); }
  // Like `run_until`, but checks `ended` only at intervals. Use it for conditions that are slow to check, or that let
  // time pass themselves.
  bool poll_until(const std::function<bool()>& ended, Duration longest = std::chrono::minutes(1));
  template <class T, class Begin>
  Result<T> wait(Begin begin) {
    return await<T>(std::move(begin));
  }

  [[nodiscard]] std::uint64_t size() const { return servers_.size(); }
  Server& server(std::uint64_t id) { return servers_.at(id - 1); }
  bool is_up(std::uint64_t id) { return server(id).process != nullptr; }
  // Whether the host is up and has not stopped by itself.
  bool runs(std::uint64_t id) { return is_up(id) && host(id).is_running(); }
  multi::MultiHost& host(std::uint64_t id) { return server(id).process->host; }
  multi::Management& on(std::uint64_t id) { return host(id).parts().management; }
  GroupList list(std::uint64_t id, const GroupQuery& query = {});
  // Calls a host's admin port. Returns the status and the body of the reply, or why there is none.
  std::string ask(std::uint64_t id, std::string_view target, std::optional<std::string_view> body = {});
  // Compares the replicas of a group.
  void begin_check(std::uint64_t id, std::uint64_t group, Duration timeout, Completion<StateCheck> done);
  // Null if that host is down, or has no replica.
  std::shared_ptr<multi::HostedGroup> replica(std::uint64_t id, std::uint64_t group);
  // The host that leads in the highest term; 0: none.
  std::uint64_t leader_of(std::uint64_t group);
  // The state in a backup with BackupOptions::whole_log. It ends with what the machine has saved.
  Result<std::string> whole_log_of(std::uint64_t id, std::uint64_t group);

 private:
  const std::uint64_t seed_;
  const Tune tune_;
  std::size_t crowd_ = multi::CommitNotices::usual_crowd;
  std::deque<Server> servers_;
};

// The backup of a group on a running host. Its calls let time pass.
class GroupBackup final : public BackupSource {
 public:
  GroupBackup(HostFarm& farm, std::uint64_t id, std::uint64_t group, const BackupOptions& options)
      : farm_(farm), parts_(farm.host(id).parts()), group_(group), options_(options) {}

  Result<BackupInfo> begin() override;
  Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) override;
  // What was read since `begin`.
  [[nodiscard]] const std::string& state() const { return state_; }

 private:
  HostFarm& farm_;
  multi::HostParts& parts_;
  const GroupId group_;
  const BackupOptions options_;
  std::string state_;
};

}  // namespace keel::sim
