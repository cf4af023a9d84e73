// Writes the directory of a keel::Host with one live group, one that was split from it, and one that was removed.
// Usage: host DIRECTORY. Pack the result as tests/golden/host/format-1.tar.gz.
#include "keel/host.hpp"

#include "key_counters.hpp"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  keel::HostOptions options{.cluster = "shop", .id = 1, .hosts = {{1, "127.0.0.1:7701"}}, .directory = argv[1]};
  options.make_machine = [](const keel::GroupInfo&) { return std::make_unique<keel::test::Counters>(); };
  options.sessions.emplace();
  options.start = keel::Start::new_cluster;
  options.log_bytes = 0;
  options.segment_bytes = 64u << 10;
  keel::Host host = keel::Host::open(options).value();
  host.create_group({.id = 1, .voters = {1}, .data = "a"}).get().value();
  host.create_group({.id = 3, .voters = {1}}).get().value();
  const keel::Group group = host.group(1).value();
  const keel::Group::Session session = group.open_session().get().value();
  session.submit("z").get().value();
  group.submit("b 3000000000000").get().value();
  group.split({.child = 2, .data = "m"}).get().value();
  for (int count = 0; count < 60; ++count)  // so that there are snapshots, and the log is cleaned
    group.submit("a" + std::string(5000, ' ')).get().value();
  host.group(2)->submit("z").get().value();
  host.remove_group(3).get().value();
}
