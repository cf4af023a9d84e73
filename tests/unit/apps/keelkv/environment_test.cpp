// Settings as containers give them: variables, host names for ids, and a file for the password.
#include "keelkv/config/environment.hpp"

#include <expected>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/config/settings.hpp"
#include "runtime/transport/own_host_name.hpp"
#include "temporary_directory.hpp"

namespace keelkv {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

class ContainerSettings : public testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  // The required settings come from the environment too.
  static std::expected<KvSettings, EarlyExit> parsed(const Texts& variables, const Texts& flags = {}) {
    std::vector<std::string_view> all{"KEELKV_ID=kv-1", "KEELKV_CLUSTER=kv-0.kv:7101,kv-1.kv:7101",
                                      "KEELKV_LISTEN=0.0.0.0:6379", "KEELKV_DATA=d"};
    all.insert(all.end(), variables.begin(), variables.end());
    std::vector<const char*> words{"keelkv"};
    for (const std::string& flag : flags)
      words.push_back(flag.c_str());
    return parse_flags(static_cast<int>(words.size()), words.data(), all);
  }
  // The setting's value, or what the program prints instead of starting.
  static std::string shown(std::string_view name, const Texts& variables, const Texts& flags = {}) {
    const auto settings = parsed(variables, flags);
    return settings ? find_setting(name)->get(*settings) : settings.error().text;
  }
  static std::string id_in(const std::string& cluster, const std::string& name) {
    return shown("id", {}, {"--id", name, "--cluster", cluster});
  }
  [[nodiscard]] std::string file_with(const std::string& text) const {
    std::ofstream(folder_.path() / "file") << text;
    return folder_.path() / "file";
  }

 private:
  test::TemporaryDirectory folder_;
};

TEST_F(ContainerSettings, AFlagOverridesAVariableWhichOverridesTheFile) {
  const std::string config = "KEELKV_CONFIG=" + file_with("max-clients = 1");
  EXPECT_EQ(shown("max-clients", {config, "KEELKV_MAX_CLIENTS="}), "1");
  EXPECT_EQ(shown("max-clients", {config, "KEELKV_MAX_CLIENTS=2"}), "2");
  EXPECT_EQ(shown("max-clients", {config, "KEELKV_MAX_CLIENTS=2"}, {"--max-clients=3"}), "3");
  EXPECT_EQ(shown("max-clients", {config}, {"--config=/dev/null"}), "10000");
  EXPECT_THAT(shown("id", {}, {"--print-config"}), HasSubstr("id = 2\ncluster = \"1=kv-0.kv:7101,2=kv-1.kv:7101\"\n"));
}

TEST_F(ContainerSettings, EverySettingHasAVariable) {
  for (const Setting& setting : settings_table()) {
    const std::string entry = variable_for(setting.name) + "=x";
    EXPECT_EQ(parse_environment(std::vector<std::string_view>{entry}).value().values,
              (EnvironmentValues{{setting.name, "x"}}));
  }
}

TEST_F(ContainerSettings, ValuesLoseWhatEnvFilesAdd) {
  for (const std::string value : {"512Mi", "512Mi\r", " 512 MiB\n", "\"512Mi\"\r", "'0.5Gi'"})
    EXPECT_EQ(shown("maxmemory", {"KEELKV_MAXMEMORY=" + value}), "512mb");
  EXPECT_EQ(shown("name", {"KEELKV_NAME = \"shop\"\r"}), "shop");
  EXPECT_EQ(shown("name", {"KEELKV_NAME=''"}), "keelkv");
  EXPECT_EQ(shown("requirepass", {"KEELKV_REQUIREPASS='a ${b}@=\r\n"}), "'a ${b}@=");
  EXPECT_THAT(parsed({"KEELKV_REQUIREPASS="}).value().warnings, testing::ElementsAre(HasSubstr("sets no password")));
}

TEST_F(ContainerSettings, WhatKubernetesSaysOfServicesIsIgnored) {
  for (const std::string service : {"KEELKV", "KEELKV_PEERS", "KEELKV_ADMIN", "KEELKV_TLS", "KEELKV_0"}) {
    for (const char* rest : {"_SERVICE_HOST=10.0.0.1", "_SERVICE_PORT=6379", "_SERVICE_PORT_REDIS_TLS=6379",
                             "_PORT=tcp://[fd00::1]:6379", "_PORT_6379_TCP=tcp://10.0.0.1:6379",
                             "_PORT_6379_TCP_ADDR=10.0.0.1", "_PORT_53_UDP_PORT=53", "_PORT_9_SCTP_PROTO=sctp"})
      EXPECT_EQ(shown("id", {service + rest}), "2");
  }
  EXPECT_EQ(shown("id", {"KEELKV_VERSION=1", "KEELKV=/bin/keelkv", "PATH=/bin", ""}), "2");
}

TEST_F(ContainerSettings, AnUnknownVariableGetsAWarning) {
  const auto warnings = [](const std::string& entry) { return parsed({entry}).value().warnings; };
  EXPECT_THAT(warnings("KEELKV_HARTBEAT=1s"),
              ElementsAre(HasSubstr("KEELKV_HARTBEAT is not a setting; did you mean 'KEELKV_HEARTBEAT'?")));
  EXPECT_THAT(warnings("KEELKV_PORT=6379"), ElementsAre(HasSubstr("did you mean 'KEELKV_LISTEN'?")));
  for (const std::string key :
       {"OPTS", "HOME", "DIR", "TMP_DIR", "MODE", "FILE", "PATH", "USER", "BACKUP_PASSWORD", "AUTO", "AUTHOR", "TOKEN"})
    EXPECT_THAT(warnings("KEELKV_" + key + "=--id ${x}"), ElementsAre(HasSubstr("KEELKV_" + key)));
  EXPECT_THAT(warnings("KEELKV_TLS=no"), ElementsAre(HasSubstr("KEELKV_TLS")));
  EXPECT_THAT(warnings("KEELKV_PASSWORD="), testing::IsEmpty());
  EXPECT_THAT(warnings("KEELKV_URL="), testing::IsEmpty());
}

TEST_F(ContainerSettings, AnUnknownVariableIsRefusedIfItsProtectionIsMissing) {
  for (const std::string key : {"PASSWORD", "REQUIRE_PASS", "REQIUREPASS", "PASSWORD_FILE", "TLS", "TLS_DRI",
                                "SSL_CERT", "REDIS_PASSWORD", "ROOT_PASSWORD", "AUTH_PASSWORD", "REQUIREPASS_SECRET",
                                "REQUIREPASS_PATH", "REQUIRE_AUTH", "ENABLE_TLS", "PEER_TLS_DIR"})
    EXPECT_THAT(shown("id", {"KEELKV_" + key + "=x"}), HasSubstr("KEELKV_" + key + " is not a setting"));
  EXPECT_THAT(shown("id", {"KEELKV_ADMIN_TOKEN=x"}, {"--admin=127.0.0.1:9101"}), HasSubstr("is not a setting"));
  EXPECT_EQ(shown("requirepass", {"KEELKV_PASSWORD=x"}, {"--requirepass=x"}), "x");
}

TEST_F(ContainerSettings, AVariableThatAFlagOverridesMayHaveAnyValue) {
  EXPECT_EQ(shown("max-clients", {"KEELKV_MAX_CLIENTS=--max-clients ${N}"}, {"--max-clients=3"}), "3");
}

TEST_F(ContainerSettings, ARefusalNamesTheVariable) {
  EXPECT_THAT(shown("id", {"KEELKV_HEARTBEAT=soon"}), HasSubstr("KEELKV_HEARTBEAT 'soon': expected a time"));
  EXPECT_THAT(shown("id", {"KEELKV_HEARTBEAT=1s"}), HasSubstr("KEELKV_HEARTBEAT 1000ms is too long"));
  EXPECT_THAT(shown("id", {"KEELKV_TLS_MODE=required", "KEELKV_TLS_DIR="}),
              HasSubstr("KEELKV_TLS_MODE required needs"));
  EXPECT_THAT(shown("id", {"KEELKV_CONFIG=/nowhere"}), HasSubstr("KEELKV_CONFIG: /nowhere: cannot read"));
  EXPECT_THAT(shown("id", {"KEELKV_BIND=$(POD_IP):7101"}), HasSubstr("KEELKV_BIND refers to a variable"));
  EXPECT_THAT(shown("id", {"KEELKV_data=e"}), HasSubstr("KEELKV_data is set twice"));
}

TEST_F(ContainerSettings, ThePasswordIsNeverPrinted) {
  for (const std::string& entry :
       Texts{"KEELKV_PASSWORD=s3cret", "KEELKV_REQUIREPASS='s3cret'",
             "KEELKV_REQUIREPASS: s3cret=", "KEELKV_REQUIREPASS=s3cret" + std::string(512, 'x'),
             "KEELKV_SPIN=0\rKEELKV_REQUIREPASS=s3cret", "KEELKV_ADVERTISE=redis://:s3cret@a:1"})
    EXPECT_THAT(shown("id", {entry}), AllOf(HasSubstr("KEELKV_"), Not(HasSubstr("s3cret"))));
  for (const std::string& entry : Texts{"KEELKV_REQUIREPASS=s3cret", "KEELKV_REQUIREPASS_FILE=" + file_with("s3cret")})
    EXPECT_THAT(shown("id", {entry}, {"--print-config"}), AllOf(HasSubstr("not shown"), Not(HasSubstr("s3cret"))));
}

TEST_F(ContainerSettings, APasswordFileHasOneLine) {
  for (const char* text : {"open sesame", "open sesame\n", "\xef\xbb\xbfopen sesame \r\n\r\n"})
    EXPECT_EQ(shown("requirepass", {}, {"--requirepass-file", file_with(text)}), "open sesame");
  for (const std::string& text : Texts{"", "\n", "s3cret\nother\n", "s3cret" + std::string(512, 'x')}) {
    EXPECT_THAT(shown("id", {}, {"--requirepass-file", file_with(text)}),
                AllOf(HasSubstr("--requirepass-file: "), Not(HasSubstr("s3cret"))));
  }
  EXPECT_THAT(shown("id", {"KEELKV_REQUIREPASS_FILE=/nowhere"}), HasSubstr("KEELKV_REQUIREPASS_FILE: cannot read"));
}

TEST_F(ContainerSettings, ThePasswordAndItsFileOverrideEachOther) {
  const std::string file = file_with("filed");
  EXPECT_EQ(shown("requirepass", {"KEELKV_REQUIREPASS=direct"}, {"--requirepass-file", file}), "filed");
  EXPECT_EQ(shown("requirepass", {"KEELKV_REQUIREPASS_FILE=" + file}, {"--requirepass=direct"}), "direct");
  EXPECT_THAT(shown("id", {"KEELKV_REQUIREPASS=direct", "KEELKV_REQUIREPASS_FILE=" + file}), HasSubstr("are both set"));
}

TEST_F(ContainerSettings, AHostHasTheIdThatTheListGivesIt) {
  EXPECT_EQ(id_in("1=kv-1:1,2=kv-2:1,10=kv-10:1", "KV-1.shop."), "1");
  EXPECT_EQ(id_in("1=ash.shop:1,2=elm.shop:1", "elm"), "2");
  EXPECT_EQ(id_in("1=kv-0.east:1,2=kv-0.west:1", "kv-0.west"), "2");
  EXPECT_EQ(id_in("77777=" + keel::own_host_name() + ".shop:1", "hostname"), "77777");
  EXPECT_EQ(id_in("1=10.0.0.1:1,2=10.0.0.2:1", "kv-1"), "2");
}

TEST_F(ContainerSettings, ADoubtfulHostNameIsRefused) {
  EXPECT_THAT(id_in("1=kv-0.east:1,2=kv-0.west:1", "kv-0"), HasSubstr("--id: 'kv-0' fits several members"));
  EXPECT_THAT(id_in("1=kv-1:1", "kv-0"), HasSubstr("'kv-0' means id 1, but that member is at kv-1:1"));
  EXPECT_THAT(id_in("kv-0:1", "kv-3"), HasSubstr("--id 4 (from 'kv-3') is not in cluster"));
  EXPECT_THAT(id_in("1=10.0.0.1:1", "10.0.0.1"), HasSubstr("--id: '10.0.0.1' is an IP address"));
  EXPECT_THAT(id_in("10.0.0.1:1", "1"), HasSubstr("expected ID=HOST:PORT, because '10.0.0.1' is an IP address"));
  EXPECT_THAT(id_in("kv-0:1,1=b:1", "1"), HasSubstr("duplicate member id 1"));
}

TEST_F(ContainerSettings, JoinOrFoundIsTheDefaultAndNeedsNoAdminPort) {
  EXPECT_EQ(shown("start", {}, {}), "join-or-found");
  EXPECT_EQ(shown("start", {"KEELKV_START=join_or_found"}, {}), "join-or-found");
  EXPECT_THAT(shown("start", {"KEELKV_START=auto"}, {}), HasSubstr("expected join-or-found, new or existing"));
}

TEST_F(ContainerSettings, TheOwnAddressMustFitTheList) {
  const auto address = [](const std::string& id, const std::string& own, const std::string& join = "kv:9101") {
    const auto settings = parsed({}, {"--id", id, "--own-address", own, "--join", join});
    return settings ? settings->address_for_peers() : settings.error().text;
  };
  EXPECT_EQ(address("kv-3", "kv-3.kv:7101"), "kv-3.kv:7101");
  EXPECT_EQ(address("kv-1", "KV-1.kv.:7101"), "kv-1.kv:7101");
  EXPECT_THAT(address("kv-1", "kv-1.kv:7102"), HasSubstr("differs from 2=kv-1.kv:7101"));
  EXPECT_THAT(address("kv-3", "kv-1.kv:7101"), HasSubstr("belongs to member 2"));
  EXPECT_THAT(address("kv-3", "kv-3.kv:7101", ""), HasSubstr("needs join"));
  EXPECT_THAT(address("kv-3", "0.0.0.0:7101"), HasSubstr("as peers reach it"));
  EXPECT_THAT(address("kv-3", "10.0.0.4:6379"), HasSubstr("has the same port as own-address"));
}

}  // namespace
}  // namespace keelkv
