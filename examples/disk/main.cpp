// The excerpts of docs/guide/ about state on disk, in clusters of one node: disk DIRECTORY. It prints the text of
// output.txt. To stay short, the excerpts call `value()`, which throws if a call has failed.
#include <iostream>
#include <keel/client.hpp>
#include <keel/host.hpp>
#include <keel/replica/lite.hpp>
#include <keel/rocksdb/rocksdb_ranges.hpp>
#include <keel/rocksdb/rocksdb_store.hpp>

#include "file_counter.hpp"

namespace {

// A command is "NAME NUMBER".
keel::Result<keel::Reply> set_number(keel::RocksdbBatch& batch, const keel::Command& command) {
  const std::string_view text = command.text();
  const std::size_t space = text.find(' ');
  if (space == std::string_view::npos) return keel::fail(keel::ErrorCode::invalid, "expected NAME NUMBER");
  batch.put("numbers", text.substr(0, space), text.substr(space + 1));
  return "ok";
}

void use_rocksdb(const std::filesystem::path& directory) {
  keel::ReplicaOptions options{.cluster = "book", .id = 1, .members = {{1, "127.0.0.1:26751"}}, .directory = directory};
  keel::RocksdbStore store({.directory = directory / "db", .column_families = {"numbers"}, .execute = set_number});
  options.make_log = store.log();
  keel::Replica replica = keel::Replica::open(options, store).value();

  for (const char* command : {"ann 555-0100", "bob"})
    std::cout << "reply: " << replica.submit(command).get().value().reply << "\n";
  const std::optional<std::string> number =
      replica.read([&] { return store.reader()->get("numbers", "ann"); }).get().value();
  std::cout << "ann has the number " << number.value_or("unknown") << "\n";
}

void count_in_a_file(const std::filesystem::path& directory, bool takes_snapshot) {
  keel::ReplicaOptions options{.cluster = "file", .id = 1, .members = {{1, "127.0.0.1:26752"}}, .directory = directory};
  FileCounter counter(directory / "counter");
  std::cout << "the file counts " << counter.count() << "\n";
  keel::Replica replica = keel::Replica::open(options, counter).value();
  std::cout << "reply: " << replica.submit("count").get().value().reply << "\n";
  if (takes_snapshot) replica.backup(directory.string() + ".backup").get().value();
}

// A command is "KEY VALUE".
std::string key_of(std::string_view command) { return std::string(command.substr(0, command.find(' '))); }

keel::Result<keel::Reply> put(keel::RangeBatch& batch, const keel::Command& command) {
  batch.put(key_of(command.text()), command.text());
  return "ok";
}

void follow_keys(const std::filesystem::path& directory) {
  keel::HostOptions options{.cluster = "fruit", .id = 1, .hosts = {{1, "127.0.0.1:26753"}}, .directory = directory};
  options.clients.listen = "127.0.0.1:26754";
  options.ranges = keel::RangeOptions{.database = keel::rocksdb_ranges(), .execute = put};
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .range = keel::KeyRange()}).get().value();
  keel::Client client = keel::Client::open({.servers = {options.clients.listen}, .cluster = "fruit"}).value();

  client.for_key("apple").submit("apple 1").get().value();
  client.for_key("pear").submit("pear 1").get().value();
  host.group(1).value().split({.child = 2, .key = "m"}).get().value();
  client.for_key("pear").submit("pear 2").get().value();

  keel::KeyConsumer consumer = client.for_range({"p", "q"}).follow({.key_of = key_of});
  for (int seen = 0; seen < 2;) {
    const keel::KeyBatch batch = consumer.next().get().value();
    for (const keel::FollowedCommand& command : batch.commands) {
      std::cout << "followed: " << command.text() << "\n";
      ++seen;
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: disk DIRECTORY\n";
    return 2;
  }
  const std::filesystem::path directory = argv[1];
  use_rocksdb(directory / "book");
  count_in_a_file(directory / "file", true);
  count_in_a_file(directory / "file", false);
  std::filesystem::resize_file(directory / "file/counter", 30);  // as a power failure might
  count_in_a_file(directory / "file", false);
  follow_keys(directory / "fruit");
}
