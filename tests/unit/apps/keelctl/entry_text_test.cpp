#include "keelctl/entry_text.hpp"

#include <gmock/gmock.h>

#include "keel/raft/configuration.hpp"
#include "keel/wire/envelope.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelctl {
namespace {

using keel::Entry;
using keel::EntryKind;
using keel::Index;
using keel::Payload;
using keel::Term;
using testing::EndsWith;
using testing::HasSubstr;

Entry entry(EntryKind kind, std::string_view payload) {
  Entry made{Index(7), Term(2), kind, Payload::copy_of(std::as_bytes(std::span(payload)))};
  keel::wire::set_envelope(made.payload, {.wall_time = keel::WallTime(std::chrono::milliseconds(1'700'000'000'123))});
  return made;
}

Entry command(const std::vector<std::string_view>& words) {
  std::string bytes;
  keelkv::encode_command(words, bytes, 1'000'000);
  return entry(EntryKind::command, bytes);
}

TEST(EntryText, ShowsTheWordsOfKeelkvsCommands) {
  const Entry set = command({"SET", "k", "two words"});
  EXPECT_EQ(entry_text(set, 80),
            "         7       2  command              22  2023-11-14 22:13:20.123Z  SET k \"two words\"");
  EXPECT_THAT(entry_json(set), EndsWith(R"("time_ms":1700000000123,"commands":[["SET","k","two words"]]})"));
}

TEST(EntryText, ShowsUsersAndRevocationsButNoHash) {
  keel::Configuration configuration =
      keel::make_genesis("a", {{.id = keel::NodeId(1), .address = "a:1"}}).configuration;
  configuration.format_level = 2;
  configuration.access = {.users = {{.name = "alice", .role = keel::UserRole::admin, .password_hashes = {"$scrypt$"}}},
                          .revoked = {{.node = keel::NodeId(3)}},
                          .requires_tls = true};
  const Entry shown{Index(7), Term(2), EntryKind::configuration, keel::encode(configuration)};
  for (const std::string& text : {entry_text(shown, 999), entry_json(shown)})
    EXPECT_THAT(text, HasSubstr("requires TLS; users alice (admin, password); revoked node 3"));
  const auto bytes = shown.payload.bytes();
  const Entry cut{Index(7), Term(2), EntryKind::configuration, Payload::copy_of(bytes.first(bytes.size() - 1))};
  for (const Entry& each : {shown, cut}) {
    EXPECT_THAT(entry_text(each, 999), testing::Not(HasSubstr("scrypt")));
    EXPECT_THAT(entry_json(each), testing::Not(HasSubstr("736372797074")));
  }
}

TEST(EntryText, ShowsTransactionsAndTimes) {
  std::string queued;
  keelkv::append_queued(std::vector<std::string_view>{"SET", "a", "1"}, queued);
  keelkv::append_queued(std::vector<std::string_view>{"INCR", "a"}, queued);
  std::string bytes;
  keelkv::encode_transaction({}, 2, queued, bytes);
  const Entry transaction = entry(EntryKind::command, bytes);
  EXPECT_THAT(entry_text(transaction, 80), EndsWith("  MULTI; SET a 1; INCR a; EXEC"));
  EXPECT_THAT(entry_json(transaction), EndsWith(R"("commands":[["SET","a","1"],["INCR","a"]]})"));
  keelkv::encode_time(bytes);
  EXPECT_THAT(entry_text(entry(EntryKind::command, bytes), 80), EndsWith("  (advances the log's time)"));
}

// A terminal would act on control characters.
TEST(EntryText, ShowsOtherBytesEscapedAndCut) {
  EXPECT_EQ(printable("plain"), "plain");
  EXPECT_EQ(printable(""), "\"\"");
  EXPECT_EQ(printable("\x1b[2J\"\\\xff"), R"("\x1b[2J\"\\\xff")");
  EXPECT_EQ(printable("a;b"), "\"a;b\"");
  const Entry other = entry(EntryKind::command, "buy 3");
  EXPECT_THAT(entry_text(other, 80), EndsWith("  \"buy 3\""));
  EXPECT_THAT(entry_text(other, 3), EndsWith("  \"bu..."));
  EXPECT_THAT(entry_json(other), EndsWith(R"("payload":"6275792033"})"));
  EXPECT_THAT(entry_text(entry(EntryKind(200), "x"), 80), HasSubstr("  kind-200 "));
}

TEST(EntryText, ShowsWhoIsInTheCluster) {
  const auto genesis = keel::make_genesis("orders", {{.id = keel::NodeId(1), .address = "a:1"}});
  const Entry first{Index(1), Term(1), EntryKind::genesis, encode(genesis)};
  EXPECT_EQ(entry_text(first, 80), "         1       1  genesis              " + std::to_string(first.payload.size()) +
                                       "  -                         cluster orders, members 1=a:1");
}

}  // namespace
}  // namespace keelctl
