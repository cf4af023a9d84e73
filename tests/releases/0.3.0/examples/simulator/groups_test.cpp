// Hosts with many groups in the simulator: a split divides the stock while a host is down, and none of it is lost.
#include <iostream>
#include <string>

#include "keel/port/simple_machine.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/sim/group_world.hpp"

using namespace keel;

namespace {

// A command is the number of items that arrive. A child gets half of them.
class Stock final : public SimpleMachine, public Splittable {
 public:
  Reply execute(const Command& command) override {
    items_ += std::stoi(std::string(command.text()));
    return "ok";
  }
  Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& /*child*/) override {
    const int half = items_ / 2;
    items_ -= half;
    return make_snapshot_source([state = std::to_string(half)]() mutable { return std::exchange(state, {}); });
  }
  [[nodiscard]] std::optional<std::string> save() const override { return std::to_string(items_); }
  bool load(std::string_view state) override {
    items_ = std::stoi(std::string(state));
    return true;
  }
  [[nodiscard]] int items() const { return items_; }

 private:
  int items_ = 0;
};

std::unique_ptr<StateMachine> make_stock(const GroupInfo& /*group*/) { return std::make_unique<Stock>(); }

// `value` throws if a call has failed.
int items_after_split(std::uint64_t seed) {
  sim::GroupWorld world({.hosts = 5, .groups = 50, .loops = 2, .seed = seed, .make_machine = make_stock});
  (void)world.group(7).submit("11").value();
  const std::uint64_t leader = world.group(7).leader();
  world.crash(leader);  // loses what was not synced
  world.group(7).split({.child = 51}).value();
  world.restart(leader).value();
  world.run_for(std::chrono::seconds(5));
  const auto items = [&](std::uint64_t id) {
    return world.group(id).on(leader).read<Stock>(std::mem_fn(&Stock::items)).value();
  };
  return items(7) + items(51);
}

}  // namespace

int main() {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    if (const int items = items_after_split(seed); items != 11) {
      std::cerr << "seed " << seed << ": " << items << " items instead of 11\n";
      return 1;
    }
  }
  std::cout << "5 runs kept all items\n";
}
