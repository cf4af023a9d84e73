// A state machine with sessions in whole replicas, while an operator grows, replaces, moves and restores them, and makes mistakes.
#include <cstdint>
#include <iostream>
#include <memory>
#include <optional>
#include <string>

#include "keel/port/simple_machine.hpp"
#include "keel/sim/random_run.hpp"

using namespace keel;

namespace {

// Hands out the numbers 1, 2, 3 and so on.
class Tickets final : public SimpleMachine {
 public:
  Reply execute(const Command& /*command*/) override { return std::to_string(++last_); }
  [[nodiscard]] std::optional<std::string> save() const override { return std::to_string(last_); }
  bool load(std::string_view state) override {
    last_ = std::stoull(std::string(state));
    return true;
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return StateDigest{.value = last_}; }
  [[nodiscard]] std::uint64_t last() const { return last_; }

 private:
  std::uint64_t last_ = 0;
};

}  // namespace

int main() {
  sim::RunOptions options;
  options.machine = [](NodeId) { return std::make_unique<Tickets>(); };
  options.sessions = true;
  options.replays = true;
  options.command = [](sim::Random&) { return std::string("next"); };
  options.check_machine = [](StateMachine& machine) {
    return dynamic_cast<Tickets&>(machine).last() > 0 ? "" : "no ticket was handed out";
  };
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const sim::RunReport report = sim::run_seed(seed, "operator", options);
    if (report.failed) {
      std::cerr << "seed " << seed << ": " << report.text << "\n";
      return 1;
    }
    std::cout << "seed " << seed << ": " << report.counters.of("sessions: commands acknowledged")
              << " commands in sessions\n";
  }
}
