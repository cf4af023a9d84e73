// Timers in random runs: with sessions, snapshots, changes of the members, restores, and state on disk.
#include <cstdlib>
#include <map>

#include <gtest/gtest.h>

#include "alarms.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/sim/random_run.hpp"
#include "keel/sim/register_machine.hpp"
#include "runtime/machine/session_machine.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

// What outlives a node's process.
struct AlarmFile {
  Index applied;
  std::string state;
  std::map<std::string, std::string> values;
};

class StoredAlarms final : public DurableMachine {
 public:
  explicit StoredAlarms(AlarmFile& file) : file_(file) {
    if (file.applied != Index()) model_.load(file.state);
  }

  Index applied() override { return file_.applied; }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    for (Command& command : commands)
      replies.push_back(command.claim() ? model_.execute(command) : Reply());
    store(up_to, finish ? finish(replies) : Values());
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([state = model_.text()]() mutable { return std::exchange(state, {}); });
  }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                    Completion<void> done) override {
    const auto state = std::make_shared<std::string>();
    read_snapshot(
        std::move(source), [state](std::string_view piece) { return *state += piece, Result<void>(); },
        [this, state, index, values = std::move(values), done = std::move(done)](Result<void> read) mutable {
          if (read && !model_.load(*state)) read = fail(ErrorCode::corrupt, "not the model's state");
          if (!read) return done(std::move(read));
          file_.values.clear();
          store(index, values);
          done({});
        });
  }
  [[nodiscard]] bool takes_timer_batches() const override { return true; }
  Result<Values> values() override { return Values(file_.values.begin(), file_.values.end()); }
  [[nodiscard]] const test::AlarmModel& model() const { return model_; }

 private:
  void store(Index index, const Values& values) {
    file_.applied = index;
    file_.state = model_.text();
    for (const auto& [name, value] : values)
      value.empty() ? (void)file_.values.erase(name) : (void)(file_.values[name] = value);
  }

  AlarmFile& file_;
  test::AlarmModel model_;
};

template <class Machine>
struct AlarmParts {
  explicit AlarmParts(auto&... arguments) : alarms(arguments...) {}
  Machine alarms;
  SessionMachine sessions{alarms};
};

template <class Machine>
class AlarmService final : private AlarmParts<Machine>, public ForwardingMachine, public Digestible {
 public:
  explicit AlarmService(auto&... arguments) : AlarmParts<Machine>(arguments...), ForwardingMachine(this->sessions) {}

  [[nodiscard]] const test::AlarmModel& model() const { return this->alarms.model(); }
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  [[nodiscard]] std::uint64_t digest() const override { return std::hash<std::string>()(model().text()); }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return StateDigest{.value = digest()}; }
};

// KEEL_TIMER_SEEDS sets the number of seeds for each profile.
template <class Machine>
void run_alarms(std::string_view profile, RunOptions options) {
  const auto number_in = [](const char* variable, std::uint64_t usual) {
    const char* const text = std::getenv(variable);
    return text == nullptr ? usual : std::stoull(text);
  };
  std::uint64_t fired = 0;
  options.uses_timers = true;
  options.command = [](Random& random) {
    return test::some_alarm([&](std::uint64_t limit) { return random.below(limit); }, 3000);
  };
  options.check_machine = [&](StateMachine& machine) {
    const test::AlarmModel& model = dynamic_cast<AlarmService<Machine>&>(machine).model();
    fired += model.fired();
    return model.wrong();
  };
  const std::uint64_t first = number_in("KEEL_SEED_BASE", 1);
  for (std::uint64_t seed = first; seed < first + number_in("KEEL_TIMER_SEEDS", seed_count(2)); ++seed) {
    Schedule schedule = draw_schedule(seed, *find_profile(profile));
    schedule.sessions = true;
    const RunReport report = run_schedule(schedule, options);
    ASSERT_FALSE(report.failed) << "seed " << seed << "\n" << report.text;
  }
  EXPECT_GT(fired, 0u);
}

class RandomTimers : public testing::TestWithParam<const char*> {};

TEST_P(RandomTimers, FireOnceAndInTime) {
  run_alarms<test::Alarms>(GetParam(),
                           {.machine = [](NodeId) { return std::make_unique<AlarmService<test::Alarms>>(); }});
}

TEST_P(RandomTimers, FireOnceAndInTimeInBatches) {
  struct Batched final : test::Alarms {
    [[nodiscard]] bool takes_timer_batches() const override { return true; }
  };
  run_alarms<Batched>(GetParam(), {.machine = [](NodeId) { return std::make_unique<AlarmService<Batched>>(); }});
}

INSTANTIATE_TEST_SUITE_P(Of, RandomTimers, testing::Values("storm", "clients", "members", "operator"),
                         [](const auto& info) { return std::string(info.param); });

TEST(RandomStoredTimers, FireOnceAndInTime) {
  std::map<NodeId, AlarmFile> files;
  for (const char* profile : {"crash", "network"}) {  // in these, a node keeps its log
    run_alarms<StoredAlarms>(
        profile, {.machine = [&](NodeId id) { return std::make_unique<AlarmService<StoredAlarms>>(files[id]); },
                  .setup = [&] { files.clear(); }});
  }
}

}  // namespace
}  // namespace keel::sim
