// Uses the servers: "cup 3" adds three cups, "cup" asks for their number.
#include <iostream>
#include <keel/client.hpp>

int main() {
  auto client =
      keel::Client::open({.servers = {"127.0.0.1:7211", "127.0.0.1:7212", "127.0.0.1:7213"}, .cluster = "shop"});
  if (!client) {
    std::cerr << client.error().message << "\n";
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    if (line.find(' ') == std::string::npos) {
      const auto number = client->read(line).get();
      std::cout << (number ? *number : number.error().message) << std::endl;
    } else {
      const auto added = client->submit(line, {.timeout = std::chrono::minutes(1)}).get();
      std::cout << (added ? added->reply : added.error().message) << std::endl;
    }
  }
}
