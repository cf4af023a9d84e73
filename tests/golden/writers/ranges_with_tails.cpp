// Writes the directory `1` of a keel::Host with ranges, as a crash leaves it. Range 2 was split from range 1, range 3 was
// removed, and range 4 was imported from its snapshot, the file `backup`. Each has keys in the database, and a last command
// that is only in the log. Usage: ranges_with_tails FOLDER
#include <cstdlib>

#include "keel/host.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "range_commands.hpp"
#include "reserved_port.hpp"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  const keel::test::ReservedPort port;
  keel::HostOptions options{.cluster = "shop",
                            .id = 1,
                            .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                            .directory = folder / "1"};
  options.ranges = keel::test::range_test_options();
  options.ranges->database = keel::rocksdb_ranges();
  options.sessions.emplace();
  options.start = keel::Start::new_cluster;
  options.segment_bytes = 1u << 20;
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .range = keel::KeyRange()}).get().value();
  const keel::Group first = host.group(1).value();
  const keel::Group::Session session = first.open_session().get().value();
  session.submit("add a set b erased set h saved set x imported").get().value();
  first.submit("timer c 2000000000 timer j 2000000000 timer y 2000000000").get().value();
  first.split({.child = 3, .key = "t"}).get().value();
  host.group(3).value().backup(folder / "backup").get().value();
  host.remove_group(3).get().value();
  host.import_group({.id = 4, .voters = {1}}, folder / "backup").get().value();
  first.split({.child = 2, .key = "g"}).get().value();  // flushes the database

  host.group(2).value().submit("set i logged cancel j").get().value();
  host.group(4).value().submit("add z").get().value();
  session.submit("add a del b timer d 2000000000").get().value();
  std::_Exit(0);
}
