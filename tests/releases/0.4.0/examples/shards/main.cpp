// A key-value service on disk. Its ranges of keys split as they grow, and the hosts decide where their replicas are.
//   shards ID DIRECTORY    hosts 1 to 3 found the cluster; 4 to 9 join it
// Type "set KEY VALUE", "get KEY" or "ranges" on any host.
#include <iostream>
#include <keel/client.hpp>
#include <keel/host.hpp>
#include <keel/rocksdb/rocksdb_ranges.hpp>
#include <sstream>
#include <thread>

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
                                      .split_bytes = 8 << 10};  // tiny, so that you can watch; the default is 128 MiB
  options.placement =
      keel::PlacementOptions{.zone = "rack" + std::to_string(id), .dead_after = std::chrono::seconds(5)};
  if (id > 3) {
    options.hosts = {{id, address(7700 + id)}};
    options.join_through = {"127.0.0.1:7711", "127.0.0.1:7712", "127.0.0.1:7713"};
  }
  return keel::Host::open(options);
}

std::string summary(const keel::GroupList& list) {
  const keel::PlacementStatus& placement = list.placement;
  const bool rests = placement.is_on && placement.moving == 0 && placement.next.empty() && !placement.problem;
  return std::to_string(list.here) + " of " + std::to_string(list.in_cluster) +
         " ranges are here; dead hosts: " + std::to_string(placement.dead.size()) + (rests ? "; at rest" : "");
}

keel::Result<std::string> run(const keel::Host& host, keel::Client& client, const std::string& line) {
  std::string verb;
  std::string key;
  std::string value;
  std::istringstream(line) >> verb >> key >> value;
  if (verb == "ranges") return summary(host.groups().get().value_or(keel::GroupList()));
  if (verb == "get") return client.for_key(key).read(key).get();
  if (verb != "set") return "expected: set KEY VALUE | get KEY | ranges";
  const keel::Result<keel::Applied> applied = client.for_key(key).submit(key + " " + value).get();
  if (!applied) return std::unexpected(applied.error());
  return applied->reply;
}

}  // namespace

int main(int argc, char** argv) {
  const std::uint64_t id = argc == 3 ? std::strtoull(argv[1], nullptr, 10) : 0;
  if (id < 1 || id > 9) return std::cerr << "usage: shards ID DIRECTORY, with an ID from 1 to 9\n", 2;
  auto host = open_host(id, argv[2]);
  if (!host) return std::cerr << host.error().message << "\n", 1;

  // The first range has all keys. Any host may create it, and all others come from splits.
  for (; !host->find_range("").get(); std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    const keel::Result<void> created = host->create_group({.id = 1, .range = keel::KeyRange()}).get();
    if (!created) std::cerr << created.error().message << "\n";
  }

  keel::ClientOptions cluster{.servers = {}, .cluster = "shards"};
  for (std::uint64_t each = 1; each <= 9; ++each)
    cluster.servers.push_back(address(7720 + each));
  keel::Client client = keel::Client::open(cluster).value();
  for (std::string line; std::getline(std::cin, line);) {
    const keel::Result<std::string> reply = run(*host, client, line);
    std::cout << (reply ? *reply : "error: " + reply.error().message) << std::endl;
  }
}
