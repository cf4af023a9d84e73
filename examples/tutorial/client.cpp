// Sends each line of its input to the lock service, and prints the reply.
#include <iostream>
#include <keel/client.hpp>
#include <sstream>

#include "api.hpp"

int main(int argc, char** argv) {
  if (argc < 3) {
    std::cerr << "usage: lock_client CLUSTER HOST...\n";
    return 2;
  }
  keel::ClientOptions options{.cluster = argv[1], .token_file = "secret"};
  for (int i = 2; i < argc; ++i)
    options.servers.push_back(std::string(argv[i]) + ":7302");
  auto client = keel::Client::open(options);
  if (!client) {
    std::cerr << client.error().message << "\n";
    return 1;
  }

  const auto locks = keel::typed<LockApi>(*client);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string verb, name, owner;
    int seconds = 0;
    words >> verb >> name;
    keel::Result<std::string> reply = "invalid command";
    if (verb == "acquire" && words >> owner >> seconds) reply = locks.submit(Acquire{name, owner, seconds}).get();
    if (verb == "release" && words >> owner) reply = locks.submit(Release{name, owner}).get();
    if (verb == "show" && words) reply = locks.read(Show{name}).get();
    std::cout << (reply ? *reply : "error: " + reply.error().message) << std::endl;
  }
}
