// The counter of examples/hello in C++17. Type a number to add it, or "sum" to read.
#include <iostream>
#include <keel/keel17.hpp>
#include <sstream>

int main(int argc, char** argv) {
  if (argc != 3) return std::cerr << "usage: counter ID DIRECTORY\n", 2;
  std::uint64_t sum = 0;
  keel17::Machine counter;
  counter.execute = [&](const keel17::Command& command) {
    return std::to_string(sum += std::strtoull(std::string(command.text()).c_str(), nullptr, 10));
  };
  counter.save = [&] { return std::to_string(sum); };
  counter.load = [&](std::string_view state) { return bool(std::istringstream(std::string(state)) >> sum); };

  keel17::ReplicaOptions options;
  options.cluster = "counter";
  options.id = std::strtoull(argv[1], nullptr, 10);
  options.members = {{1, "127.0.0.1:7101"}, {2, "127.0.0.1:7102"}, {3, "127.0.0.1:7103"}};
  options.directory = argv[2];
  auto replica = keel17::Replica::open(options, counter);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;
  for (std::string word; std::cin >> word;) {
    const auto answer = word == "sum" ? replica->read([&] { return std::to_string(sum); }) : replica->submit(word);
    std::cout << (answer ? answer->reply : answer.error().message) << std::endl;
  }
}
