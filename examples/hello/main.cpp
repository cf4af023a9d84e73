#include <iostream>
#include <keel/replica/lite.hpp>
#include <sstream>

struct Counter : keel::SimpleMachine {  // gets the same commands in the same order on every replica
  std::string execute(const keel::Command& command) override {
    return std::to_string(sum += std::strtoull(std::string(command.text()).c_str(), nullptr, 10));
  }
  // Snapshots, which let Keel remove the beginning of the log.
  std::optional<std::string> save() const override { return std::to_string(sum); }
  bool load(std::string_view state) override { return bool(std::istringstream(std::string(state)) >> sum); }
  std::uint64_t sum = 0;
};

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: counter ID DIRECTORY\n";
    return 2;
  }
  Counter counter;
  const std::map<std::uint64_t, std::string> all{{1, "127.0.0.1:7101"}, {2, "127.0.0.1:7102"}, {3, "127.0.0.1:7103"}};
  auto replica = keel::Replica::open(
      {.cluster = "counter", .id = std::stoull(argv[1]), .members = all, .directory = argv[2]}, counter);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  for (std::string number; std::cin >> number;) {
    const auto answer = replica->submit(number).get();
    std::cout << (answer ? answer->reply : answer.error().message) << std::endl;
  }
}
