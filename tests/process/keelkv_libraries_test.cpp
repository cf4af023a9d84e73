// Libraries that were written for Redis, unchanged, while the leader is killed.
//
// To add one, put a program into libraries/ and name it below. It gets the ports of all nodes, and prints "progress"
// whenever it has done some more work. On SIGTERM it finishes, checks the library's promise, and prints "ok".
// harness.py and harness.cjs do what these programs have in common.
#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

constexpr auto library_programs = std::to_array<std::string_view>({
    "redis_py_lock.py",
    "redlock.cjs",
    "rate_limiter_flexible.cjs",
    "bullmq.cjs",
    "rq_jobs.py",
    "celery_jobs.py",
    "sidekiq_jobs.rb",
    "socket_io.cjs",
});

// The node of their first port is never killed. A worker with plain pops loses a job if its own node dies before the
// reply, and a subscriber misses messages until it has connected again.
bool needs_surviving_node(std::string_view program) { return program.contains("_jobs.") || program == "socket_io.cjs"; }

// With KEEL_SEED_BASE, as in CI, a third of the libraries run.
bool is_turn_of_library(std::string_view program) {
  constexpr std::size_t turns = 3;
  const char* const base = std::getenv("KEEL_SEED_BASE");
  const std::size_t place = std::ranges::find(library_programs, program) - library_programs.begin();
  return base == nullptr || std::getenv("KEEL_ALL_EXAMPLES") != nullptr ||
         std::strtoull(base, nullptr, 10) % turns == place % turns;
}

std::vector<std::string> library_command(std::string_view program) {
  const std::string path = KEEL_SOURCE_DIR "/tests/process/libraries/" + std::string(program);
  if (program.ends_with(".py")) return {"/usr/bin/python3", "-B", path};
  if (program.ends_with(".rb")) return {"/usr/bin/ruby", path};
  return {"env", std::string("NODE_PATH=") + KEEL_NODE_LIBRARIES, KEEL_NODE, path};
}

// Waits for two more lines, because the first may be about earlier work.
testing::AssertionResult library_makes_progress(ChildProcess& library) {
  const auto lines = [](std::string_view text) { return std::ranges::count(text, '\n'); };
  const auto before = lines(library.out().text());
  if (library.out().wait_for([&](std::string_view text) { return lines(text) >= before + 2; }, in(patience)))
    return testing::AssertionSuccess();
  return testing::AssertionFailure() << "the library makes no progress\n" << library.err().text();
}

// Pauses a leader until another node leads, and returns that one.
std::optional<std::size_t> depose_by_pause(KeelkvCluster& cluster, std::size_t leader) {
  const std::uint64_t term = cluster.led_term(leader);
  cluster.process(leader).kill(SIGSTOP);
  const auto next = cluster.await_leader(term);
  cluster.process(leader).kill(SIGCONT);
  return next;
}

// A new cluster refuses scripts and messages until its members have reported their versions.
bool has_commands_for_libraries(const KeelkvCluster& cluster, std::size_t node) {
  const auto client = cluster.client(node);
  for (const SteadyTime deadline = in(patience); std::chrono::steady_clock::now() < deadline;) {
    const auto reply = client->call({"PUBLISH", "ready", ""});
    if (!reply || !reply->is_error()) return reply.has_value();
  }
  return false;
}

class KeelkvLibraries : public testing::TestWithParam<std::string_view> {};

TEST_P(KeelkvLibraries, KeepsItsPromiseWhileLeadersAreKilled) {
  if (!is_turn_of_library(GetParam())) GTEST_SKIP() << "KEEL_SEED_BASE selects other libraries";
  KeelkvCluster cluster(3, {"--election-timeout", "300ms", "--heartbeat", "30ms"});
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  std::vector<std::string> command = library_command(GetParam());
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    ASSERT_TRUE(has_commands_for_libraries(cluster, node));
    command.push_back(std::to_string(cluster.port(node)));
  }
  ChildProcess library(std::move(command));

  ASSERT_TRUE(library_makes_progress(library));
  for (int round = 0; round < 2; ++round) {
    auto leader = cluster.await_leader();
    if (leader == 0u && needs_surviving_node(GetParam())) leader = depose_by_pause(cluster, 0);
    ASSERT_TRUE(leader);
    const std::uint64_t term = cluster.led_term(*leader);
    cluster.kill(*leader);
    ASSERT_TRUE(cluster.await_leader(term));
    ASSERT_TRUE(cluster.start(*leader));
    ASSERT_TRUE(library_makes_progress(library));
  }

  library.kill(SIGTERM);
  ASSERT_EQ(library.wait(in(patience)), std::optional(0)) << library.err().text();
  EXPECT_THAT(all_said(library.out()), testing::EndsWith("\nok\n"));
  EXPECT_TRUE(cluster.await_same_state());
}

INSTANTIATE_TEST_SUITE_P(Of, KeelkvLibraries, testing::ValuesIn(library_programs),
                         [](const auto& each) { return std::string(each.param.substr(0, each.param.find('.'))); });

}  // namespace
}  // namespace keel::test
