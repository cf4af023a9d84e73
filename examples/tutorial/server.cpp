// One server of the lock service.
#include <csignal>
#include <iostream>

#include "locks.hpp"

int main(int argc, char** argv) {
  const std::vector<std::string> args(argv, argv + argc);
  if (argc < 4) {
    std::cerr << "usage: lock_server CLUSTER ID HOST...\n";
    return 2;
  }
  const std::vector<std::string> hosts(args.begin() + 3, args.end());

  keel::ReplicaOptions options{.cluster = args[1], .id = std::stoull(args[2])};
  options.directory = args[1] + "-" + args[2];
  for (std::size_t i = 0; i < hosts.size(); ++i)
    options.members[i + 1] = hosts[i] + ":7301";

  LockMachine locks;
  const std::string& host = hosts.at(options.id - 1);
  options.clients = {.listen = host + ":7302", .token_file = "secret"};
  options.clients.answer = [&](std::string_view query) { return locks.answer(query); };
  options.admin = {.listen = host + ":7303", .token_file = "secret"};

  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGINT);
  sigaddset(&stop, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);

  const auto replica = keel::Replica::open(options, locks);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  int signal = 0;
  sigwait(&stop, &signal);
}
