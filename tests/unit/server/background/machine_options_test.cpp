// ReplicaOptions::sessions and machine_thread.
#include <future>
#include <thread>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "real_replica.hpp"
#include "server/admin/admin_client.hpp"

namespace keel::test {
namespace {

class MachineOptions : public RealReplica {
 protected:
  void set_options(bool on) {
    options_.sessions = on ? std::optional(SessionLimits()) : std::nullopt;
    options_.machine_thread = on;
  }
  static Reply submit_in_session(Replica& replica, std::string_view command) {
    return replica.open_session(patient).get().value().submit(command, patient).get().value().reply;
  }
};

TEST_F(MachineOptions, ShareTheirSnapshotsWithAThreadThatIsAddedByHand) {
  std::string expected;
  for (const bool uses_options : {false, true, false}) {
    set_options(uses_options);
    Scroll scroll;
    bool has_loaded = false;
    scroll.on_call = [&](const std::string& call) { has_loaded = has_loaded || call == "load"; };
    ThreadedMachine by_hand(scroll);
    Replica replica = uses_options ? open(scroll) : open(by_hand);
    EXPECT_EQ(submit_in_session(replica, "a"), expected += "a");
    ASSERT_TRUE(replica.backup(folder_.path() / expected).get());
    replica.close();
    EXPECT_EQ(has_loaded, expected != "a");
  }
}

TEST_F(MachineOptions, ADurableMachineStoresTheSessions) {
  set_options(true);
  DurableCounter counter;
  for (const char* expected : {"1", "2"}) {
    Replica replica = open(counter);
    EXPECT_EQ(submit_in_session(replica, ""), expected);
  }
  set_options(false);
  EXPECT_EQ(open(counter).submit("", patient).get().value().reply, "3");
}

TEST_F(MachineOptions, QueriesLeaveTheThreadOfTheReplica) {
  options_.machine_thread = true;
  std::promise<std::thread::id> loop;
  Replica replica = open(scroll_);
  replica.post([&] { loop.set_value(std::this_thread::get_id()); });
  EXPECT_NE(replica.read([] { return std::this_thread::get_id(); }).get().value(), loop.get_future().get());
}

TEST_F(MachineOptions, MetricsRunOnTheThreadOfTheMachineAndDoNotWaitForIt) {
  std::promise<std::thread::id> collector;
  options_.machine_thread = true;
  options_.admin.listen = "127.0.0.1:0";
  options_.admin.metrics = [&](MetricsText&) { collector.set_value(std::this_thread::get_id()); };
  Replica replica = open(scroll_);
  std::promise<std::thread::id> machine;
  std::promise<void> scraped;
  auto query = replica.read([&] {
    machine.set_value(std::this_thread::get_id());
    scraped.get_future().wait();
    return true;
  });
  const std::thread::id expected = machine.get_future().get();
  const std::string address = replica.admin_address();
  const auto reply = ask_admin({"127.0.0.1", address.substr(address.find(':') + 1)}, "/metrics");
  scraped.set_value();
  EXPECT_THAT(reply ? reply->body : reply.error().message, testing::HasSubstr("keel_ready"));
  EXPECT_EQ(collector.get_future().get(), expected);
  query.wait();
}

// A Session keeps the thread alive, perhaps for longer than the machine.
TEST_F(MachineOptions, NoTaskOfTheMachineRunsAfterTheClose) {
  struct WithTasks final : Scroll {
    void use_node_executor(Executor* given) override { executor = given != nullptr ? given : executor; }
    Executor* executor = nullptr;
  } machine;
  options_.machine_thread = true;
  Replica replica = open(machine);
  replica.close();
  std::packaged_task<void()> task([] {});
  auto ran = task.get_future();
  machine.executor->post(std::move(task));
  EXPECT_THROW(ran.get(), std::future_error);
}

}  // namespace
}  // namespace keel::test
