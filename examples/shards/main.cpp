// A key-value service on disk. Its ranges of keys split as they grow, and the hosts decide where their replicas are.
// docs/guide/tutorial-ranges.md shows how to run it.
//   shards ID DIRECTORY    runs a host; hosts 1 to 3 found the cluster, and 4 to 9 join it
//   shards client          sends each line of its input: "set KEY VALUE" or "get KEY"
#include <csignal>
#include <iostream>
#include <keel/client.hpp>
#include <keel/host.hpp>
#include <keel/rocksdb/rocksdb_ranges.hpp>
#include <sstream>

namespace {

// A command is "KEY VALUE". It runs on each replica of the range that has the key.
keel::Result<keel::Reply> execute(keel::RangeBatch& batch, const keel::Command& command) {
  const std::string_view text = command.text();
  const std::size_t space = text.find(' ');
  if (space == std::string_view::npos) return keel::fail(keel::ErrorCode::invalid, "expected KEY VALUE");
  batch.put(text.substr(0, space), text.substr(space + 1));
  return "ok";
}

// A query is a key.
std::string answer(const keel::RangeReader& range, std::string_view key) {
  const std::optional<std::string> value = range.get(key);
  return value ? "= " + *value : "none";
}

std::string address(std::uint64_t port) { return "127.0.0.1:" + std::to_string(port); }

keel::Result<keel::Host> open_host(std::uint64_t id, const std::string& directory) {
  keel::HostOptions options{.cluster = "shards",
                            .id = id,
                            .hosts = {{1, "127.0.0.1:7701"}, {2, "127.0.0.1:7702"}, {3, "127.0.0.1:7703"}},
                            .directory = directory,
                            .admin = {.listen = address(7710 + id)},
                            .clients = {.listen = address(7720 + id)}};
  options.ranges = keel::RangeOptions{.database = keel::rocksdb_ranges(),
                                      .execute = execute,
                                      .answer = answer,
                                      .split_bytes = 8 << 10,  // tiny, so that you can watch; the default is 128 MiB
                                      .overlapping_calls = true};  // the two functions share no variables
  options.placement =
      keel::PlacementOptions{.zone = "rack" + std::to_string(id), .dead_after = std::chrono::seconds(5)};
  if (id > 3) {
    options.hosts = {{id, address(7700 + id)}};
    options.join_through = {"127.0.0.1:7711", "127.0.0.1:7712", "127.0.0.1:7713"};
  }
  return keel::Host::open(options);
}

int run_host(std::uint64_t id, const std::string& directory) {
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGINT);
  sigaddset(&stop, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);

  const auto host = open_host(id, directory);
  if (!host) return std::cerr << host.error().message << "\n", 1;
  int signal = 0;
  return sigwait(&stop, &signal);
}

keel::Result<std::string> call(keel::Client& client, const std::string& line) {
  std::string verb;
  std::string key;
  std::string value;
  std::istringstream(line) >> verb >> key >> value;
  if (verb == "get") return client.for_key(key).read(key).get();
  if (verb != "set") return "expected: set KEY VALUE | get KEY";
  const keel::Result<keel::Applied> applied = client.for_key(key).submit(key + " " + value).get();
  if (!applied) return std::unexpected(applied.error());
  return applied->reply;
}

int run_client() {
  keel::ClientOptions options{.servers = {}, .cluster = "shards"};
  for (std::uint64_t id = 1; id <= 9; ++id)
    options.servers.push_back(address(7720 + id));
  auto client = keel::Client::open(options);
  if (!client) return std::cerr << client.error().message << "\n", 1;
  for (std::string line; std::getline(std::cin, line);) {
    const keel::Result<std::string> reply = call(*client, line);
    std::cout << (reply ? *reply : "error: " + reply.error().message) << std::endl;
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> args(argv, argv + argc);
  if (argc == 2 && args[1] == "client") return run_client();
  const std::uint64_t id = argc == 3 ? std::strtoull(argv[1], nullptr, 10) : 0;
  if (id < 1 || id > 9) return std::cerr << "usage: shards 1..9 DIRECTORY\n       shards client\n", 2;
  return run_host(id, args[2]);
}
