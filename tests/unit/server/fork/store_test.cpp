// All database stores take their lock in the same way.
#include <gtest/gtest.h>

#include "child.hpp"
#include "keel/replica/lite.hpp"
#include "keel/sqlite/sqlite_store.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

TEST(ForkWithDatabase, AKilledServerRestartsBesideItsOrphan) {
  const TemporaryDirectory folder;
  const ReservedPort port;
  SqliteStore store({.file = folder.path() / "state.db", .schema = "CREATE TABLE t (x)", .execute = [](auto&&...) {
                       return Reply("done");
                     }});
  ReplicaOptions options{.cluster = "shop",
                         .id = 1,
                         .members = {{1, "127.0.0.1:" + std::to_string(port.number())}},
                         .directory = folder.path() / "data"};
  options.make_log = store.log();
  options.election_timeout = std::chrono::milliseconds(50);
  options.heartbeat_interval = std::chrono::milliseconds(10);
  options.log_levels = LogLevel::off;
  options.start = Start::new_cluster;
  std::optional<Replica> replica;
  std::optional<ForkedChild> worker;
  ForkedChild server([&] {
    replica.emplace(Replica::open(options, store).value());
    replica->submit("x", {.timeout = std::chrono::minutes(2)}).get().value();
    worker.emplace();
  });
  ASSERT_TRUE(server.has_worked());
  server.kill();

  options.start = Start::existing;
  auto again = Replica::open(options, store);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_TRUE(again->submit("x", {.timeout = std::chrono::minutes(2)}).get());
}

}  // namespace
}  // namespace keel::test
