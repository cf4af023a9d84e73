// Writes the directory `1` of a keel::Host with ranges, as a crash leaves it: one range with a timer, one that was split
// from it, one that was removed, and one that was imported from the file `backup`. The last write is only in the log.
// Usage: ranges FOLDER. tests/golden/host/ranges.tar.gz has the result.
#include <cstdlib>

#include "keel/host.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "range_commands.hpp"
#include "reserved_port.hpp"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  std::filesystem::create_directories(folder);
  const keel::test::ReservedPort port;
  keel::HostOptions options{.cluster = "shop",
                            .id = 1,
                            .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                            .directory = folder / "1"};
  options.ranges = keel::test::range_test_options();
  options.ranges->database = keel::rocksdb_ranges();
  options.sessions.emplace();
  options.start = keel::Start::new_cluster;
  options.log_bytes = 0;
  options.segment_bytes = 1u << 20;
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .range = keel::KeyRange()}).get().value();
  const keel::Group first = host.group(1).value();
  first.open_session().get().value().submit("set h middle set x last timer b 2000000000").get().value();
  first.split({.child = 3, .key = "t"}).get().value();
  first.split({.child = 2, .key = "g"}).get().value();
  host.group(3).value().backup(folder / "backup").get().value();
  host.remove_group(3).get().value();
  host.import_group({.id = 4, .voters = {1}}, folder / "backup").get().value();
  for (int count = 0; count < 2000; ++count)  // so that the log is trimmed
    first.submit("add a").get().value();
  host.group(2).value().submit("set i unflushed").get().value();
  std::_Exit(0);
}
