#include "keelkv/config/settings.hpp"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "temporary_directory.hpp"

namespace keelkv {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::StartsWith;
using Flags = std::vector<const char*>;

std::expected<KvSettings, EarlyExit> parse(Flags flags) {
  flags.insert(flags.begin(), "keelkv");
  return parse_flags(static_cast<int>(flags.size()), flags.data());
}

Flags usual(Flags more = {}) {
  Flags flags = {"--id",     "2",         "--cluster", "2=b:7102,1=127.0.0.1:7101,3=[::1]:7103",
                 "--listen", "0.0.0.0:0", "--data",    "d"};
  flags.insert(flags.end(), more.begin(), more.end());
  return flags;
}

// The error, which must be one line.
std::string refusal(const Flags& flags) {
  const auto settings = parse(flags);
  if (settings) return "accepted";
  EXPECT_EQ(settings.error().status, 2);
  EXPECT_EQ(std::ranges::count(settings.error().text, '\n'), 0) << settings.error().text;
  return settings.error().text;
}

TEST(Settings, AreReadFromFlags) {
  const auto settings = parse(usual({"--name", "shop", "--election-timeout", "300ms", "--heartbeat=30ms",
                                     "--segment-size", "64kb", "--max-log-bytes", "1GB", "--log-level",
                                     "info,election=debug", "--log-level", "client=off", "--forget", "3,1"}));
  ASSERT_TRUE(settings) << settings.error().text;
  EXPECT_EQ(settings->id, NodeId(2));
  ASSERT_EQ(settings->cluster.size(), 3u);
  EXPECT_EQ(settings->cluster[0].address, "127.0.0.1:7101");
  EXPECT_EQ(settings->cluster[2].address, "[::1]:7103");
  EXPECT_EQ(to_string(settings->listen), "0.0.0.0:0");
  EXPECT_EQ(settings->forget, (std::vector{NodeId(3), NodeId(1)}));
  EXPECT_EQ(settings->name, "shop");
  EXPECT_EQ(settings->election_timeout, 300ms);
  EXPECT_EQ(settings->segment_size, 64u << 10);
  EXPECT_EQ(settings->max_log_bytes, 1u << 30);
  EXPECT_EQ(settings->log_level.of(LogSubject::election), LogLevel::debug);
  EXPECT_EQ(settings->log_level.of(LogSubject::client), LogLevel::off);
  EXPECT_EQ(settings->log_level.text(), "info,election=debug,client=off");
}

TEST(Settings, TwoMembersWithOneAddressAreNoticedHoweverItIsSpelled) {
  const auto printed = [](const std::string& one, const std::string& other) {
    const std::string cluster = "3=" + other + ", 2=elsewhere:7101, 1=" + one;
    return parse({"--id", "2", "--cluster", cluster.c_str(), "--listen", "0.0.0.0:0", "--data", "d", "--print-config"})
        .error();
  };
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  for (const auto& [one, other] : Pairs{{"db:7101", "db:7101"},
                                        {"db.example:7101", "DB.Example.:07101"},
                                        {"localhost:7101", "127.0.0.1:7101"},
                                        {"[::1]:7101", "LocalHost:7101"},
                                        {"127.0.0.1:7101", "127.1:7101"},
                                        {"0.0.0.0:7101", "127.0.0.1:7101"},
                                        {"10.0.0.1:7101", "10.000.000.001:7101"},
                                        {"10.0.0.1:7101", "[::FFFF:a00:1]:7101"},
                                        {"[2001:db8::1]:7101", "[2001:0DB8:0:0:0:0:0:1]:7101"}}) {
    const EarlyExit exit = printed(one, other);
    EXPECT_EQ(exit.status, 2) << other;
    EXPECT_THAT(exit.text, StartsWith("keelkv: --cluster: members 1 and 3 have the same address, " + one));
  }
  for (const auto& [one, other] : Pairs{{"db:7101", "db:7102"},
                                        {"db-1:7101", "db_1:7101"},
                                        {"127.0.0.1:7101", "127.0.0.2:7101"},
                                        {"127.0.0.1:7101", "[::1]:7101"},
                                        {"localhost:7101", "127.0.0.2:7101"},
                                        {"[fe80::1%eth0]:7101", "[fe80::1%eth1]:7101"}})
    EXPECT_EQ(printed(one, other).status, 0) << one << " and " << other;
}

TEST(Settings, TwoMembersWithOneAddressStopOnlyANodeWithoutData) {
  const keel::test::TemporaryDirectory folder;
  const std::string data = folder.path();
  Flags flags = {"--id", "1", "--cluster", "1=a:7101,2=a:7101", "--listen", "0.0.0.0:0", "--data", data.c_str()};
  EXPECT_THAT(refusal(flags), HasSubstr("members 1 and 2 have the same address, a:7101: give each"));
  std::ofstream(folder.path() / "log") << "entries";
  EXPECT_THAT(parse(flags).value().warnings, testing::ElementsAre(HasSubstr("have the same address")));
  flags.push_back("--print-config");
  EXPECT_THAT(refusal(flags), HasSubstr("have the same address"));
}

TEST(Settings, ARefusalIsOneLineThatNamesFlagValueAndWhatIsAllowed) {
  EXPECT_THAT(refusal({}), HasSubstr("is required"));
  EXPECT_THAT(
      refusal(usual({"--election-timeout", "fast"})),
      HasSubstr("keelkv: --election-timeout 'fast': expected a time from 10ms to 60000ms, such as 250ms or 5s"));
  EXPECT_THAT(refusal(usual({"--segment-size", "1"})),
              HasSubstr("--segment-size '1': expected a size from 4kb to 1gb"));
  EXPECT_THAT(refusal(usual({"--max-clients", "0"})),
              HasSubstr("--max-clients '0': expected an integer from 1 to 1000000"));
  EXPECT_THAT(refusal(usual({"--log-level", "loud"})), HasSubstr("unknown level 'loud': expected trace, debug"));
  EXPECT_THAT(refusal(usual({"--log-level", "tea=info"})),
              HasSubstr("unknown subject 'tea': expected one of election, replication"));
  EXPECT_THAT(refusal(usual({"--colour", "red"})), HasSubstr("--colour"));
  EXPECT_THAT(refusal(usual({"--heartbeat", "600ms"})),
              HasSubstr("heartbeat 600ms is too long for election-timeout 1000ms"));
  EXPECT_THAT(refusal(usual({"--first-cluster", "1=a:1,2=b:1"})),
              HasSubstr("first-cluster 1=a:1,2=b:1 has different ids than cluster 1=127.0.0.1:7101,2=b:7102"));
  EXPECT_THAT(refusal({"--id", "4", "--cluster", "1=a:1", "--listen", "a:1", "--data", "d"}),
              HasSubstr("id 4 is not in cluster 1=a:1"));
  EXPECT_THAT(refusal({"--id", "1", "--cluster", "1=a:1,1=b:2", "--listen", "a:1", "--data", "d"}),
              HasSubstr("duplicate member id 1"));
  std::string crowd = "1=a:1";
  for (int id = 2; id <= 65; ++id)
    crowd += "," + std::to_string(id) + "=a:1";
  EXPECT_THAT(refusal({"--id", "1", "--cluster", crowd.c_str(), "--listen", "a:1", "--data", "d"}),
              HasSubstr("at most 64 are allowed"));
  EXPECT_THAT(refusal({"--id", "1", "--cluster", "1=a:0", "--listen", "a:1", "--data", "d"}),
              HasSubstr("invalid member '1=a:0': the port must not be 0"));
  EXPECT_THAT(refusal({"--id", "1", "--cluster", "a:1", "--listen", "a:1", "--data", "d"}),
              HasSubstr("invalid member 'a:1': expected ID=HOST:PORT"));
  EXPECT_THAT(refusal({"--id", "0", "--cluster", "1=a:1", "--listen", "a:1", "--data", "d"}),
              HasSubstr("invalid node id"));
  EXPECT_THAT(refusal(usual({"--bind", "0.0.0.0:0"})), HasSubstr("the port must not be 0"));
  EXPECT_THAT(refusal(usual({"--advertise", "a b:1"})),
              HasSubstr("keelkv: --advertise 'a b:1': invalid address 'a b:1': the host must not contain spaces"));
  EXPECT_THAT(refusal({"--id", "1", "--cluster", "1=a:1", "--listen", "a@b:1", "--data", "d"}),
              HasSubstr("--listen 'a@b:1': expected HOST:PORT; the host must not"));
  EXPECT_THAT(refusal({"--id", "1", "--cluster", "1=a b:1", "--listen", "a:1", "--data", "d"}),
              HasSubstr("--cluster '1=a b:1': invalid address 'a b:1': the host must not contain spaces"));
}

// A configuration file that is removed with the object.
class ConfigFile {
 public:
  explicit ConfigFile(std::string_view text) { std::ofstream(path()) << text; }
  [[nodiscard]] std::string path() const { return (folder_.path() / "keelkv.toml").string(); }

 private:
  test::TemporaryDirectory folder_;
};

constexpr std::string_view usual_file =
    "id = 2\ncluster = [\"1=a:7101\", \"2=b:7102\"]\nlisten = 'a:6401'\ndata = \"d\"\n";

// The error for a configuration file with the usual settings followed by `more`, which starts at line 5. Without the
// file's path.
std::string file_refusal(std::string_view more, Flags flags = {}) {
  const ConfigFile file(std::string(usual_file) + std::string(more));
  const std::string path = file.path();
  flags.insert(flags.end(), {"--config", path.c_str()});
  const std::string text = refusal(flags);
  const std::size_t at = text.find(path);
  return at == std::string::npos ? text : text.substr(at + path.size());
}

TEST(Settings, ThatCannotStartAreNotPrinted) {
  const auto printing = [](Flags more) {
    more.push_back("--print-config");
    return refusal(usual(std::move(more)));
  };
  EXPECT_THAT(printing({"--admin", "b:7102"}), HasSubstr("--admin b:7102 has the same port as this node in cluster"));
  EXPECT_THAT(printing({"--bind", "0.0.0.0:7", "--admin", "127.0.0.1:7"}), HasSubstr("has the same port as bind"));
  EXPECT_TRUE(parse(usual({"--bind", "127.0.0.2:7", "--admin", "127.0.0.1:7"})));
  EXPECT_THAT(printing({"--name", "caf\xe9"}), HasSubstr("--name is not UTF-8"));
  EXPECT_THAT(printing({"--start", "exisiting"}), HasSubstr("did you mean 'existing'?"));
  EXPECT_THAT(printing({"--on-follower", "move"}), HasSubstr("did you mean 'moved'?"));
  EXPECT_THAT(printing({"--data", "e"}), HasSubstr("--data is given twice"));
}

TEST(Settings, AFileHasTheSameAndAFlagStandsAboveIt) {
  const ConfigFile file(std::string(usual_file) +
                        "# a comment\nmax-clients = 5\nsegment-size = 65536\nheartbeat = \"20ms\"\n"
                        "log-level = [\"info\", \"log=debug\"]\n");
  const std::string path = file.path();
  const auto settings = parse({"--config", path.c_str(), "--heartbeat", "30ms", "--listen", "b:2"});
  ASSERT_TRUE(settings) << settings.error().text;
  EXPECT_EQ(settings->id, NodeId(2));
  EXPECT_EQ(settings->cluster.size(), 2u);
  EXPECT_EQ(to_string(settings->listen), "b:2");
  EXPECT_EQ(settings->max_clients, 5u);
  EXPECT_EQ(settings->segment_size, 64u << 10);
  EXPECT_EQ(settings->heartbeat, 30ms);
  EXPECT_EQ(settings->log_level.text(), "info,log=debug");
  EXPECT_EQ(settings->config_file, path);
}

TEST(Settings, AFilesRefusalNamesFileLineKeyValueAndWhatIsAllowed) {
  EXPECT_EQ(file_refusal(""), "accepted");
  EXPECT_THAT(file_refusal("election-timeout = \"fast\""),
              StartsWith(":5: election-timeout 'fast': expected a time from 10ms to 60000ms, such as 250ms or 5s"));
  EXPECT_THAT(file_refusal("\nmax-clients = 0"),
              StartsWith(":6: max-clients '0': expected an integer from 1 to 1000000"));
  EXPECT_THAT(file_refusal("colour = \"red\""), StartsWith(":5: colour is not a setting"));
  EXPECT_THAT(file_refusal("hartbeat = \"1ms\""),
              StartsWith(":5: hartbeat is not a setting; did you mean 'heartbeat'?"));
  EXPECT_THAT(file_refusal("forget = \"1\""), StartsWith(":5: forget applies to a single start: pass it as a flag"));
  EXPECT_THAT(file_refusal("max-clients = 1.5"), StartsWith(":5: max-clients '1.5': expected an integer"));
  EXPECT_THAT(file_refusal("name = [[1]]"), StartsWith(":5: name has an invalid value"));
  EXPECT_THAT(file_refusal("[limits]\nmax-clients = 7"), StartsWith(":5: limits is a table"));
  EXPECT_THAT(file_refusal("max-clients 7"), StartsWith(":5:13: invalid TOML: "));
  EXPECT_THAT(file_refusal("id = 1"), HasSubstr("invalid TOML: "));  // given twice
  EXPECT_THAT(file_refusal("heartbeat = \"600ms\""),
              StartsWith(":5: heartbeat 600ms is too long for election-timeout 1000ms"));
  EXPECT_THAT(file_refusal("election-timeout = \"100ms\"", {"--heartbeat", "90ms"}),
              HasSubstr("--heartbeat 90ms is too"));
  EXPECT_THAT(file_refusal("max-bulk = 1", {"--max-bulk", "1mb"}),
              StartsWith(":5: max-bulk '1'"));  // invalid, even though the flag overrides it
}

TEST(Settings, AFileThatVersion030PrintedIsAcceptedAfterTheUpgradeSteps) {
  std::ifstream printed(KEEL_SOURCE_DIR "/tests/golden/0.3.0/printed-config.toml");
  std::string upgraded;
  for (std::string line; std::getline(printed, line);) {
    if (!line.starts_with("start =") && !line.starts_with("tls-mode =")) upgraded += line + "\n";
  }
  const ConfigFile file(upgraded);
  const std::string path = file.path();
  const auto settings = parse({"--config", path.c_str()});
  EXPECT_TRUE(settings) << settings.error().text;
}

TEST(Settings, AFileMustBeThereAndHaveWhatIsRequired) {
  EXPECT_THAT(refusal({"--config", "/nowhere/keelkv.toml"}),
              HasSubstr("/nowhere/keelkv.toml: cannot read the configuration file: No such file or directory"));
  EXPECT_THAT(refusal({"--config", "/"}), HasSubstr("/: cannot read the configuration file: Is a directory"));
  const ConfigFile file("id = 1\n");
  const std::string path = file.path();
  EXPECT_THAT(refusal({"--config", path.c_str()}),
              HasSubstr(path + ": cluster is required, in this file or as a flag"));
  const ConfigFile large(std::string(2u << 20, '\n'));
  const std::string large_path = large.path();
  EXPECT_THAT(refusal({"--config", large_path.c_str()}), HasSubstr("larger than 1048576 bytes"));
}

// The printed configuration can be loaded again and has the same settings, after the same checks as at a start.
TEST(Settings, PrintConfigShowsAllSettingsAsAFile) {
  const auto printed = parse(usual({"--max-clients", "7", "--name", "a\"b\\c\td", "--print-config"}));
  ASSERT_FALSE(printed);
  EXPECT_EQ(printed.error().status, 0);
  EXPECT_THAT(printed.error().text, HasSubstr("max-clients = 7\n"));
  const ConfigFile file(printed.error().text);
  const std::string path = file.path();
  const auto again = parse({"--config", path.c_str()});
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(show_config(*again), printed.error().text);
  EXPECT_EQ(again->name, "a\"b\\c\td");
  EXPECT_THAT(refusal(usual({"--max-clients", "0", "--print-config"})), HasSubstr("max-clients '0'"));
}

// The installed example file contains every setting, with its default if it has one.
TEST(Settings, TheExampleFileShowsEverySettingWithItsDefault) {
  std::ifstream example(KEEL_SOURCE_DIR "/apps/keelkv/keelkv.toml");
  std::string text;
  for (std::string line; std::getline(example, line);) {
    const bool is_setting = line.starts_with("#") && line.size() > 1 && line[1] != ' ';
    text += line.substr(is_setting ? 1 : 0) + "\n";
  }
  const auto entries = parse_config(text, "keelkv.toml");
  ASSERT_TRUE(entries) << entries.error().message;
  const KvSettings defaults;
  KvSettings shown;
  for (const Setting& setting : settings_table()) {
    if (setting.kind == SettingKind::one_start) continue;
    const auto entry = std::ranges::find(*entries, &setting, &ConfigEntry::setting);
    ASSERT_NE(entry, entries->end()) << setting.name;
    ASSERT_TRUE(apply_setting(setting, shown, entry->value)) << setting.name;
    const bool has_default = setting.kind != SettingKind::required;
    EXPECT_EQ(has_default ? setting.get(shown) : "", has_default ? setting.get(defaults) : "") << setting.name;
  }
  EXPECT_TRUE(validate(shown));
  EXPECT_TRUE(parse({"--config", KEEL_SOURCE_DIR "/apps/keelkv/keelkv.toml"}));
}

TEST(Settings, ThoseOfRedisForTlsAndUsersSayWhatToUse) {
  EXPECT_THAT(refusal(usual({"--tls-port", "6380"})), HasSubstr("--tls-port is not a setting of keelkv: set tls-dir"));
  EXPECT_THAT(refusal(usual({"--aclfile=users.acl"})), HasSubstr("ACL SETUSER"));
  for (const auto& [line, advice] : {std::pair{"tls-cert-file = 'a.crt'", "set tls-dir"},
                                     {"tls-cert-file a.crt", "set tls-dir"},
                                     {"user app on >s3cret", "ACL SETUSER"}}) {
    const auto entries = parse_config(line, "f");
    ASSERT_FALSE(entries) << line;
    EXPECT_THAT(entries.error().message, testing::AllOf(HasSubstr(advice), testing::Not(HasSubstr("s3cret"))));
  }
}

TEST(Settings, TlsIsOptionalOnlyWithCertificates) {
  EXPECT_THAT(refusal(usual({"--tls-mode", "optional"})), HasSubstr("--tls-mode optional needs tls-dir"));
  EXPECT_THAT(refusal(usual({"--tls-mode", "yes"})), HasSubstr("expected required, optional or off"));
  EXPECT_THAT(show_config(parse(usual({"--tls-dir", "certs", "--tls-mode", "Optional"})).value()),
              HasSubstr("tls-dir = \"certs\"\ntls-mode = \"optional\"\n"));
}

TEST(Settings, TlsIsRequiredOnlyWithCertificates) {
  EXPECT_THAT(refusal(usual({"--tls-mode", "required"})), HasSubstr("--tls-mode required needs tls-dir"));
  EXPECT_EQ(refusal(usual({"--tls-mode", "required", "--tls-dir", "certs"})), "accepted");
  EXPECT_EQ(refusal(usual({"--tls-mode", "off"})), "accepted");
  EXPECT_THAT(show_config(parse(usual({})).value()), testing::Not(HasSubstr("tls-mode")));
}

TEST(Settings, ATokenWithoutAnAdminPortGetsAWarning) {
  EXPECT_THAT(parse(usual({"--admin-token-file", "/nowhere"})).value().warnings,
              testing::ElementsAre(HasSubstr("--admin-token-file has no effect without admin or join")));
}

TEST(Settings, ATokenFileMayHaveSeveralTokens) {
  const test::TemporaryDirectory folder;
  const std::string file = folder.path() / "tokens";
  std::ofstream(file) << std::string(32, 'a') << '\n' << std::string(32, 'b') << '\n';
  EXPECT_EQ(refusal(usual({"--admin", "a:1", "--admin-token-file", file.c_str()})), "accepted");
}

TEST(Settings, HelpAndVersionAreNoErrors) {
  const auto help = parse({"--help"});
  ASSERT_FALSE(help);
  EXPECT_EQ(help.error().status, 0);
  for (const Setting& setting : settings_table())
    EXPECT_THAT(help.error().text, HasSubstr(std::string(setting.name)));
  const auto version = parse({"--version"});
  ASSERT_FALSE(version);
  EXPECT_EQ(version.error().status, 0);
  EXPECT_THAT(version.error().text, testing::StartsWith("keelkv 0"));
}

// The value that CONFIG GET shows can be set again.
TEST(Settings, EveryDefaultReadsBack) {
  KvSettings settings;
  for (const Setting& setting : settings_table()) {
    if (setting.kind == SettingKind::required) continue;
    const std::string shown = setting.get(settings);
    KvSettings again;
    ASSERT_TRUE(apply_setting(setting, again, shown)) << setting.name << " " << shown;
    EXPECT_EQ(setting.get(again), shown) << setting.name;
  }
}

TEST(Settings, Addresses) {
  EXPECT_EQ(to_string(*parse_host_port("[::1]:80")), "[::1]:80");
  for (const std::string_view no :
       {"", "host", ":80", "host:", "host:x", "host:65536", "host:-1", "::1:80", "[]:80", "[::1:80", "a[b:80",
        "[[::1]:80", "a b:80", "a\t:80", "a\n:80", "a,b:80", "a@b:80", "[::1 ]:80", "a\x7f:80"}) {
    EXPECT_FALSE(parse_host_port(no)) << no;
  }
}

TEST(Settings, AreTakenAsPeopleTypeThem) {
  ::setenv("HOME", "/home/ada", 1);
  // clang-format off
  const auto settings = parse({
      "--id", "010", "--cluster", "010 = a:1,", "2=b:2", "--listen", "redis://a:3", "--data", "~/kv", "--trace=~/trace",
      "--election_timeout", "1.5s", "--heartbeat", "50", "ms", "--log-cache=1.5 GiB", "--max-bulk", "2", "MiB",
      "--protected-mode", "NO", "--on-follower", "Moved", "--timeout", "5m", "--max-clients", "010", "--requirepass=",
      "--admin", "http://a:4/", "--join", "http://b:4, c:4", "--forget", "1, 02", "--name", "[shop]"});
  const std::pair<const char*, const char*> expected[] = {
      {"id", "10"}, {"cluster", "2=b:2,10=a:1"}, {"listen", "a:3"}, {"data", "/home/ada/kv"}, {"trace", "/home/ada/trace"},
      {"election-timeout", "1500ms"}, {"heartbeat", "50ms"}, {"log-cache", "1536mb"}, {"max-bulk", "2mb"},
      {"protected-mode", "no"}, {"on-follower", "moved"}, {"timeout", "300"}, {"max-clients", "10"}, {"requirepass", ""},
      {"admin", "a:4"}, {"join", "b:4,c:4"}, {"forget", "1,2"}, {"name", "[shop]"}};
  // clang-format on
  ASSERT_TRUE(settings) << settings.error().text;
  for (const auto& [name, value] : expected)
    EXPECT_EQ(find_setting(name)->get(*settings), value) << name;
  EXPECT_THAT(refusal(usual({"--hartbeat", "1s"})),
              HasSubstr("unknown flag '--hartbeat'; did you mean '--heartbeat'?"));
  EXPECT_THAT(refusal(usual({"--heartbeat", "a\n\x1b[2J"})), HasSubstr(R"(--heartbeat 'a\n\x1b[2J': expected a time)"));
}

// The cluster's id is a hash of these addresses, so even the case of a letter must stay.
TEST(Settings, EverySpellingOfTheMembersFoundsTheSameCluster) {
  const std::vector<Member> members{{.id = NodeId(1), .address = "Node-1:7101"},
                                    {.id = NodeId(2), .address = "[::1]:7102"}};
  for (const char* list :
       {"1=Node-1:7101,2=[::1]:7102", "2=[::1]:07102,1=[Node-1]:7101,", " 01 = Node-1:7101 ,\n 2=[::1]:7102\n"})
    EXPECT_EQ(parse_members(list).value(), members) << list;
}

// The value of the last line of this configuration file.
std::string last_value_in(const std::string& text) {
  const auto entries = parse_config(text, "f");
  return entries ? entries->back().value : entries.error().message;
}

TEST(Settings, TextWithoutQuotesKeepsEveryCharacter) {
  for (const std::string bare : {"1234_5678", "0x1F", "0o17", "+12", "-0", "1.50", "1e5", "true", "inf", "2024-01-01",
                                 "1979-05-27 07:32:00", "12345678"}) {
    EXPECT_EQ(last_value_in("requirepass = " + bare), bare);
    EXPECT_EQ(last_value_in("\xef\xbb\xbf\"name\"\t=\t" + bare + "  # ü\r\n"), bare);
    EXPECT_EQ(last_value_in("# ü\r\ntrace = '''\r\n'''\r\nname = ['ü', " + bare + "]\r\n"), "ü," + bare);
  }
  EXPECT_THAT(last_value_in("requirepass = 1234#5678"), HasSubstr("'#' begins a comment: put the value in quotes"));
  EXPECT_THAT(last_value_in("data = 1_000"), HasSubstr(R"(write "1_000" or "1000")"));
  EXPECT_EQ(last_value_in("max_clients = 0o20"), "16");
  EXPECT_EQ(last_value_in("Protected_Mode = false"), "false");
}

TEST(Settings, AFileThatIsNotTomlGetsAdvice) {
  for (const char* line : {"heartbeat = 100ms", "heartbeat: 100ms", "heartbeat 100ms"})
    EXPECT_THAT(file_refusal(line), HasSubstr(R"(; write heartbeat = "TIME", with the value in quotes)")) << line;
  EXPECT_THAT(file_refusal("max_clients = 1\nmax-clients = 2"), StartsWith(":6: max-clients is already set in line 5"));
}

TEST(Settings, AFileCannotNestDeeply) {
  std::string key;
  for (int i = 0; i < 400'000; ++i)
    key += "a.";
  for (const std::string& text :
       {key + "a = 1", "[" + key + "a]", "name = {" + key + "a = 1}", "name = " + std::string(400'000, '['),
        R"(x = ["\\", '\', """"#"""", {)" + key + "a = 1}]"})
    EXPECT_THAT(file_refusal(text), StartsWith(":5: more than 128 dots and opening brackets")) << text.substr(0, 40);
  const std::string dots(500, '.');
  EXPECT_EQ(file_refusal("# " + key + "\nrequirepass = \"\\\"" + dots + "\"\ntrace = '''\n'" + dots + "'''"),
            "accepted");
}

// Status 2, so that a service is not restarted in vain.
TEST(Settings, ATokenFileThatIsNeededMustBeValid) {
  EXPECT_THAT(refusal(usual({"--admin", "a:1", "--admin-token-file", "/nowhere"})),
              HasSubstr("--admin-token-file: cannot read the token from /nowhere: No such file or directory"));
  EXPECT_THAT(refusal(usual({"--join", "a:1", "--admin-token-file", "/dev/zero"})), HasSubstr("must be one line"));
}

TEST(Settings, AFileThatRequiresTlsNeedsCertificates) {
  const ConfigFile file("tls-mode = 'required'\n");
  const std::string path = file.path();
  Flags flags = usual();
  flags.insert(flags.end(), {"--config", path.c_str()});
  EXPECT_THAT(refusal(flags), HasSubstr("needs tls-dir"));
}

}  // namespace
}  // namespace keelkv
