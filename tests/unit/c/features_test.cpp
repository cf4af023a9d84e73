// Each feature once, through keel17.hpp and so through keel.h.
#include <atomic>
#include <mutex>

#include "certificates.hpp"
#include "sole_replica.hpp"

namespace keel17::test {
namespace {

using namespace std::string_literals;

TEST_P(CThreads, CommandsAndRepliesAreAnyBytes) {
  Replica replica = open();
  const Answer first = replica.submit("a\0b"s, patient).value();
  const Answer second = replica.submit({}, patient).value();
  EXPECT_EQ(second.reply, "a\0b"s);
  EXPECT_GT(second.index, first.index);
  EXPECT_GE(first.term, 1u);
  auto [done, answer] = promised<Answer>();
  replica.read(machine.save, patient, done);
  const Answer seen = answer.get().value();
  EXPECT_EQ(seen.reply, "a\0b"s);
  EXPECT_GE(seen.index, second.index);
  EXPECT_EQ(code_of(replica.submit(std::string(9 << 20, 'x'), patient)), KEEL_TOO_LARGE);
  Sole other;
  EXPECT_EQ(code_of(Replica::open(options, other.machine)), KEEL_LOCKED);
}

TEST_P(CThreads, AStateThatAnEarlierReplicaHasLeftIsRefusedAndAnEmptiedOneIsNot) {
  ASSERT_TRUE(open().submit("a", patient));
  const auto again = Replica::open(options, machine);
  ASSERT_EQ(code_of(again), KEEL_INVALID);
  EXPECT_THAT(again.error().message, ::testing::HasSubstr("would get them twice"));
  Replica replica = open();
  EXPECT_EQ(read(replica), "a");
}

TEST_P(CThreads, AMachineWithoutSnapshotsMustSayThatItKeepsTheWholeLog) {
  machine.save = {};
  machine.load = {};
  const auto refused = Replica::open(options, machine);
  ASSERT_EQ(code_of(refused), KEEL_INVALID);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("keeps_whole_log"));
  machine.keeps_whole_log = true;
  EXPECT_TRUE(open().submit("a", patient));
}

TEST_P(CThreads, ABackupRestoresTheState) {
  options.sessions = true;
  machine.digest = [this] { return state.size(); };
  Replica replica = open();
  const Answer written = replica.open_session(patient)->submit("kept", patient).value();
  const std::string file = folder.path() / "backup";
  EXPECT_GE(replica.backup(file, patient)->index, written.index);
  EXPECT_EQ(code_of(replica.backup(file, patient)), KEEL_EXISTS);
  ASSERT_TRUE(replica.close());

  options.cluster = "restored";
  options.directory += "-restored";
  EXPECT_EQ(code_of(Replica::restore(options, file + "-missing")), KEEL_NOT_FOUND);
  ASSERT_TRUE(Replica::restore(options, file));
  replica = open();
  EXPECT_EQ(read(replica), "kept");
}

TEST_P(CThreads, TimersFireAndAConsumerSeesThem) {
  machine.execute = [](const Command& command) -> std::string {
    if (command.is_timer()) return {};
    EXPECT_EQ(code_of(command.schedule("", command.time())), KEEL_INVALID);
    command.schedule("cancelled", command.time()).value();
    command.schedule("far", command.time() + std::chrono::hours(1)).value();
    command.schedule("so\0on"s, command.time() + Duration(1), "ring").value();
    return command.cancel("cancelled") && !command.cancel("unknown") ? "set" : "wrong";
  };
  Replica replica = open();
  const Answer set = replica.submit("set", patient).value();
  EXPECT_EQ(set.reply, "set");
  Consumer consumer = replica.follow(0, {.name = "test", .timeout = patient.timeout}).value();
  Batch all;
  while (all.size() < 2)
    std::ranges::move(consumer.next().value(), std::back_inserter(all));
  EXPECT_EQ(all[0].text, "set");
  EXPECT_EQ(std::tie(all[0].index, all[0].term), std::tie(set.index, set.term));
  EXPECT_EQ(all[0].timer_id, std::nullopt);
  EXPECT_EQ(all[1].timer_id, "so\0on"s);
  EXPECT_EQ(all[1].text, "ring");
  EXPECT_GT(all[1].time, all[0].time);
  EXPECT_GT(consumer.position(), all[1].index);
  EXPECT_EQ(replica.status().value()->timers, 1u);
  EXPECT_TRUE(consumer.release());
}

TEST(CFeatures, ALateConsumerStartsFromASnapshot) {
  Sole sole;
  sole.options.tune = [](keel_replica_options& all) { all.snapshot_log_bytes = 1; };
  Replica replica = sole.open();
  while (replica.status().value()->first < 5)
    replica.submit("abc", patient).value();
  Consumer consumer = replica.follow(1, {.timeout = patient.timeout, .max_bytes = 4}).value();
  const auto late = consumer.next();
  ASSERT_EQ(code_of(late), KEEL_COMPACTED);
  EXPECT_GE(late.error().first_available, 5u);
  std::string state;
  for (Answer piece; !piece.is_last;) {
    piece = consumer.read_snapshot().value();
    state = state.substr(0, piece.offset) + piece.reply;
  }
  const std::string whole = sole.read(replica);
  while (state.size() < whole.size()) {
    for (const FollowedCommand& command : consumer.next().value())
      state += command.text;
  }
  EXPECT_EQ(state, whole);
}

TEST(CFeatures, ATaskMayBlockAndGetsRisingTokens) {
  Sole sole;
  std::uint64_t earlier = 0;
  for (int start = 0; start < 2; ++start) {
    Replica replica = sole.open();
    std::atomic<std::uint64_t> token = 0;
    std::atomic<bool> is_running = false;
    const auto work = [&](const Leadership& lead) {
      is_running = true;
      EXPECT_TRUE(replica.submit("x", patient));
      EXPECT_EQ(code_of(replica.close()), KEEL_INVALID);
      token = lead.token();
      while (!lead.wait_for(Duration(1))) {
      }
      is_running = false;
    };
    LeaderTask task = replica.while_leading(work).value();
    wait_until([&] { return token != 0; });
    task.reset();
    EXPECT_FALSE(is_running);
    EXPECT_GT(token, earlier);
    earlier = token;
  }
}

TEST(CFeatures, AReplicaJoinsAndIsChanged) {
  Sole first;
  first.election_timeout_ms = 1000;
  first.options.admin_listen = "127.0.0.1:0";
  std::atomic<bool> has_logged = false;
  first.options.log = [&](int level, std::string_view subject, std::string_view text) {
    if (level == KEEL_LOG_INFO && subject == "membership" && !text.empty()) has_logged = true;
  };
  Replica founder = first.open();
  founder.submit("before", patient).value();
  Sole second;
  second.options.id = 2;
  second.options.members = {{2, second.address}};
  second.options.start = KEEL_START_EXISTING;
  second.options.join_through = {founder.status().value()->admin_address};
  Result<Replica> joiner = Error();
  wait_until([&] { return (joiner = Replica::open(second.options, second.machine)).has_value(); });
  const auto member_is = [&](int role, int priority) {
    const Status status = founder.status().value();
    return status->member_count == 2 && status->members[1]->role == role && status->members[1]->priority == priority &&
           status->members[1]->address == second.address;
  };
  wait_until([&] { return member_is(KEEL_MEMBER_VOTER, 100); });
  EXPECT_EQ(second.read(*joiner), "before");
  EXPECT_TRUE(has_logged);

  const std::vector<keel_member_change> changes = {{0, 1, nullptr, 0, 1, 200, 0},
                                                   {0, 2, nullptr, KEEL_MEMBER_LEARNER, 1, 7, 0}};
  wait_until([&] { return code_of(founder.change_members(changes, 1, patient)) == KEEL_CONFLICT; });
  wait_until([&] { return founder.change_members(changes, 0, patient) || member_is(KEEL_MEMBER_LEARNER, 7); });
  wait_until([&] { return member_is(KEEL_MEMBER_LEARNER, 7); });
}

TEST(CFeatures, AClientSignsInOverTls) {
  Sole sole;
  const std::filesystem::path certificates = sole.folder.path() / "certs";
  const keel::test::Authority authority("test");
  authority.trust_in(certificates);
  authority.node(certificates, 1);
  authority.user(certificates, "writer", keel::UserRole::write);
  keel::test::replace_file(sole.folder.path() / "password", "a long password");
  sole.options.tls_directory = certificates;
  sole.options.client_listen = "127.0.0.1:0";
  sole.options.sessions = true;
  Replica replica = sole.open();
  ASSERT_TRUE(replica.change_user({0, "reader", "a long password", KEEL_USER_READ, 0, 0, 0}, patient));
  const Status status = replica.status().value();
  ASSERT_EQ(status->user_count, 1u);
  EXPECT_STREQ(status->users[0]->name, "reader");
  EXPECT_EQ(status->users[0]->role, KEEL_USER_READ);

  ClientOptions options{.servers = {status->client_address}, .cluster = "test", .exactly_once = true};
  options.tls_directory = certificates;
  options.user = "writer";
  Client writer = Client::open(options).value();
  EXPECT_EQ(writer.submit("a", patient)->reply, "a");
  options.exactly_once = false;
  options.user = "reader";
  options.password_file = sole.folder.path() / "password";
  Client reader = Client::open(options).value();
  EXPECT_EQ(reader.read("state: ", patient)->reply, "state: a");
  wait_until([&] { return code_of(reader.submit("b", patient)) == KEEL_DENIED; });
  Consumer consumer = reader.follow(1, {.wait = patient.timeout}).value();
  Batch batch;
  while (batch.empty())
    batch = consumer.next().value();
  EXPECT_EQ(batch[0].text, "a");

  ASSERT_TRUE(replica.close());
  auto [done, pending] = promised<Answer>();
  reader.read("", patient, done);
  ASSERT_TRUE(reader.close());
  EXPECT_FALSE(pending.get());
  EXPECT_EQ(code_of(reader.read("")), KEEL_STOPPING);
}

}  // namespace
}  // namespace keel17::test
