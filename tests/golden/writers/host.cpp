// Writes the directory `host` of a keel::Host with one live group, one that was split from it, one that was removed and one
// that was imported, and the file `backup` of the first. It also has a timer, a session, a consumer's name and a user.
// Usage: host FOLDER. tests/golden/host/format-1.tar.gz has only the first three groups, the timer and the session.
#include "keel/host.hpp"

#include "key_counters.hpp"
#include "reserved_port.hpp"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::filesystem::path folder = argv[1];
  std::filesystem::create_directories(folder);
  const keel::test::ReservedPort port;
  keel::HostOptions options{.cluster = "shop",
                            .id = 1,
                            .hosts = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                            .directory = folder / "host"};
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

  group.backup(folder / "backup").get().value();
  host.import_group({.id = 4, .voters = {1}, .data = "a"}, folder / "backup").get().value();
  host.group(4)->submit("a").get().value();
  const keel::Index last = group.submit("c").get().value().position.index;
  group.follow(last, {.name = "export"}).next().get().value();
  host.change_user({.name = "root", .role = keel::UserRole::admin, .password = "password of root"}).get().value();
}
