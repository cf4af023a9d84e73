// Keel is a guest in its program's process: no child inherits its descriptors, and its threads take no signals.
#include <fcntl.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/client.hpp"
#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "runtime/net/system/blocking_stream.hpp"
#include "runtime/net/system/system_resolver.hpp"
#include "runtime/port/thread.hpp"
#include "small_files.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

// What this process has, each with a name for messages.
struct Inventory {
  std::set<std::string> descriptors;
  std::set<std::string> inherited;  // descriptors that a child would get
  std::set<std::string> threads;
  std::set<std::string> signalled;  // threads that would take a signal for the process

  static Inventory take() {
    Inventory found;
    std::error_code closed;  // meanwhile
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
      const std::string number = entry.path().filename();
      const std::string name = number + " " + std::filesystem::read_symlink(entry, closed).string();
      found.descriptors.insert(name);
      if (::fcntl(std::stoi(number), F_GETFD) == 0) found.inherited.insert(name);
    }
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/task")) {
      found.threads.insert(entry.path());
      if (takes_signals(entry.path())) found.signalled.insert(entry.path());
    }
    return found;
  }

  static bool takes_signals(const std::filesystem::path& thread) {
    std::ifstream status(thread / "status");
    std::uint64_t blocked = ~std::uint64_t{0};
    for (std::string word; status >> word;) {
      if (word == "SigBlk:") status >> std::hex >> blocked;
      if (word == "Threads:" && status >> word && word == "0") return false;  // it has ended, and shows no mask
    }
    return std::ranges::any_of(std::array{SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGCHLD, SIGRTMIN},
                               [&](int signal) { return (blocked >> (signal - 1) & 1) == 0; });
  }
};

bool is_blocked_here(int signal) {
  sigset_t blocked;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  return ::sigismember(&blocked, signal) == 1;
}

// Takes the inventory when it is saved, which is while a backup's thread waits for it.
struct Inspector final : SimpleMachine {
  Reply execute(const Command&) override { return "done"; }
  [[nodiscard]] std::optional<std::string> save() const override {
    if (!seen && steps_finished() > 0) seen = Inventory::take();
    return "state";
  }
  bool load(std::string_view) override { return true; }

  mutable std::optional<Inventory> seen;
};

TEST(HostProcess, NoDescriptorIsInheritedAndNoThreadTakesSignals) {
  const test::TemporaryDirectory folder;
  const std::array<test::ReservedPort, 2> ports;
  const std::map<std::uint64_t, std::string> members{{1, "127.0.0.1:" + std::to_string(ports[0].number())},
                                                     {2, "127.0.0.1:" + std::to_string(ports[1].number())}};
  const Inventory before = Inventory::take();
  std::array<Inspector, 2> machines;
  std::vector<Replica> replicas;
  for (const auto& [id, address] : members) {
    ReplicaOptions options{
        .cluster = "shop", .id = id, .members = members, .directory = folder.path() / std::to_string(id)};
    options.start = Start::new_cluster;
    options.election_timeout = 200ms;
    options.heartbeat_interval = 30ms;
    options.admin.listen = options.clients.listen = "127.0.0.1:0";
    options.tune = test::use_small_files;
    replicas.push_back(Replica::open(options, machines[id - 1]).value());
  }
  auto admin = net::BlockingStream::connect(net::Address::parse(replicas[0].admin_address()).value(),
                                            std::chrono::steady_clock::now() + 60s);
  ASSERT_TRUE(admin);
  auto client = Client::open({.servers = {replicas[0].client_address()}, .cluster = "shop"}).value();
  while (!client.submit("x", {.timeout = 60s}).get())  // an election may leave the outcome unknown
    ASSERT_FALSE(replicas[0].status().get().value().failure);
  ASSERT_TRUE(replicas[0].backup(folder.path() / "backup", {.timeout = 60s}).get());
  replicas.clear();

  ASSERT_TRUE(machines[0].seen);
  const Inventory& during = *machines[0].seen;
  EXPECT_THAT(during.inherited, testing::IsSubsetOf(before.inherited));
  EXPECT_THAT(during.signalled, testing::IsSubsetOf(before.signalled));
  const auto is_new_socket = [&](const std::string& name) {
    return name.contains("socket:") && !before.descriptors.contains(name);
  };
  EXPECT_GE(std::ranges::count_if(during.descriptors, is_new_socket), 6 + 8) << "listeners and connections";
  const auto is_new_thread = [&](const std::string& name) { return !before.threads.contains(name); };
  EXPECT_GE(std::ranges::count_if(during.threads, is_new_thread), 2 + 2 + 1 + 1) << "loops, disks, client and backup";
}

TEST(HostProcess, FaultsStillReachANewThreadAndItsStarterKeepsItsSignals) {
  start_thread([] {
    EXPECT_TRUE(is_blocked_here(SIGTERM));
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL})
      EXPECT_FALSE(is_blocked_here(fault)) << fault;
  }).join();
  EXPECT_FALSE(is_blocked_here(SIGTERM));
}

TEST(HostProcess, NameLookupsTakeNoSignals) {
  net::SystemResolver resolver({.lookup = [](const std::string&) {
    return std::vector<std::string>{is_blocked_here(SIGTERM) ? "10.0.0.1" : "10.0.0.2"};
  }});
  EXPECT_EQ(resolver.wait_for({"peer", 1}, 60s).value().front().host, "10.0.0.1");
}

}  // namespace
}  // namespace keel
