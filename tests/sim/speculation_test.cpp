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

struct EarlyRegisters {
  test::UndoableRegisters registers;
  SpeculativeMachine early{registers};
};

class Speculating final : private EarlyRegisters, public ForwardingMachine, public Digestible {
 public:
  explicit Speculating(std::size_t& undone) : ForwardingMachine(early), undone_(undone) {}
  ~Speculating() override { undone_ += registers.undone(); }

  // Of the committed state: each node may be ahead of it by other commands.
  [[nodiscard]] std::uint64_t digest() const override { return std::hash<std::string>()(*early.save()); }

 private:
  std::size_t& undone_;
};

std::string grow(Random& random) {
  const std::string digit = std::to_string(random.below(10));
  return std::string(1, static_cast<char>('a' + random.below(4))) + "+=" + digit;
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
