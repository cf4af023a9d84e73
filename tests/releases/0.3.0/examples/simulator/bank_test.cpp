// Random runs find the bug in bank.hpp: clusters that lose power, generated from seeds. A run fails when two nodes
// reply differently to a command, when the replicas differ at the end, or when check_total() finds something. The
// failing seed is shrunk to the few faults that matter.
#include "bank.hpp"

#include <iostream>

#include "keel/sim/shrink.hpp"

using namespace keel;

namespace {

// The bank's own rule: on every node the balances add up to what the commands have paid in and out.
std::string check_total(sim::World& world) {
  long long expected = 0;
  for (const sim::AppliedCommand& applied : world.checks().applied_commands())
    expected += Bank::amount_of(applied.command);
  for (const NodeId id : world.running()) {
    const long long total = dynamic_cast<const Bank&>(world.machine(id)).total();
    if (total == expected) continue;
    return "node " + std::to_string(id.value()) + " has balances of " + std::to_string(total) +
           " in total, but its commands add up to " + std::to_string(expected);
  }
  return "";
}

sim::RunOptions bank(bool fixed) {
  // One database per node, which survives the node's restarts but not the end of the run.
  const auto databases = std::make_shared<std::map<NodeId, std::shared_ptr<Database>>>();
  sim::RunOptions options;
  options.tail = 10;
  options.setup = [databases] { databases->clear(); };
  options.machine = [databases, fixed](NodeId node) {
    std::shared_ptr<Database>& database = (*databases)[node];
    if (database == nullptr) database = std::make_shared<Database>();
    return std::make_unique<Bank>(database, fixed);
  };
  options.command = [](sim::Random& random) {
    constexpr const char* names[] = {"alice", "bob", "carol"};
    std::string command = random.pick(names);  // one draw per statement: compilers evaluate operands in any order
    command += random.chance(0.5) ? "+" : "-";
    return command + std::to_string(random.between(1, 100));
  };
  options.check = check_total;
  return options;
}

int fail(const std::string& why) {
  std::cerr << why << "\n";
  return 1;
}

}  // namespace

int main() {
  constexpr std::uint64_t last = 8;
  const sim::Profile& profile = *sim::find_profile("crash");
  const sim::RunOptions broken = bank(false);
  std::uint64_t seed = 1;
  sim::RunReport found = sim::run_seed(seed, profile, broken);
  while (!found.failed && seed < last)
    found = sim::run_seed(++seed, profile, broken);
  if (!found.failed) return fail("no seed has found the bug");
  if (sim::run_seed(seed, profile, broken).digest != found.digest) return fail("the seed does not repeat the run");

  const auto shrunk = sim::shrink(sim::draw_schedule(seed, profile),
                                  {.run = broken, .max_runs = 300, .max_time = std::chrono::seconds(20)});
  if (!shrunk) return fail(shrunk.error().message);
  std::cout << "seed " << seed << " fails, also with only " << shrunk->schedule.operations.size() << " operations and "
            << shrunk->schedule.faults.size() << " faults:\n";
  for (const sim::PlannedFault& fault : shrunk->schedule.faults)
    std::cout << "  " << sim::describe(fault) << "\n";
  std::cout << shrunk->failure.text << "\n";

  const sim::RunOptions fixed = bank(true);
  for (std::uint64_t again = 1; again <= last; ++again) {
    if (const sim::RunReport report = sim::run_seed(again, profile, fixed); report.failed) {
      return fail("the fixed bank fails with seed " + std::to_string(again) + ": " + report.text);
    }
  }
  std::cout << "the fixed bank passes " << last << " seeds\n";
}
