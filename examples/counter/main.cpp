#include <iostream>
#include <keel/typed.hpp>

struct Add {  // a command
  std::uint64_t amount = 0;
};
struct Counter {  // the state: every replica executes the same commands in the same order
  std::uint64_t sum = 0;
  std::uint64_t execute(const Add& add) { return sum += add.amount; }
};
using CounterApi = keel::TypedApi<keel::CerealCodec, 1, keel::TypedCommand<"add", Add, std::uint64_t>>;

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: counter ID DIRECTORY\n";
    return 2;
  }
  keel::ReplicaOptions options{.cluster = "counter", .id = std::stoull(argv[1]), .directory = argv[2]};
  options.members = {{1, "127.0.0.1:7471"}, {2, "127.0.0.1:7472"}, {3, "127.0.0.1:7473"}};
  keel::TypedMachine<CounterApi, Counter> counter;
  auto replica = keel::Replica::open(options, counter);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  for (Add add; std::cin >> add.amount;) {
    const auto sum = keel::typed(*replica, counter).submit(add).get();
    std::cout << (sum ? std::to_string(*sum) : sum.error().message) << std::endl;
  }
}
