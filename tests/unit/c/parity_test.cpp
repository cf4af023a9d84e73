// The calls that C shares with C++ beyond the basics, and those for other languages. tests/python has their edge cases.
#include <poll.h>

#include <atomic>
#include <cstring>

#include "sole_replica.hpp"

namespace keel17::test {
namespace {

using ::testing::HasSubstr;

thread_local bool own_thread = false;

// Opens a replica with any keel_machine.
class CFunctions : public ::testing::Test, public Sole {
 protected:
  CFunctions() {
    all.cluster = "test";
    all.id = 1;
    all.members = &member;
    all.member_count = 1;
    all.directory = options.directory.c_str();
    all.start = KEEL_START_NEW_CLUSTER;
    all.election_timeout_ms = election_timeout_ms;
    all.heartbeat_interval_ms = election_timeout_ms / 10;
    all.log_levels = "off";
    functions.user = this;
    functions.keeps_whole_log = 1;
  }

  static CFunctions& self(void* user) { return *static_cast<CFunctions*>(user); }
  Result<Replica> open_raw() { return detail::handle<Replica, keel_replica>(keel_replica_open, &all, &functions); }

  keel_member member{1, address.c_str()};
  keel_replica_options all = detail::cleared<keel_replica_options>();
  keel_machine functions = detail::cleared<keel_machine>();
};

TEST_P(CThreads, EachCommandOfSubmitAllHasItsOwnOutcome) {
  machine.version_needed_for = [](std::string_view command) { return command == "new" ? 2u : 1u; };
  Replica replica = open();
  ASSERT_TRUE(replica.wait_until_ready(patient));
  const Answers answers = replica.submit_all({"a", "new", "b"}, patient).value();
  ASSERT_EQ(answers.size(), 3u);
  EXPECT_EQ(code_of(answers[1]), KEEL_WRONG_VERSION);
  EXPECT_EQ(answers[2]->reply, "ab");
  EXPECT_EQ(replica.verify(patient).value()->outcome, KEEL_CHECK_EQUAL);
  EXPECT_EQ(code_of(replica.transfer_leadership()), KEEL_NO_QUORUM);
  EXPECT_TRUE(replica.transfer_leadership(1));
}

TEST_P(CThreads, TheLeaseAndOtherSettingsAreShared) {
  options.tune = [](keel_replica_options& all) { all.lease_ms = 20; };
  Replica replica = open();
  ASSERT_TRUE(replica.change_settings({{"pre_vote", "no"}}, patient));
  wait_until([&] { return replica.status().value()->shared_setting_count == 2; });
  const Status status = replica.status().value();
  EXPECT_STREQ(status->shared_settings[0].name, "lease");
  EXPECT_STREQ(status->shared_settings[0].value, "20ms");
  EXPECT_EQ(code_of(replica.change_settings({{"lease", nullptr}})), KEEL_INVALID);
}

TEST_F(CFunctions, ATaskThatFailsRunsAgain) {
  std::atomic<int> runs = 0;
  Replica replica = open();
  const auto task = replica.while_leading([&](const Leadership&) {
    if (++runs == 1) throw std::runtime_error("the other system is away");
  });
  wait_until([&] { return runs == 2; });
  EXPECT_EQ(replica.status().value()->term, replica.submit("", patient)->term);
}

TEST_F(CFunctions, ErrorsNameTheFieldsOfC) {
  functions.execute = [](void*, const keel_command*, keel_buffer*) { return 0; };
  all.start = KEEL_START_EXISTING;
  EXPECT_THAT(open_raw().error().message, HasSubstr("`KEEL_START_EXISTING` founds no cluster"));
  all.start = KEEL_START_NEW_CLUSTER;
  all.heartbeat_interval_ms = 1000;
  EXPECT_THAT(open_raw().error().message, HasSubstr("`heartbeat_interval_ms` is"));
}

TEST_F(CFunctions, ARunOnALentThreadAnswersIntoAQueue) {
  functions.execute_run = [](void* user, const keel_run* run, keel_buffer* replies) {  // one command at a time
    const std::uint64_t size = run->commands->size;
    self(user).state += keel_in_callback() == 1 && own_thread ? "+" : "-";
    keel_buffer_append(replies, &size, sizeof size);
    return keel_buffer_append(replies, run->bytes, size);
  };
  ASSERT_EQ(code_of(keel_thread_open(&all.machine_on)), 0);
  const detail::Owned<keel_thread, keel_thread_free> thread(all.machine_on);
  const std::jthread lent([&] {
    own_thread = true;
    EXPECT_EQ(code_of(keel_thread_run(thread.get())), 0);
  });
  all.callbacks_on = thread.get();
  EXPECT_EQ(code_of(open_raw()), KEEL_INVALID);
  all.callbacks_on = nullptr;
  auto replica = open_raw();
  keel_thread_stop(thread.get());
  ASSERT_TRUE(replica->wait_until_ready(patient));

  using Queue = detail::Owned<keel_queue, keel_queue_free>;
  const Queue queue = detail::handle<Queue, keel_queue>(keel_queue_open).value();
  pollfd readable{.fd = -1, .events = POLLIN, .revents = 0};
  ASSERT_EQ(code_of(keel_queue_descriptor(queue.get(), &readable.fd)), 0);
  EXPECT_EQ(keel_queue_take(queue.get(), 0), nullptr);
  const std::uint64_t sizes[] = {1, 0, 2};
  const keel_submission commands{sizeof commands, "abc", sizes, 3, 7, patient.timeout.count(), 0};
  EXPECT_EQ(code_of(keel_replica_submit_to(replica->get(), nullptr, &commands)), KEEL_INVALID);
  ASSERT_EQ(code_of(keel_replica_submit_to(replica->get(), queue.get(), &commands)), 0);
  std::map<std::uint64_t, std::string> replies;
  while (replies.size() < 3 && ::poll(&readable, 1, -1) == 1) {
    const keel_answers* taken = keel_queue_take(queue.get(), 0);
    for (std::size_t i = 0; taken != nullptr && i < taken->count; ++i)
      replies[taken->answers[i].ticket].assign(taken->bytes + taken->answers[i].begin,
                                               taken->bytes + taken->answers[i].end);
  }
  EXPECT_EQ(replies, (std::map<std::uint64_t, std::string>{{7, "a"}, {8, ""}, {9, "bc"}}));
  EXPECT_EQ(state, "+++");
}

TEST_F(CFunctions, ARunWithMalformedRepliesStopsTheMachine) {
  functions.execute_run = [](void*, const keel_run* run, keel_buffer* replies) {
    return keel_buffer_append(replies, run->bytes, run->size);
  };
  const std::string too_many(2 * sizeof(std::uint64_t), '\0');
  for (const std::string& replies :
       {std::string(), std::string("short"), std::string("a size beyond the end"), too_many}) {
    const std::string directory = options.directory + std::to_string(replies.size());
    all.directory = directory.c_str();
    EXPECT_EQ(code_of(open_raw()->submit(replies, patient)), KEEL_FAILED) << replies;
  }
}

TEST_F(CFunctions, ASnapshotIsSavedAndLoadedInPieces) {
  functions.execute = [](void* user, const keel_command* command, keel_buffer*) {
    self(user).state.append(command->data, command->size);
    return 0;
  };
  functions.save_piece = [](void* user, std::uint64_t offset, keel_buffer* piece) {
    const std::string bytes = self(user).state.substr(offset, 2);
    return keel_buffer_append(piece, bytes.data(), bytes.size());
  };
  EXPECT_EQ(code_of(open_raw()), KEEL_INVALID);
  functions.load_piece = [](void* user, std::uint64_t offset, const char* piece, std::size_t size, keel_buffer*) {
    self(user).state.resize(offset);
    self(user).state += size == 0 ? "|end" : std::string(piece, size);
    return 0;
  };
  Replica replica = open_raw().value();
  ASSERT_TRUE(replica.submit("abcde", patient));
  ASSERT_TRUE(replica.backup(folder.path() / "backup", patient));
  ASSERT_TRUE(replica.close());
  all.start = KEEL_START_EXISTING;
  state.clear();
  replica = open_raw().value();
  EXPECT_EQ(read(replica), "abcde|end");
}

TEST_F(CFunctions, CommandsAndQueriesUseSql) {
  const std::string file = folder.path() / "state.db";
  all.sqlite_file = file.c_str();
  all.sqlite_schema = "CREATE TABLE word(text TEXT UNIQUE)";
  functions.execute = [](void*, const keel_command* command, keel_buffer* reply) {
    const keel_value word{KEEL_SQL_TEXT, 0, 0, command->data, command->size};
    const int code =
        code_of(keel_sql("INSERT INTO word VALUES(random()); INSERT INTO word VALUES(?)", &word, 1, nullptr));
    if (code != 0) keel_buffer_append(reply, keel_code_name(code), std::strlen(keel_code_name(code)));
    return keel_sql_connection() == nullptr ? -1 : code;
  };
  auto replica = open_raw();
  if (code_of(replica) == KEEL_UNSUPPORTED) GTEST_SKIP() << "built without SQLite";
  EXPECT_EQ(replica->submit("a", patient)->reply, "");
  EXPECT_EQ(replica->submit("a", patient)->reply, "conflict");
  const auto count = [] {
    using Rows = detail::Owned<keel_rows, keel_rows_free>;
    const auto rows = detail::handle<Rows, keel_rows>(keel_sql, "SELECT count(*) FROM word", nullptr, std::size_t{0});
    return std::to_string(rows.value()->values[0].integer);
  };
  EXPECT_EQ(replica->read(count, patient)->reply, "2");
  EXPECT_EQ(code_of(keel_sql("SELECT 1", nullptr, 0, nullptr)), KEEL_INVALID);
}

}  // namespace
}  // namespace keel17::test
