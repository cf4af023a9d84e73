// What shop.py does, on a RocksdbStore, which Python lacks. It is compiled with the old release too, so it uses nothing
// newer than 0.6.0. Usage: upgrade_shop ID DIRECTORY ADMIN CLIENTS sessions|- ID=ADDRESS...
#include <iostream>
#include <span>
#include <string>
#include <vector>

#include "keel/replica.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"

namespace {

using keel::Result;

// The command is the key. One value has all orders, as the elements of a JSON array.
Result<keel::Reply> order(keel::RocksdbBatch& batch, const keel::Command& command) {
  const std::string key(command.text());
  const std::string price = std::to_string(1 + (std::stoull(key) % 7));
  const auto earlier = batch.get("orders", "all");
  batch.put("orders", "all", (earlier ? *earlier + "," : "") + "[" + key + "," + price + "]");
  return price;
}

Result<std::string> answer(keel::Replica& replica, keel::RocksdbStore& store, const std::string& line) {
  if (line == "orders")
    return replica.read([&store] { return "[" + store.reader()->get("orders", "all").value_or("") + "]"; }).get();
  const auto applied = replica.submit(line.substr(line.find(' ') + 1), {.timeout = std::chrono::seconds(3)}).get();
  return applied.transform([](const keel::Applied& each) { return each.reply; });
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv, argv + argc);
  keel::ReplicaOptions options{
      .cluster = "shop", .id = std::stoull(arguments.at(1)), .members = {}, .directory = arguments.at(2)};
  options.admin.listen = arguments.at(3);
  options.clients.listen = arguments.at(4);
  if (arguments.at(5) == "sessions") options.sessions.emplace();
  for (const std::string& each : std::span(arguments).subspan(6))
    options.members[std::stoull(each)] = each.substr(each.find('=') + 1);
  options.log = [](const keel::LogLine& line) { std::cerr << line.text << "\n"; };
  options.tune = [](keel::ReplicaSettings& settings) { settings.node.snapshot_log_bytes = 64U << 10; };
  keel::RocksdbStore store({.directory = options.directory / "state", .column_families = {"orders"}, .execute = order});
  options.make_log = store.log();
  auto replica = keel::Replica::open(options, store);
  if (!replica) {
    std::cerr << replica.error().message << "\n";
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    const auto reply = answer(*replica, store, line);
    std::cout << (reply ? *reply : "error " + reply.error().message) << '\n' << std::flush;
  }
}
