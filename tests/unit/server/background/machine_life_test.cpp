// Machines that throw in their own tasks, or hang while they are stopped, with real threads.
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>

#include "keel/host.hpp"
#include "memory_ranges.hpp"
#include "real_replica.hpp"

namespace keel::test {
namespace {

void run_out_of_luck() { throw std::runtime_error("bad luck"); }

// Ends each batch in a task, and never answers the read of a snapshot.
struct TaskMachine final : StateMachine {
  // The trial snapshot of a start would set the watch.
  [[nodiscard]] MachineTraits machine_traits() override { return {.parts = {.has_snapshots = true}}; }
  Index applied() override { return {}; }
  void use_node_executor(Executor* given) override {
    executor = given;
    watch.reset();
  }
  void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
    if (commands[0].text() == "task throws") executor->post(run_out_of_luck);
    executor->post([this, size = commands.size(), done = std::move(done)]() mutable { ++stored, done(Replies(size)); });
    if (commands[0].text() == "apply throws") run_out_of_luck();
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    struct Silent final : SnapshotSource {
      void read(std::size_t, Completion<std::vector<std::byte>>) override {}
    };
    watch = executor->watch(readable);
    watch->when_readable(run_out_of_luck);
    return std::make_unique<Silent>();
  }
  ~TaskMachine() override { ::close(readable); }

  Executor* executor = nullptr;
  const int readable = ::eventfd(1, EFD_CLOEXEC);
  std::unique_ptr<DescriptorWatch> watch;
  int stored = 0;
};

using GuardedTasks = RealReplica;

TEST_F(GuardedTasks, NoneStoresABatchAfterAnException) {
  options_.exactly_once = false;
  for (const bool has_thread : {false, true}) {
    for (const char* command : {"task throws", "apply throws"}) {
      options_.directory += "+";
      options_.start = Start::new_cluster;
      TaskMachine tasks;
      ThreadedMachine threaded(tasks);
      Replica replica = open(has_thread ? static_cast<StateMachine&>(threaded) : tasks);
      ASSERT_FALSE(replica.submit(command, patient).get());
      EXPECT_THAT(replica.status().get()->failure.value().message, testing::HasSubstr("bad luck"));
      replica.close();
      EXPECT_EQ(tasks.stored, 0);
    }
  }
}

TEST_F(GuardedTasks, AWatchThatThrowsEndsTheBackupThatWaitsForIt) {
  options_.exactly_once = false;
  TaskMachine tasks;
  Replica replica = open(tasks);
  ASSERT_TRUE(replica.submit("a", patient).get());
  EXPECT_THAT(replica.backup(folder_.path() / "backup").get().error().message, testing::HasSubstr("bad luck"));
}

using GroupMachines = RealReplica;

TEST_F(GroupMachines, WithThreadsAreDestroyedOnTheirGroupsThreadByDefault) {
  struct Parts {
    Scroll scroll;
    ThreadedMachine threaded{scroll};
  };
  struct Wrapper final : Parts, ForwardingMachine {
    explicit Wrapper(int& count) : ForwardingMachine(threaded), destroyed(count) {}
    ~Wrapper() override { destroyed += made_on == std::this_thread::get_id() ? 1 : 0; }
    const std::thread::id made_on = std::this_thread::get_id();
    int& destroyed;
  };
  int destroyed = 0;
  HostOptions options{.cluster = "shop", .id = 1, .hosts = options_.members, .directory = options_.directory};
  options.log_levels = LogLevel::off;
  options.segment_bytes = 1u << 20;
  options.make_machine = [&](const GroupInfo&) { return std::make_unique<Wrapper>(destroyed); };
  Host host = Host::open(options).value();
  for (const std::uint64_t id : {1, 2}) {
    host.create_group({.id = id, .voters = {1}}, patient).get().value();
    host.group(id)->submit("a", patient).get().value();
  }
  host.remove_group(1, patient).get().value();
  host.close();
  EXPECT_EQ(destroyed, 2);
}

// Group 1 hangs in the call that the parameter names.
class HungGroup : public RealReplica, public testing::WithParamInterface<std::tuple<std::string, std::size_t>> {
 protected:
  // A machine may outlive its host, and the test.
  struct Trap {
    void pass(const std::string& call) {
      if (call == place && is_set) begun.raise(), released.wait();
    }
    std::string place;
    std::atomic<bool> is_set = false;
    Signal begun;
    Signal released;
    Signal host_is_gone;
  };
  struct Parts {
    Scroll scroll;
    ThreadedMachine threaded{scroll};
  };
  struct Wrapper final : Parts, ForwardingMachine {
    Wrapper() : ForwardingMachine(threaded) {}
    ~Wrapper() override { scroll.on_call("destructor"); }
  };

  void open_host() {
    host_.reset();
    HostOptions options{.cluster = "shop", .id = 1, .hosts = options_.members, .directory = options_.directory};
    options.start = std::exchange(options_.start, Start::join_or_found);
    options.election_timeout = options_.election_timeout;
    options.heartbeat_interval = options_.heartbeat_interval;
    options.log_levels = LogLevel::off;
    options.segment_bytes = 1u << 20;
    options.threads = std::get<1>(GetParam());
    options.max_machine_stall = trap_->is_set ? max_stall_ : Duration();
    options.max_machine_hang = 500ms;
    std::shared_ptr<void> life;
    if (trap_->is_set) life = {nullptr, [trap = trap_](void*) { trap->host_is_gone.raise(); }};
    options.make_machine = [trap = trap_, life](const GroupInfo& info) {
      auto machine = std::make_unique<Wrapper>();
      if (info.id == 1) machine->scroll.on_call = std::bind_front(&Trap::pass, trap);
      return machine;
    };
    options.ranges.emplace().database = database_;
    options.ranges->overlapping_calls = true;
    options.ranges->execute = [trap = trap_](auto&, const Command& command) {
      if (command.text() == "command") trap->pass("range");
      return Reply(command.text());
    };
    host_.emplace(Host::open(options).value());
  }
  void hang() {
    const std::string& place = trap_->place = std::get<0>(GetParam());
    open_host();
    NewGroup first{.id = 1, .voters = {1}};
    if (place == "range") first.range = KeyRange{"", "m"};
    host_->create_group(first, patient).get().value();
    host_->create_group({.id = 2, .voters = {1}}, patient).get().value();
    if (place == "load") host_->group(1)->backup(folder_.path() / "first", {.timeout = 1min}).get().value();
    host_.reset();
    trap_->is_set = true;
    open_host();
    const Group group = host_->group(1).value();
    auto applied = group.submit("command", patient);
    if (place == "save" || place == "destructor") applied.wait();
    if (place == "save") (void)group.backup(folder_.path() / "second", {.timeout = 1min});
    if (place == "query")
      (void)group.read<Wrapper>([](const Wrapper& own) { return own.scroll.on_call("query"), own.scroll.text; },
                                {.timeout = 1min});
    if (place != "destructor") trap_->begun.wait();
  }

  const std::shared_ptr<Trap> trap_ = std::make_shared<Trap>();
  const OpenRangeDatabase database_ = MemoryRanges::opener();
  Duration max_stall_{};
  std::optional<Host> host_;
};
INSTANTIATE_TEST_SUITE_P(Places, HungGroup,
                         testing::Combine(testing::Values("command", "save", "load", "query", "destructor", "range"),
                                          testing::Values(std::size_t{1}, std::size_t{2})));

TEST_P(HungGroup, IsRemovedWhileTheOthersServe) {
  hang();
  auto waiting = host_->group(1)->read<StateMachine>([](const StateMachine&) { return 1; },
                                                     {.level = ReadLevel::local, .timeout = 1h});
  EXPECT_TRUE(host_->remove_group(1, patient).get());
  trap_->begun.wait();
  if (trap_->place != "range") waiting.wait();
  EXPECT_TRUE(host_->group(2)->submit("a", patient).get());
  trap_->released.raise();
  host_.reset();
  EXPECT_TRUE(trap_->host_is_gone.is_raised());
}

TEST_P(HungGroup, HoldsUpNoRange) {
  max_stall_ = 200ms;
  hang();
  host_->create_group({.id = 3, .voters = {1}, .range = KeyRange{"m"}}, patient).get().value();
  const auto end = std::chrono::steady_clock::now() + patient.timeout;
  bool is_served = false;
  while (!is_served && std::chrono::steady_clock::now() < end)
    is_served = host_->group(3)->submit("a", patient).get().has_value();
  EXPECT_TRUE(is_served);
  trap_->released.raise();
}

TEST_P(HungGroup, LetsItsHostCloseOnceItCountsAsHung) {
  if (std::get<0>(GetParam()) == "destructor") GTEST_SKIP() << "it hangs only after the host has begun to close";
  max_stall_ = 100ms;
  hang();
  while (!host_->group(1)->status().get()->not_ready.value_or(Error()).message.contains("max_machine_stall"))
    std::this_thread::yield();
  host_.reset();
  trap_->released.raise();
  trap_->host_is_gone.wait();
}

TEST_P(HungGroup, ThatWasRemovedLetsItsHostCloseAndMayReturnLater) {
  max_stall_ = 200ms;
  hang();
  ASSERT_TRUE(host_->remove_group(1, patient).get());
  while (host_->group(1))
    ASSERT_TRUE(host_->group(2)->submit("a", patient).get());
  host_.reset();
  EXPECT_FALSE(trap_->host_is_gone.is_raised());
  trap_->released.raise();
  trap_->host_is_gone.wait();
}

}  // namespace
}  // namespace keel::test
