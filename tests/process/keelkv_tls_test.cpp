// TLS and users with keelctl, curl and real nodes, as docs/guide/security.md describes them.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "certificates.hpp"
#include "keelkv_cluster.hpp"
#include "keelkv_load.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class KeelkvWithCertificates : public testing::Test {
 protected:
  using Words = std::vector<std::string>;

  void SetUp() override {
    made({"cert", "init", certs_});
    made({"cert", "user", certs_, "root", "--role", "admin"});
  }

  static Words joined(Words words, const Words& more) {
    words.insert(words.end(), more.begin(), more.end());
    return words;
  }
  static Ended keelctl(const Words& words) { return run(joined({KEEL_APP_KEELCTL}, words)); }
  static std::string made(const Words& words) {
    const Ended ended = keelctl(words);
    EXPECT_EQ(ended.status, 0) << ended.out << ended.err;
    return ended.out;
  }
  static std::string refusal(const Words& words) {
    const Ended ended = keelctl(words);
    EXPECT_EQ(ended.status, 2) << ended.out << ended.err;
    return ended.err;
  }
  // Repeats a program until it ends like this, so that elections and reloads do no harm.
  static testing::AssertionResult ends_with(int status, std::string_view text, const Words& command) {
    for (const SteadyTime deadline = in(patience);;) {
      const Ended ended = run(command);
      if (ended.status == status && (ended.out + ended.err).contains(text)) return testing::AssertionSuccess();
      if (std::chrono::steady_clock::now() > deadline)
        return testing::AssertionFailure() << "status " << ended.status.value_or(-1) << ": " << ended.out << ended.err;
    }
  }
  // keelctl as the administrator.
  [[nodiscard]] Words as_root(const Words& words, const std::string& admin) const {
    return joined({KEEL_APP_KEELCTL, "--admin", admin, "--tls-dir", certs_, "--user", "root"}, words);
  }

  [[nodiscard]] std::string path(const std::string& name) const { return folder_.path() / name; }
  [[nodiscard]] std::string admin(std::size_t node) const {
    return "127.0.0.1:" + std::to_string(admin_[node].number());
  }
  static std::string text_of(const std::string& file) {
    std::ifstream in(file);
    return {std::istreambuf_iterator<char>(in), {}};
  }

  TemporaryDirectory folder_;
  const std::string certs_ = path("certs");
  std::vector<ReservedPort> admin_ = std::vector<ReservedPort>(4);
};

class KeelkvTlsRotation : public KeelkvWithCertificates {
 protected:
  // Each node has a directory of its own, without the authority's key.
  [[nodiscard]] std::string home(std::size_t node) const { return path("node-" + std::to_string(node + 1)); }
  [[nodiscard]] std::string all() const { return admin(0) + "," + admin(1) + "," + admin(2); }

  bool start(std::size_t node, const Words& flags) {
    return cluster_.start(node, [] {}, joined({"--admin", admin(node)}, flags));
  }
  [[nodiscard]] Words optional_tls(std::size_t node) const {
    return {"--tls-dir", home(node), "--tls-mode", "optional"};
  }

  // The first node gets its files as in Kubernetes: they are links through `..data`, which is swapped.
  void deliver(std::size_t node) {
    namespace fs = std::filesystem;
    const std::string stem = "node-" + std::to_string(node + 1);
    const std::string version = node == 0 ? "..v" + std::to_string(++versions_) : ".";
    const fs::path to = home(node);
    for (const std::string& name : {stem + ".key", stem + ".crt", std::string("ca.crt")}) {
      replace_file(to / version / name, text_of(certs_ + "/" + name));
      if (node == 0 && versions_ == 1) fs::create_symlink("..data/" + name, to / name);
    }
    if (node != 0) return;
    fs::create_directory_symlink(version, to / "..next");
    fs::rename(to / "..next", to / "..data");
  }
  void issue(std::size_t node, const std::string& days) const {
    made({"cert", "node", certs_, "--id", std::to_string(node + 1), "--force", "--days", days});
  }

  // A certificate's expiry tells it from the one before.
  testing::AssertionResult uses_latest_certificate(std::size_t node) const {
    const auto latest = tls::read_certificates(text_of(certs_ + "/node-" + std::to_string(node + 1) + ".crt"));
    return ends_with(0, std::to_string(latest.value().front().expires.time_since_epoch().count()),
                     as_root({"tls", "status", "--json"}, admin(node)));
  }
  void renew_all(const std::string& days) {
    for (std::size_t node = 0; node < 3; ++node) {
      issue(node, days);
      deliver(node);
    }
    for (std::size_t node = 0; node < 3; ++node)
      ASSERT_TRUE(uses_latest_certificate(node));
    load_->use_tls(certs_);
    ASSERT_TRUE(load_->await_acknowledged(50));
  }

  void turn_tls_on() {
    for (std::size_t node = 0; node < 3; ++node) {
      if (node == 2) {
        ASSERT_TRUE(ends_with(2, "node 3 has no TLS",
                              as_root({"tls", "require"}, admin(0) + "," + admin(1) + ",http://" + admin(2))));
      }
      issue(node, "100");
      deliver(node);
      cluster_.stop(node);
      ASSERT_TRUE(start(node, optional_tls(node)));
      ASSERT_TRUE(ends_with(0, "TLS: optional", as_root({"status"}, "https://" + admin(node))));
      ASSERT_TRUE(load_->await_acknowledged(50));
    }
    load_->use_tls(certs_);
    ASSERT_TRUE(load_->await_acknowledged(50));
    ASSERT_TRUE(ends_with(0, "requires TLS", as_root({"tls", "require"}, all())));
    ASSERT_TRUE(ends_with(0, "TLS: required;", as_root({"status"}, all())));
    ASSERT_TRUE(ends_with(2, "plain text on a TLS port", {KEEL_APP_KEELCTL, "status", "--admin", all()}));
  }

  void rotate_authority() {
    const std::string old = path("old");
    std::filesystem::copy(certs_, old);
    made({"cert", "add-authority", certs_});
    made({"cert", "user", certs_, "root", "--force"});
    for (std::size_t node = 0; node < 3; ++node)
      deliver(node);
    // A node that lets the new user's certificate in has read the new ca.crt.
    ASSERT_TRUE(ends_with(0, "", as_root({"tls", "status"}, all())));
    load_->use_tls(certs_);
    EXPECT_THAT(refusal({"cert", "drop-authority", certs_}), HasSubstr("node-1.crt, node-2.crt, node-3.crt."));
    ASSERT_NO_FATAL_FAILURE(renew_all("300"));
    made({"cert", "drop-authority", certs_});
    replace_file(old + "/ca.crt", text_of(certs_ + "/ca.crt") + text_of(old + "/ca.crt"));
    for (std::size_t node = 0; node < 3; ++node)
      deliver(node);
    for (std::size_t node = 0; node < 3; ++node)
      ASSERT_TRUE(
          ends_with(2, "wrong authority", {KEEL_APP_KEELCTL, "status", "--admin", admin(node), "--tls-dir", old}));
  }

  void replace_third_node() {
    issue(3, "300");
    deliver(3);
    for (const SteadyTime deadline = in(patience); !start(3, joined(optional_tls(3), {"--join", all()}));)
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    ASSERT_TRUE(says(cluster_.process(3), "node 4 has joined the cluster and has a vote"));
    ASSERT_TRUE(ends_with(0, "done", as_root({"remove", "3"}, admin(0))));
    cluster_.stop(2);
    ASSERT_TRUE(ends_with(0, "revoked: certificates of node 3", as_root({"tls", "status"}, admin(0))));
    ASSERT_TRUE(
        ends_with(0, "revoked, because that node was removed",
                  {"curl", "-sS", "--noproxy", "*", "--cacert", home(2) + "/ca.crt", "--cert", home(2) + "/node-3.crt",
                   "--key", home(2) + "/node-3.key", "https://" + admin(0) + "/join?id=3"}));
  }

  KeelkvCluster cluster_{4};
  std::optional<KeelkvLoad> load_;
  int versions_ = 0;
};

TEST_F(KeelkvTlsRotation, KeelctlAsksTheHolderWhetherAPeerDependsOnACertificate) {
  cluster_.found_with(3);
  for (std::size_t node = 0; node < 3; ++node) {
    issue(node, "100");
    deliver(node);
    ASSERT_TRUE(start(node, optional_tls(node)));
  }
  ASSERT_TRUE(ends_with(0, "requires TLS", as_root({"tls", "require"}, all())));
  std::filesystem::copy(certs_ + "/node-1.crt", path("old.crt"));
  made({"cert", "add-authority", certs_});
  issue(0, "200");
  deliver(1);
  deliver(0);
  ASSERT_TRUE(ends_with(0, "node 1 shows an older certificate", as_root({"tls", "status"}, all())));
  ASSERT_TRUE(ends_with(0, "", as_root({"transfer", "--to", "2"}, all())));
  ASSERT_TRUE(ends_with(0, R"("ready":true)", as_root({"status", "--json"}, admin(0))));
  const Words revoke = as_root({"cert", "revoke", path("old.crt")}, all());
  ASSERT_TRUE(ends_with(2, "still shows this certificate to node 3", revoke));
  deliver(2);
  EXPECT_TRUE(ends_with(0, "done", revoke));
  EXPECT_TRUE(ends_with(0, "node 1 is not in --admin", as_root({"cert", "revoke", path("old.crt")}, admin(1))));
}

TEST_F(KeelkvTlsRotation, TurnsTlsOnRotatesEverythingAndReplacesANodeUnderWrites) {
  cluster_.found_with(3);
  for (std::size_t node = 0; node < 3; ++node)
    ASSERT_TRUE(start(node, {}));
  load_.emplace(cluster_, 2);
  ASSERT_TRUE(load_->await_acknowledged(50));
  ASSERT_TRUE(cluster_.await_leader());
  ASSERT_NO_FATAL_FAILURE(turn_tls_on());
  ASSERT_NO_FATAL_FAILURE(renew_all("200"));
  ASSERT_NO_FATAL_FAILURE(rotate_authority());
  ASSERT_NO_FATAL_FAILURE(replace_third_node());
  ASSERT_TRUE(load_->await_acknowledged(50));
  load_->stop();
  std::cout << "longest pause: " << load_->totals().longest_pause.count() << " ms\n";

  // The checks speak plain text.
  const std::string members = admin(0) + "," + admin(1) + "," + admin(3);
  ASSERT_TRUE(ends_with(0, "accept plain text", as_root({"tls", "allow-plain"}, members)));
  ASSERT_TRUE(ends_with(0, "TLS: optional;", as_root({"status"}, members)));
  ASSERT_TRUE(cluster_.await_same_state());
  for (const std::size_t node : {0u, 1u, 3u})
    EXPECT_THAT(load_->missing_on(node), testing::IsEmpty());
}

class KeelkvTlsUsers : public KeelkvWithCertificates {
 protected:
  void SetUp() override {
    KeelkvWithCertificates::SetUp();
    made({"cert", "node", certs_, "--id", "1"});
    made({"cert", "user", certs_, "bob"});
    replace_file(password_, "open sesame\r\n");
    ASSERT_TRUE(cluster_.start(0, [] {}, {"--admin", admin(0), "--tls-dir", certs_}));
    ASSERT_TRUE(ends_with(0, "user alice: role admin, new password",
                          root({"user", "set", "alice", "--role", "Admin", "--new-password-file", password_})));
  }
  [[nodiscard]] Words root(const Words& words) const { return as_root(words, admin(0)); }
  [[nodiscard]] Words as(const std::string& user, const Words& words) const {
    return joined({KEEL_APP_KEELCTL, "--admin", admin(0), "--tls-dir", certs_, "--user", user}, words);
  }
  [[nodiscard]] Words curl(const Words& words) const {
    return joined({"curl", "-sS", "--noproxy", "*", "--cacert", certs_ + "/ca.crt", "https://" + admin(0) + "/status"},
                  words);
  }

  const std::string password_ = path("password");
  KeelkvCluster cluster_{1};
};

TEST_F(KeelkvTlsUsers, KeelctlPointsOutUnknownNamesForeignCertificatesAndBadFiles) {
  EXPECT_TRUE(ends_with(0, "was not in the list", root({"user", "set", "alcie", "--disable"})));
  made({"cert", "init", path("staging")});
  made({"cert", "user", path("staging"), "fay"});
  EXPECT_TRUE(ends_with(0, "no authority in ca.crt", root({"cert", "revoke", path("staging/user-fay.crt")})));
  EXPECT_EQ(run(root({"cert", "revoke", certs_ + "/user-bob.crt"})).err, "");
  EXPECT_EQ(run(root({"status"})).err, "");
  replace_file(certs_ + "/node-1.key", "");
  EXPECT_TRUE(ends_with(0, "may not start again", root({"tls", "status"})));
  EXPECT_THAT(run(root({"status", "--can-stop", "1"})).err, HasSubstr("may not start again"));
}

TEST_F(KeelkvTlsUsers, CurlAndKeelctlGetInWithACertificateOrAPassword) {
  const Words bob = curl({"--cert", certs_ + "/user-bob.crt", "--key", certs_ + "/user-bob.key"});
  EXPECT_TRUE(ends_with(0, R"("tls":"required")", bob));
  EXPECT_TRUE(ends_with(0, R"("tls":"required")", curl({"-u", "alice:open sesame"})));
  EXPECT_TRUE(ends_with(0, R"("code":"denied")", curl({"-u", "alice:wrong"})));
  EXPECT_TRUE(ends_with(0, "certificate or password is required", curl({})));
  EXPECT_TRUE(ends_with(0, R"({"name":"alice","role":"admin","enabled":true,"passwords":1,)",
                        as("alice", {"user", "list", "--json", "--password-file", password_})));
  EXPECT_TRUE(ends_with(2, "user bob has the role read, and this needs admin", as("bob", {"user", "list"})));
  EXPECT_THAT(refusal({"status", "--admin", admin(0), "--tls-dir", certs_}),
              HasSubstr("(bob, root): name one in --user"));

  EXPECT_TRUE(ends_with(0, "done", root({"cert", "revoke", certs_ + "/user-bob.crt"})));
  EXPECT_TRUE(ends_with(0, "certificate of user bob is revoked", bob));
  EXPECT_TRUE(ends_with(0, "done", root({"cert", "revoke", "--of-user", "bob", "--undo"})));
  EXPECT_TRUE(ends_with(0, "done", root({"user", "set", "bob", "--disable"})));
  EXPECT_TRUE(ends_with(2, "user bob is disabled", as("bob", {"status"})));
  EXPECT_TRUE(
      ends_with(2, "last administrator: add another one first, or use --force", root({"user", "remove", "alice"})));
  EXPECT_TRUE(ends_with(0, "done: user alice: ", root({"user", "remove", "alice", "--force"})));
  EXPECT_TRUE(ends_with(0, R"("code":"denied")", curl({"-u", "alice:open sesame"})));

  EXPECT_TRUE(ends_with(0, "was not in the list", root({"user", "remove", "alcie"})));
  replace_file(path("empty"), "\n");
  EXPECT_TRUE(ends_with(2, "--user only says who you are", root({"cert", "revoke"})));
  EXPECT_TRUE(ends_with(2, "names no node or user", root({"cert", "revoke", certs_ + "/ca.crt"})));
  EXPECT_TRUE(ends_with(2, "nothing to change", root({"user", "set", "eve"})));
  EXPECT_TRUE(ends_with(2, "did you mean 'write'", root({"user", "set", "eve", "--role", "writ"})));
  EXPECT_TRUE(ends_with(2, "a new one needs a role", root({"user", "set", "eve", "--enable"})));
  EXPECT_TRUE(ends_with(2, "is empty", root({"user", "set", "eve", "--new-password-file", path("empty")})));
}

TEST_F(KeelkvTlsUsers, ANewHoldOfANonMemberIsAChange) {
  EXPECT_TRUE(ends_with(0, "done: 9 none hold (revoked the certificates", root({"remove", "9", "--hold"})));
  EXPECT_TRUE(ends_with(0, "done: 9 none hold (already so; ", root({"remove", "9", "--hold"})));
}

TEST_F(KeelkvTlsUsers, RestoreWarnsOfARevokedCertificate) {
  made({"cert", "node", certs_, "--id", "9"});
  ASSERT_TRUE(ends_with(0, "done", root({"cert", "revoke", "--of-node", "9"})));
  ASSERT_TRUE(ends_with(0, "backup of", root({"backup", path("saved")})));
  for (const std::string id : {"1", "9"}) {
    const auto restored = run({KEEL_APP_KEELCTL, "restore", path("saved"), path("new-" + id), "--id", id, "--name",
                               "keelkv", "--cluster", id + "=127.0.0.1:1", "--tls-dir", certs_});
    EXPECT_EQ(restored.status, 0);
    EXPECT_EQ(restored.err.contains("is revoked"), id == "9") << restored.err;
  }
}

TEST_F(KeelkvTlsUsers, BackupsGoThroughBothPortsAndRestoreNeedsAFittingCertificate) {
  const std::string from = "rediss://localhost:" + std::to_string(cluster_.port(0));
  ASSERT_TRUE(ends_with(0, "done", root({"tls", "require"})));
  EXPECT_TRUE(ends_with(0, "backup of", root({"backup", path("1")})));
  EXPECT_TRUE(ends_with(0, "backup of", root({"backup", path("2"), "--from", from})));
  EXPECT_TRUE(
      ends_with(0, "backup of", as("alice", {"backup", path("3"), "--from", from, "--password-file", password_})));
  EXPECT_TRUE(ends_with(2, "NOPERM", as("bob", {"backup", path("4"), "--from", from})));
  cluster_.stop(0);

  EXPECT_THAT(made({"snapshot", "verify", path("2")}), HasSubstr("requires TLS; users alice (admin, password)"));
  const Words restore{"restore",   path("2"),       path("new"), "--id", "1",
                      "--cluster", "1=127.0.0.1:1", "--tls-dir", certs_};
  EXPECT_THAT(refusal(joined(restore, {"--name", "other"})), HasSubstr("wrong cluster"));
  EXPECT_THAT(refusal({"restore", path("2"), path("new"), "--id", "1", "--cluster", "1=127.0.0.1:1", "--name", "keelkv",
                       "--tls-mode", "required"}),
              HasSubstr("--tls-mode required needs --tls-dir"));
  EXPECT_THAT(made(joined(restore, {"--name", "keelkv", "--tls-mode", "optional"})), HasSubstr("It requires TLS"));
  EXPECT_THAT(made({"recover", cluster_.data(0), path("recovered"), "--yes", "keelkv", "--address", "127.0.0.1:1",
                    "--tls-dir", certs_}),
              AllOf(HasSubstr("users alice"), HasSubstr("It requires TLS"), Not(HasSubstr("scrypt"))));
}

using KeelctlCert = KeelkvWithCertificates;

TEST_F(KeelctlCert, RenewsOnlyWithForceAndKeepsHostsAndRole) {
  using std::filesystem::perms;
  const std::string hosts = "db1.example.com, localhost, 10.0.0.1, fe80::1, 127.0.0.1, ::1\n";
  EXPECT_THAT(made({"cert", "node", certs_, "--id", "1", "--host", "DB1.example.com:7101,", "10.0.0.1", "--host",
                    "[fe80::1]:1"}),
              HasSubstr(hosts));
  const std::string key = text_of(certs_ + "/node-1.key");
  EXPECT_THAT(refusal({"cert", "node", certs_, "--id", "1"}), HasSubstr("--force"));
  EXPECT_EQ(text_of(certs_ + "/node-1.key"), key);
  EXPECT_THAT(made({"cert", "node", certs_, "--id", "1", "--force"}), HasSubstr(hosts));
  EXPECT_THAT(made({"cert", "user", certs_, "root", "--force", "--days", "50y"}),
              AllOf(HasSubstr("root (admin)"), HasSubstr("when its authority expires")));
  EXPECT_EQ(std::filesystem::status(certs_).permissions(), perms::owner_all);
  for (const std::string name : {"ca", "node-1", "user-root"})
    EXPECT_EQ(std::filesystem::status(certs_ + "/" + name + ".key").permissions(),
              perms::owner_read | perms::owner_write);
  EXPECT_THAT(made({"cert", "check", certs_}), HasSubstr("hosts: " + hosts));

  EXPECT_THAT(refusal({"cert", "init", certs_}), HasSubstr("add-authority"));
  EXPECT_THAT(refusal({"cert", "user", certs_, "x/../../eve"}), HasSubstr("must not contain '/'"));
  EXPECT_THAT(refusal({"cert", "user", certs_, "eve", "--name", "other"}), HasSubstr("for the cluster 'keelkv'"));
  EXPECT_THAT(refusal({"cert", "node", certs_, "--id", "2", "--host", "10.0.0.300"}), HasSubstr("invalid host"));
  EXPECT_THAT(refusal({"cert", "node", path("nowhere"), "--id", "2"}), HasSubstr("keelctl cert init"));
  std::filesystem::rename(certs_ + "/ca.key", path("safe.key"));
  EXPECT_THAT(refusal({"cert", "user", certs_, "eve"}), HasSubstr("--ca-key"));
  made({"cert", "user", certs_, "eve", "--ca-key", path("safe.key")});
}

TEST_F(KeelctlCert, CheckNamesEachProblem) {
  const Authority other("keelkv", real_wall_time() - Authority::year);
  other.node(certs_, 2);
  made({"cert", "node", certs_, "--id", "3"});
  for (const std::string end : {".crt", ".key"})
    std::filesystem::rename(certs_ + "/node-3" + end, certs_ + "/node-4" + end);
  std::filesystem::permissions(certs_ + "/user-root.key", std::filesystem::perms::all);
  replace_file(certs_ + "/user-cut.crt", text_of(certs_ + "/ca.crt").substr(0, 200));
  Ended checked = keelctl({"cert", "check", certs_});
  EXPECT_EQ(checked.status, 1);
  EXPECT_THAT(checked.out, AllOf(HasSubstr("ca.crt: ok"), HasSubstr("wrong authority"), HasSubstr("wrong id"),
                                 HasSubstr("chmod 600 " + certs_ + "/user-root.key"), HasSubstr("cut off")));

  other.trust_in(path("late"));
  other.node(path("late"), 1, {real_wall_time() - std::chrono::days(360), Authority::year});
  checked = keelctl({"cert", "check", path("late"), "--json"});
  EXPECT_EQ(checked.status, 1);
  EXPECT_THAT(checked.out, HasSubstr(R"({"file":"node-1.crt","ok":false,"problems":["it expires soon)"));
}

TEST_F(KeelctlCert, CheckObjectsToAnEarlyCertificateAndToAKeyAmongTheAuthorities) {
  const Authority authority("keelkv");
  authority.node(path("early"), 1, {real_wall_time() + tls::backdating + std::chrono::minutes(9), Authority::year});
  replace_file(path("early/ca.crt"), text_of(certs_ + "/ca.key") + authority.certificate());
  EXPECT_THAT(
      keelctl({"cert", "check", path("early")}).out,
      AllOf(HasSubstr("problem: it is not yet valid"), HasSubstr("problem: line 1: a block of type PRIVATE KEY")));
}

TEST_F(KeelctlCert, GoesByTheRenewalOfAnAuthority) {
  const std::string renewed = text_of(certs_ + "/ca.crt");
  const Ended expired =
      run({"openssl", "x509", "-in", certs_ + "/ca.crt", "-signkey", certs_ + "/ca.key", "-days", "0"});
  ASSERT_EQ(expired.status, 0) << expired.err;
  replace_file(certs_ + "/ca.crt", expired.out + renewed);
  made({"cert", "node", certs_, "--id", "1"});
  EXPECT_THAT(made({"cert", "check", certs_}), HasSubstr("also has its renewal"));
}

TEST_F(KeelctlCert, FlagsThatWouldProtectNothingAreRefused) {
  const std::string secret = path("secret");
  replace_file(secret, "a-token-of-24-characters");
  EXPECT_THAT(refusal({"status", "--admin", "http://" + admin(0), "--tls-dir", certs_}),
              HasSubstr("--tls-dir has no effect"));
  EXPECT_THAT(refusal({"backup", path("b"), "--from", "redis://" + admin(0), "--tls-dir", certs_}),
              HasSubstr("--tls-dir has no effect"));
  EXPECT_THAT(
      keelctl({"status", "--admin", admin(0), "--token-file", secret, "--user", "a", "--password-file", secret}).err,
      HasSubstr("warning: --token-file has no effect"));
  EXPECT_THAT(
      run({"env", "KEELCTL_TLS_DIR=" + certs_, KEEL_APP_KEELCTL, "status", "--admin", "http://" + admin(0)}).err,
      Not(HasSubstr("no effect")));
}

TEST_F(KeelctlCert, SignsWithACompanysAuthorityAndNeverReplacesItsKey) {
  const std::string key = path("company.key");
  ASSERT_EQ(run({"openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=Company", "-keyout", key,
                 "-out", certs_ + "/ca.crt"})
                .status,
            0);
  EXPECT_THAT(refusal({"cert", "node", certs_, "--id", "1", "--ca-key", key}), HasSubstr("--name"));
  made({"cert", "node", certs_, "--id", "1", "--ca-key", key, "--name", "orders"});
  EXPECT_THAT(refusal({"cert", "add-authority", certs_, "--ca-key", key, "--name", "orders"}),
              HasSubstr("leaves its key alone"));
  made({"cert", "add-authority", certs_, "--ca-key", path("new.key"), "--name", "orders", "--force"});
  EXPECT_THAT(keelctl({"cert", "check", certs_}).out, HasSubstr("node-1.crt: ok"));
}

TEST_F(KeelctlCert, AnInterruptedRotationGoesOnWithTheKeyThatIsTrustedAlready) {
  const std::string old_key = text_of(certs_ + "/ca.key");
  replace_file(certs_ + "/ca.key.next", "cut off");
  made({"cert", "add-authority", certs_});
  const std::string new_key = text_of(certs_ + "/ca.key");
  const std::string bundle = text_of(certs_ + "/ca.crt");
  EXPECT_THAT(refusal({"cert", "add-authority", certs_}), HasSubstr("several authorities"));

  // As if it had stopped before its last step.
  replace_file(certs_ + "/ca.key", old_key);
  replace_file(certs_ + "/ca.key.next", new_key);
  EXPECT_THAT(refusal({"cert", "drop-authority", certs_, "--force"}), HasSubstr("was interrupted"));
  made({"cert", "add-authority", certs_});
  EXPECT_EQ(text_of(certs_ + "/ca.key"), new_key);
  EXPECT_EQ(text_of(certs_ + "/ca.crt"), bundle);
  EXPECT_TRUE(std::ranges::any_of(std::filesystem::directory_iterator(certs_),
                                  [&](const auto& file) { return text_of(file.path()).contains(old_key); }));
  EXPECT_THAT(refusal({"cert", "drop-authority", certs_}), HasSubstr("user-root.crt"));
  made({"cert", "drop-authority", certs_, "--force"});
  EXPECT_EQ(tls::read_certificates(text_of(certs_ + "/ca.crt")).value().size(), 1u);
}

}  // namespace
}  // namespace keel::test
