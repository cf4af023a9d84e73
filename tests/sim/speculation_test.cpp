// Commands are executed when they are appended, while leaders change and logs are truncated. At the end every node must have
// the state that the committed commands alone give.
//
// mission: R7
#include <functional>

#include <gtest/gtest.h>

#include "keel/sim/random_run.hpp"
#include "keel/sim/register_machine.hpp"
#include "seeds.hpp"
#include "undoable_registers.hpp"

namespace keel::sim {
namespace {

class Speculating final : public StateMachine, public Digestible {
 public:
  explicit Speculating(std::size_t& undone) : undone_(undone) {}
  ~Speculating() override { undone_ += registers_.undone(); }

  Index applied() override { return early_.applied(); }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    early_.apply(commands, up_to, std::move(done));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return early_.snapshot(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    early_.restore(std::move(source), index, std::move(done));
  }
  [[nodiscard]] bool wants_appended() const override { return early_.wants_appended(); }
  void appended(std::span<Command> commands, IndexRange range) override { early_.appended(commands, range); }
  void truncated(IndexRange range) override { early_.truncated(range); }

  // Of the committed state: each node may be ahead of it by other commands.
  [[nodiscard]] std::uint64_t digest() const override { return std::hash<std::string>()(*early_.save()); }

 private:
  std::size_t& undone_;
  test::UndoableRegisters registers_;
  SpeculativeMachine early_{registers_};
};

std::string grow(Random& random) {
  return std::string(1, static_cast<char>('a' + random.below(4))) + "+=" + std::to_string(random.below(10));
}

// The same commands on a plain machine.
std::string differs_from_plain(World& world) {
  test::UndoableRegisters plain;
  for (const AppliedCommand& applied : world.checks().applied_commands()) {
    (void)plain.execute({applied.index, {}, {}, std::as_bytes(std::span(applied.command)), {}, nullptr});
    plain.confirm();
  }
  const std::uint64_t expected = std::hash<std::string>()(*plain.save());
  for (const NodeId node : world.running()) {
    if (dynamic_cast<const Digestible&>(world.machine(node)).digest() != expected)
      return "node " + std::to_string(node.value()) + " has another state than the committed commands give";
  }
  return {};
}

TEST(Speculation, EndsInTheStateOfAPlainMachine) {
  std::size_t undone = 0;
  const Profile& storm = *find_profile("storm");
  for (std::uint64_t seed = 1; seed <= seed_count(20); ++seed) {
    const RunReport report = run_seed(seed, storm,
                                      {.machine = [&](NodeId) { return std::make_unique<Speculating>(undone); },
                                       .command = grow,
                                       .check = differs_from_plain});
    ASSERT_FALSE(report.failed) << "seed " << seed << "\n" << report.text;
  }
  EXPECT_GT(undone, all_seeds ? 100u : 0u);
}

}  // namespace
}  // namespace keel::sim
