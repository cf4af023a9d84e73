// keel::Recipes with threads, files and sockets.
#include <gmock/gmock.h>

#include "keel/client.hpp"
#include "keel/recipes.hpp"
#include "keel/replica.hpp"
#include "keel/replica/recover.hpp"
#include "key_counters.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class RealRecipes : public testing::Test {
 protected:
  static constexpr CallOptions patient{std::chrono::minutes(2)};

  [[nodiscard]] ReplicaOptions options_of(const std::string& cluster) const {
    ReplicaOptions options{.cluster = cluster,
                           .id = 1,
                           .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                           .directory = folder_.path() / cluster};
    options.log = [](const LogLine&) {};
    return options;
  }
  Result<Replica> open(StateMachine& machine, RecipeMachine::Answerer answer = {}) const {
    ReplicaOptions options = options_of("shop");
    options.start = Start::new_cluster;
    options.clients = {.listen = "127.0.0.1:0", .answer = std::move(answer)};
    return Replica::open(options, machine);
  }

 private:
  ReservedPort port_;
  TemporaryDirectory folder_;
};

TEST_F(RealRecipes, AReplicaAndAClientShareThemBesideAThreadedMachineWithSessions) {
  Counters own;
  ThreadedMachine threaded(own);
  RecipeMachine machine(threaded);
  Replica replica = open(machine, machine.answerer()).value();
  Client client =
      Client::open({.servers = {replica.client_address()}, .cluster = "shop", .exactly_once = true}).value();
  std::optional<Recipes> inside(std::in_place, replica, machine);
  const Recipes outside(client);

  ASSERT_TRUE(replica.submit("first", patient).get());
  std::vector<std::future<Result<Applied>>> commands;
  std::vector<std::future<Result<std::int64_t>>> additions;
  for (int count = 0; count < 100; ++count) {
    commands.push_back(replica.submit("own", patient));
    additions.push_back((count % 2 == 0 ? *inside : outside).counter("n").add(1, patient));
  }
  for (auto& each : additions)
    ASSERT_TRUE(each.get());
  EXPECT_EQ(commands.back().get().value().reply, "100");
  EXPECT_EQ(outside.counter("n").get(patient).get(), 100);

  const LockOptions lock{.lease = std::chrono::hours(1)};
  const HeldLock held = inside->lock("l").acquire(lock, {.timeout = patient.timeout}).get().value().value();
  auto next = outside.lock("l").acquire(lock, {.timeout = patient.timeout});
  const WorkQueue queue = inside->queue("q");
  auto job = queue.take();
  inside.reset();
  EXPECT_GT(next.get().value().value().token(), held.token());
  EXPECT_EQ(job.get().error().code, ErrorCode::stopping);
  EXPECT_EQ(queue.size().get().error().code, ErrorCode::stopping);
}

TEST_F(RealRecipes, ServeAtTheFirstStartAfterARecovery) {
  const auto add = [](Replica replica, const RecipeMachine& machine) {
    return Recipes(replica, machine).counter("n").add(1, patient).get();
  };
  RecipeMachine before;
  ASSERT_EQ(add(open(before).value(), before), 1);
  ASSERT_TRUE(recover_replica(options_of("second"), Survivor::open(options_of("shop").directory).value()));
  RecipeMachine after;
  EXPECT_EQ(add(Replica::open(options_of("second"), after).value(), after), 2);
}

TEST_F(RealRecipes, MayBeDestroyedInTheirOwnCallback) {
  RecipeMachine machine;
  Replica replica = open(machine).value();
  std::optional<Recipes> recipes(std::in_place, replica, machine);
  auto job = recipes->queue("q").take();
  const SharedCounter counter = recipes->counter("n");
  counter.add(1, patient, [&](const Result<std::int64_t>&) { recipes.reset(); });
  EXPECT_EQ(job.get().error().code, ErrorCode::stopping);
}

TEST_F(RealRecipes, AreRefusedAtTheStartAroundSessionsOrAStateOnDisk) {
  struct OnDisk final : SimpleMachine {
    Reply execute(const Command& /*command*/) override { return {}; }
    [[nodiscard]] bool state_is_in_memory() const override { return false; }
  } on_disk;
  RecipeMachine around_disk(on_disk);
  EXPECT_THAT(open(around_disk).error().message, testing::HasSubstr("state_is_in_memory"));
}

}  // namespace
}  // namespace keel::test
