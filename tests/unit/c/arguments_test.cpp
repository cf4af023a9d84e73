// What the functions of keel.h do with bad arguments, and with structs of other versions.
#include "keel/base/error.hpp"
#include "sole_replica.hpp"

namespace keel17::test {
namespace {

using ::testing::HasSubstr;

// Calls a function with 0 for every argument.
template <class Return, class... Parameters>
Return with_nulls(Return (*function)(Parameters...)) {
  return function(Parameters()...);
}

TEST(CArguments, NullsAreInvalid) {
  const auto codes = [](auto... functions) { return std::vector<int>{code_of(with_nulls(functions))...}; };
  EXPECT_THAT(
      codes(keel_command_schedule, keel_command_record_result, keel_replica_open, keel_replica_close,
            keel_replica_submit, keel_replica_submit_async, keel_replica_read, keel_replica_read_async,
            keel_session_open, keel_session_open_async, keel_session_submit, keel_session_submit_async,
            keel_replica_while_leading, keel_replica_status, keel_replica_change_members,
            keel_replica_change_members_async, keel_replica_change_user, keel_replica_change_user_async,
            keel_replica_backup, keel_replica_backup_async, keel_restore, keel_client_open, keel_client_close,
            keel_client_submit, keel_client_submit_async, keel_client_read, keel_client_read_async, keel_replica_follow,
            keel_client_follow, keel_consumer_next, keel_consumer_next_async, keel_consumer_read_snapshot,
            keel_consumer_read_snapshot_async, keel_consumer_release, keel_consumer_release_async, keel_schema_follow),
      ::testing::Each(KEEL_INVALID));
  EXPECT_EQ(with_nulls(keel_buffer_append), -1);
  EXPECT_EQ(with_nulls(keel_command_cancel), 0);
  EXPECT_EQ(with_nulls(keel_command_report_unreadable), 0);
  EXPECT_EQ(with_nulls(keel_consumer_position), 0u);
  EXPECT_EQ(with_nulls(keel_leadership_token), 0u);
  EXPECT_EQ(with_nulls(keel_leadership_wait), 1);
  const auto call = [](auto... functions) { (with_nulls(functions), ...); };
  call(keel_error_free, keel_result_free, keel_replica_free, keel_session_free, keel_task_free, keel_status_free,
       keel_client_free, keel_batch_free, keel_consumer_close, keel_consumer_free);
}

TEST(CArguments, EveryErrorCodeHasANumber) {
  constexpr int last = KEEL_REPLY_LOST;
  EXPECT_EQ(to_string(static_cast<keel::ErrorCode>(last)), to_string(static_cast<keel::ErrorCode>(255)))
      << "add the new code to keel.h, keel_code_name and the Python package";
  EXPECT_STREQ(keel_code_name(0), "unknown");
  EXPECT_STREQ(keel_code_name(last - 1), "rejected");  // the errors of ranges have names, but no constants
  EXPECT_STREQ(keel_code_name(last), "reply_lost");
  EXPECT_STREQ(keel_code_name(last + 1), "unknown");
}

TEST(CArguments, BadOptionsAreNamed) {
  static const keel_member twice[] = {{1, "127.0.0.1:1"}, {1, "127.0.0.1:2"}};
  static const keel_member nameless{1, nullptr};
  const std::map<std::string, void (*)(keel_replica_options&)> mistakes = {
      {"struct_size 0", [](auto& all) { all.struct_size = 0; }},
      {"struct_size 8", [](auto& all) { all.struct_size = sizeof(void*); }},
      {"cluster", [](auto& all) { all.cluster = nullptr; }},
      {"directory", [](auto& all) { all.directory = nullptr; }},
      {"members must not be NULL", [](auto& all) { all.members = nullptr; }},
      {"at most 1024", [](auto& all) { all.member_count = SIZE_MAX; }},
      {"duplicate member id 1", [](auto& all) { all.members = twice, all.member_count = 2; }},
      {"address of member 1", [](auto& all) { all.members = &nameless; }},
      {"join_through", [](auto& all) { all.join_through = nullptr, all.join_through_count = 1; }},
      {"start 99", [](auto& all) { all.start = 99; }},
      {"tls_mode -1", [](auto& all) { all.tls_mode = -1; }},
      {"election_timeout_ms -5", [](auto& all) { all.election_timeout_ms = -5; }},
      {"1 hour", [](auto& all) { all.election_timeout_ms = INT64_MAX; }},
      {"loud", [](auto& all) { all.log_levels = "loud"; }}};
  Sole sole;
  for (const auto& [text, mistake] : mistakes) {
    sole.options.tune = mistake;
    const auto replica = Replica::open(sole.options, sole.machine);
    ASSERT_EQ(code_of(replica), KEEL_INVALID) << text;
    EXPECT_THAT(replica.error().message, HasSubstr(text));
  }
  sole.options.tune = {};
  sole.machine.load = {};
  EXPECT_THAT(Replica::open(sole.options, sole.machine).error().message, HasSubstr("save and load"));
  EXPECT_THAT(Replica::open(sole.options, {}).error().message, HasSubstr("execute"));
}

TEST(CArguments, ARefusedCallHasNoOutputAndNoCallback) {
  Sole sole;
  Replica replica = sole.open();
  keel_result stale{};
  keel_result* result = &stale;
  EXPECT_EQ(code_of(keel_replica_submit(replica.get(), nullptr, 1, nullptr, &result)), KEEL_INVALID);
  EXPECT_EQ(result, nullptr);
  const keel_done never = [](void*, const keel_error*, const keel_result*) { ADD_FAILURE() << "called"; };
  EXPECT_EQ(code_of(keel_replica_submit_async(replica.get(), "x", SIZE_MAX, nullptr, never, nullptr)), KEEL_TOO_LARGE);
  EXPECT_EQ(code_of(keel_replica_read_async(replica.get(), nullptr, nullptr, never, nullptr)), KEEL_INVALID);
  EXPECT_EQ(code_of(keel_replica_backup_async(replica.get(), nullptr, nullptr, never, nullptr)), KEEL_INVALID);
  EXPECT_EQ(code_of(keel_replica_change_user_async(replica.get(), nullptr, nullptr, never, nullptr)), KEEL_INVALID);
  EXPECT_EQ(code_of(keel_session_open(replica.get(), nullptr, nullptr)), KEEL_INVALID);
  EXPECT_EQ(code_of(replica.change_members({{0, 1, nullptr, 0, 1, 256, 0}})), KEEL_INVALID);
  EXPECT_EQ(code_of(replica.change_members({{0, 9, nullptr, 0, 0, 0, 2}})), KEEL_INVALID);
  EXPECT_EQ(code_of(replica.submit("x", {Duration(-1)})), KEEL_INVALID);
  EXPECT_EQ(sole.read(replica), "");
}

TEST(CArguments, StructsOfOlderAndNewerProgramsWork) {
  Sole sole;
  Replica replica = sole.open();
  const auto read = [&](const void* options) {
    const keel_query nothing = [](void*, std::uint64_t, std::int64_t, keel_buffer*) { return 0; };
    return code_of(
        keel_replica_read(replica.get(), nothing, nullptr, static_cast<const keel_call_options*>(options), nullptr));
  };
  const std::int64_t timeout = patient.timeout.count();
  const std::int64_t older[] = {16, timeout, -1, -1};  // the last two are not its own
  EXPECT_EQ(read(older), 0);
  struct {
    keel_call_options known;
    std::int64_t added;
  } newer{{sizeof newer, timeout, 0, 0, 0}, 0};
  EXPECT_EQ(read(&newer), 0);
  newer.added = 1;
  EXPECT_EQ(read(&newer), KEEL_UNSUPPORTED);
}

// Where today's first element has `hold`, this array has the size of its second element.
TEST(CArguments, AnArrayOfMemberChangesWithoutHoldWorks) {
  struct ChangeOfRelease05 {
    std::size_t struct_size;
    std::uint64_t id;
    const char* address;
    std::int64_t role;
    int has_priority;
    int priority;
  };
  Sole sole;
  Replica replica = sole.open();
  replica.submit("ready", patient).value();
  const keel::test::ReservedPort port;
  const std::string address = "127.0.0.1:" + std::to_string(port.number());
  const ChangeOfRelease05 changes[] = {{sizeof(ChangeOfRelease05), 1, nullptr, 0, 1, 200},
                                       {sizeof(ChangeOfRelease05), 2, address.c_str(), KEEL_MEMBER_LEARNER, 1, 7}};
  const auto* const given = reinterpret_cast<const keel_member_change*>(changes);
  int code = 0;
  wait_until([&] {  // the node may still be recording its format level
    return (code = code_of(keel_replica_change_members(replica.get(), given, 2, 0, nullptr, nullptr))) != KEEL_CONFLICT;
  });
  ASSERT_EQ(code, 0);
  const Status status = replica.status().value();
  ASSERT_EQ(status->member_count, 2u);
  EXPECT_EQ(status->members[0]->priority, 200);
  EXPECT_EQ(status->members[1]->priority, 7);
  EXPECT_EQ(status->members[1]->address, address);
}

}  // namespace
}  // namespace keel17::test
