// A lock and a counter in a cluster of one member: recipes ADDRESS DIRECTORY
#include <iostream>
#include <keel/recipes.hpp>
#include <keel/replica/lite.hpp>

int main(int argc, char** argv) {
  if (argc != 3) return std::cerr << "usage: recipes ADDRESS DIRECTORY\n", 2;
  keel::RecipeMachine machine;
  auto replica =
      keel::Replica::open({.cluster = "tour", .id = 1, .members = {{1, argv[1]}}, .directory = argv[2]}, machine);
  if (!replica) return std::cerr << replica.error().message << "\n", 1;

  const keel::Recipes recipes(*replica, machine);
  const auto held = recipes.lock("report").acquire().get();
  if (held && *held) std::cout << "writing the report with token " << (*held)->token() << "\n";

  const auto runs = recipes.counter("runs").add(1, {.timeout = std::chrono::minutes(1)}).get();
  if (!runs) return std::cerr << runs.error().message << "\n", 1;
  std::cout << "this is run " << *runs << "\n";
}
