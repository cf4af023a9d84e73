// Sends each line of its input to the lock service, and prints the reply.
#include <iostream>
#include <keel/client.hpp>

int main(int argc, char** argv) {
  if (argc < 3) return std::cerr << "usage: lock_client CLUSTER HOST...\n", 2;
  keel::ClientOptions options{.cluster = argv[1], .token_file = "secret", .exactly_once = true};
  for (int i = 2; i < argc; ++i)
    options.servers.push_back(std::string(argv[i]) + ":7302");
  auto client = keel::Client::open(options);
  if (!client) return std::cerr << client.error().message << "\n", 1;

  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with("show ")) {
      const auto answer = client->read(line.substr(5)).get();
      std::cout << (answer ? *answer : "error: " + answer.error().message) << std::endl;
    } else {
      const auto applied = client->submit(line).get();
      std::cout << (applied ? applied->reply : "error: " + applied.error().message) << std::endl;
    }
  }
}
