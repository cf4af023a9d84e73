// A cluster of one member, which applies one command and ends.
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <keel/replica.hpp>

struct Echo : keel::SimpleMachine {
  std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view) override { return true; }
  std::string execute(const keel::Command& command) override { return std::string(command.text()); }
};

int main() {
  const auto directory = std::filesystem::temp_directory_path() / ("keel-test-" + std::to_string(getpid()));
  keel::Result<keel::Applied> answer = keel::fail(keel::ErrorCode::invalid, "");
  {
    Echo echo;
    auto replica = keel::Replica::open(
        {.cluster = "test", .id = 1, .members = {{1, "127.0.0.1:0"}}, .directory = directory}, echo);
    if (!replica) return std::cerr << replica.error().message << "\n", 1;
    answer = replica->submit("applied").get();
  }
  std::filesystem::remove_all(directory);
  std::cout << (answer ? answer->reply : answer.error().message) << "\n";
  return answer ? 0 : 1;
}
