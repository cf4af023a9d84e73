// Files from a company's authority: what they may look like, and when new ones come into use.
#include "company_certificate.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

class CertificateFiles : public VirtualCluster {
 protected:
  using Order = CompanyCertificate::Order;

  [[nodiscard]] CompanyCertificate make(Order order) const { return {std::move(order), now()}; }
  [[nodiscard]] CompanyCertificate for_node(Order order = {}, std::uint64_t id = 1) const {
    if (order.issuer == nullptr) order.issuer = &root_;
    order.names = fmt::format("URI:keel://shop/node/{0},IP:10.0.0.{0}", id);
    return make(std::move(order));
  }
  [[nodiscard]] CompanyCertificate for_user(Order order = {}) const {
    if (order.issuer == nullptr) order.issuer = &root_;
    order.names = "URI:keel://shop/user/ann,URI:keel://shop/role/write";
    order.extensions[NID_ext_key_usage] = "clientAuth";
    return make(std::move(order));
  }
  // With one node, which trusts `root_` unless there is a bundle.
  Server& found_company(const std::string& bundle = {}, const Order& order = {}) {
    replace_file(tools_ / "ca.crt", root_.pem());
    found(1, [&](ReplicaOptions&) {
      replace_file(home_ / "ca.crt", bundle.empty() ? root_.pem() : bundle);
      for_node(order).put(own_);
    });
    return servers_[0];
  }
  // Trusts the node too.
  Who user_of(const CompanyCertificate& authority) {
    replace_file(tools_ / "ca.crt", root_.pem() + authority.pem());
    for_user({.issuer = &authority}).put(tools_ / "user-ann");
    return {.context = context_of({.certificate = "ann"})};
  }
  std::shared_ptr<const tls::Context> in_use() { return servers_[0].process->host.guard().context(); }
  std::string shown() { return in_use()->files().certificate.text; }
  std::string metrics() { return ask(servers_[0], with_token, "/metrics"); }

  template <class T>
  static std::string refusal_of(const Result<T>& result) {
    return result ? "accepted" : result.error().message;
  }
  static std::string replaced(std::string text, std::string_view from, std::string_view to) {
    for (std::size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
      text.replace(at, from.size(), to);
    return text;
  }

  const CompanyCertificate root_ = make({.subject = "CN=Root", .ends = 10 * Authority::year});
  const CompanyCertificate second_ = make({.subject = "CN=Second"});
  const std::filesystem::path home_ = folder_.path() / "10.0.0.1";
  const std::filesystem::path own_ = home_ / "node-1";
};

TEST_F(CertificateFiles, OneThatCannotServeIsNeitherReloadedNorStartedWith) {
  Server& server = found_company();
  const std::vector<std::pair<Order, std::string>> rows = {
      {{.curve = "secp256k1"}, "handshake fails with this certificate and its EC secp256k1 key"},
      {{.curve = "P-224"}, "handshake fails"},
      {{.curve = "P-192"}, "too small"},
      {{.extensions = {{NID_netscape_comment, std::string(40'000, 'x')}}}, "handshake fails"},
      {{.extensions = {{NID_ext_key_usage, "serverAuth"}}}, "not meant for this use"},
      {{.extensions = {{NID_ext_key_usage, "clientAuth"}}}, "not meant for this use"}};
  for (const auto& [order, why] : rows) {
    server.log.clear();
    for_node(order).put(own_);
    run_for(2s);
    EXPECT_THAT(server.log, AllOf(HasSubstr("keeping the certificates in use"), HasSubstr(why)));
    EXPECT_THAT(metrics(), HasSubstr("keel_credentials_stale 1\n")) << why;
    EXPECT_THAT(refusal_of(try_start(server)), AllOf(HasSubstr("node-1.crt: "), HasSubstr(why)));
    for_node({.curve = "P-384"}).put(own_);
    start(server);
  }
}

TEST_F(CertificateFiles, AHarmlessFlawStopsAReloadButNoStart) {
  Server& server = found_company();
  const std::vector<std::pair<std::function<void()>, std::string>> rows = {
      {[&] { for_node({.extensions = {{NID_key_usage, "keyAgreement"}}}).put(own_); }, "digitalSignature"},
      {[&] { for_node().put(own_, replaced(second_.pem(), "CERTIFICATE", "PUBLIC KEY")); }, "PUBLIC KEY"},
      {[&] { replace_file(home_ / "ca.crt", root_.pem() + second_.pem().substr(1)); }, "damaged"}};
  for (const auto& [spoil, why] : rows) {
    for_node().put(own_);
    start(server);
    server.log.clear();
    spoil();
    run_for(2s);
    EXPECT_THAT(std::exchange(server.log, {}), AllOf(HasSubstr("keeping the certificates in use"), HasSubstr(why)));
    ASSERT_EQ(refusal_of(try_start(server)), "accepted");
    EXPECT_THAT(server.log, HasSubstr(why));
    EXPECT_THAT(metrics(), HasSubstr("keel_credentials_stale 0\n")) << why;
  }
}

TEST_F(CertificateFiles, NoStartSkipsARevocationListOrTheCheckOfTheHolder) {
  Server& server = found_company();
  for_node({}, 2).put(own_, second_.pem().substr(1));
  EXPECT_THAT(refusal_of(try_start(server)), HasSubstr("wrong id"));
  for_node().put(own_);
  const std::string list = replaced(second_.pem(), "CERTIFICATE", "X509 CRL");
  for (const std::string& rest : {list, list.substr(1)}) {
    replace_file(home_ / "ca.crt", root_.pem() + rest);
    EXPECT_THAT(refusal_of(try_start(server)), HasSubstr("ca.crt: line"));
  }
}

TEST_F(CertificateFiles, AClientKeepsItsOwnWhileTheNewOneIsUnusableOrMissing) {
  const client::CredentialFiles files{.tls = {tools_}};
  const client::Credentials first{"", user_of(root_).context};
  const auto why_kept = [&] {
    const client::Credentials next = files.read(now(), first).value();
    return next.context == first.context ? next.problem.value().message : "replaced";
  };
  for_user({.curve = "secp256k1"}).put(tools_ / "user-ann");
  EXPECT_THAT(why_kept(), HasSubstr("handshake fails"));
  EXPECT_THAT(refusal_of(files.read(now())), HasSubstr("handshake fails"));
  std::filesystem::remove(tools_ / "user-ann.crt");
  EXPECT_THAT(why_kept(), HasSubstr("user-ann.crt is missing"));
  for_user({.begins = 5min}).put(tools_ / "user-ann");
  EXPECT_EQ(why_kept(), "replaced") << "nodes accept it already";
}

TEST_F(CertificateFiles, AnEarlyOneComesIntoUseWhenItsWholeChainIsValid) {
  Server& server = found_company();
  for (const bool is_authority_early : {false, true}) {
    const std::string old = shown();
    const auto issuing = make({.subject = "CN=Issuing", .issuer = &root_, .begins = is_authority_early ? 10s : 0s});
    for_node({.issuer = &issuing, .begins = is_authority_early ? 0s : 10s}).put(own_, issuing.pem());
    run_for(8s);
    EXPECT_EQ(shown(), old);
    EXPECT_THAT(server.log, HasSubstr("node-1.crt is not yet valid: it comes into use at"));
    run_for(4s);
    EXPECT_NE(shown(), old);
    EXPECT_THAT(server.log, HasSubstr("the certificate files are usable again"));
    EXPECT_THAT(metrics(), HasSubstr("keel_credentials_stale 0\n"));
  }
}

TEST_F(CertificateFiles, AnEarlyOneIsUsedIfThereIsNoOther) {
  Server& server = found_company({}, {.ends = 20s});
  const WallTime expires = in_use()->own()->expires;
  const auto early = for_node({.begins = 5min});
  early.put(own_);
  run_for(expires - now() - 1s);
  EXPECT_EQ(shown(), early.pem());
  server.log.clear();
  start(server);
  EXPECT_THAT(server.log, HasSubstr("clients other than Keel's refuse it until"));
}

TEST_F(CertificateFiles, ARevokedOneIsNotReloaded) {
  Server& server = found_company(root_.pem() + second_.pem());
  const std::string good = shown();
  command(server, "/revoke",
          fmt::format(R"({{"node":1,"issued_until_ms":{}}})", (now() - 24h).time_since_epoch().count()));
  for_node({.begins = -48h}).put(own_);
  replace_file(home_ / "ca.crt", root_.pem());
  run_for(2s);
  EXPECT_EQ(shown(), good);
  EXPECT_EQ(in_use()->authorities().size(), 1u);
  EXPECT_THAT(server.log, AllOf(HasSubstr("keeping the certificates in use"), HasSubstr("revoked")));
}

TEST_F(CertificateFiles, AnAuthorityIsDroppedWhileTheNodesOwnFilesAreBad) {
  Server& server = found_company(root_.pem() + second_.pem());
  const Who ann = user_of(second_);
  replace_file(home_ / "node-1.key", second_.key());
  run_for(2s);
  EXPECT_THAT(ask(server, ann, "/status"), HasSubstr("200 "));
  replace_file(home_ / "ca.crt", root_.pem());
  run_for(2s);
  EXPECT_THAT(ask(server, ann, "/status"), HasSubstr("wrong authority"));
  EXPECT_THAT(metrics(), HasSubstr("keel_credentials_stale 1\n"));
}

TEST_F(CertificateFiles, ARenewalThatLosesAHostIsReported) {
  Server& server = found_company();
  make({.issuer = &root_, .names = "URI:keel://shop/node/1"}).put(own_);
  run_for(2s);
  EXPECT_THAT(server.log, HasSubstr("node-1.crt no longer names ip:10.0.0.1"));
}

TEST_F(CertificateFiles, TheHoldersOwnMayBeTrustedInPlaceOfTheirAuthority) {
  const auto issuing = make({.subject = "CN=Issuing", .issuer = &root_});
  const std::array nodes{for_node({.issuer = &issuing}, 1), for_node({.issuer = &issuing}, 2),
                         make({.names = "URI:keel://shop/node/3"}), make({.names = "URI:keel://shop/node/4"})};
  const std::array<std::string, 4> chains{issuing.pem(), issuing.pem() + root_.pem(), "", ""};
  const tls::Files files{{"ca", nodes[0].pem()}, {"crt", nodes[0].pem() + chains[0]}, {"key", nodes[0].key()}, {}};
  const auto first = tls::Context::make(files, true, now()).value();
  ASSERT_EQ(first->verification().anchor.key, first->own()->key);
  ASSERT_NO_FATAL_FAILURE(found(4, [&](ReplicaOptions& options) {
    replace_file(options.tls.directory / "ca.crt", nodes[0].pem() + nodes[1].pem() + nodes[2].pem() + nodes[3].pem());
    nodes[options.id - 1].put(options.tls.directory / fmt::format("node-{}", options.id), chains[options.id - 1]);
  }));
  EXPECT_THAT(logs(), Not(HasSubstr("warn audit")));
  EXPECT_THAT(ask(servers_[0], user_of(issuing), "/status"), HasSubstr("wrong authority"));
}

TEST_F(CertificateFiles, ARenewedAuthorityRaisesNoAlarm) {
  Server& server = found_company();
  const auto expires = std::chrono::floor<std::chrono::seconds>(in_use()->verification().anchor.expires);
  for (const auto ends : {-24h, 24h}) {
    const auto old = make({.subject = "CN=Root", .begins = -Authority::year, .ends = ends, .with_key_of = &root_});
    for (const std::string& bundle : {old.pem() + root_.pem(), root_.pem() + old.pem()}) {
      replace_file(home_ / "ca.crt", bundle);
      run_for(3s);
      EXPECT_THAT(metrics(),
                  HasSubstr(fmt::format(R"({{certificate="authority"}} {})", expires.time_since_epoch().count())));
    }
  }
  EXPECT_THAT(server.log, Not(HasSubstr("warn")));
}

TEST_F(CertificateFiles, ARenewedAuthorityCountsOnceItIsValid) {
  found_company(make({.subject = "CN=Root", .ends = 1h, .with_key_of = &root_}).pem() +
                make({.subject = "CN=Root", .begins = 20s, .with_key_of = &root_}).pem());
  EXPECT_LT(in_use()->own()->expires, now() + 1h);
  run_for(22s);
  EXPECT_GT(in_use()->own()->expires, now() + 24h);
}

TEST_F(CertificateFiles, TwoAuthoritiesMayHaveOneName) {
  const auto namesake = make({.subject = "CN=Root"});
  Server& server = found_company(root_.pem() + namesake.pem());
  EXPECT_THAT(ask(server, user_of(namesake), "/status"), HasSubstr("200 "));
}

TEST_F(CertificateFiles, TrustSettingsAreObeyed) {
  Server& server = found_company(root_.pem() + second_.pem_for_clients(true));
  const auto client = connect(server, user_of(second_));
  EXPECT_EQ(call(*client, client::RequestKind::command), "done");
  replace_file(home_ / "ca.crt", root_.pem() + second_.pem_for_clients(false));
  run_for(2s);
  EXPECT_NE(call(*client, client::RequestKind::command), "done");
  EXPECT_THAT(server.log, HasSubstr("excluded from this use by its trust settings"));
}

TEST_F(CertificateFiles, MayBePastedOrSavedByAnyEditor) {
  const auto node = for_node();
  const std::vector<std::pair<std::string, std::string>> changes = {
      {"\n", "\r"},
      {"\n", "\r\n"},
      {"\n", "\n    "},
      {"\n", " "},
      {"\n", ""},
      {"\n", "\n\n"},
      {" ", "\u00a0"},
      {"-----BEGIN", "\ufeff-----BEGIN"},
      {"-----BEGIN", "# -----BEGIN CERTIFICATE-----\nsubject=CN = x\n-----BEGIN"}};
  for (const auto& [from, to] : changes) {
    const tls::File both{"both", replaced(node.key() + node.pem(), from, to)};
    const auto made =
        tls::Context::make({{"ca", replaced(second_.pem() + root_.pem(), from, to)}, both, both, {}}, true, now());
    ASSERT_EQ(refusal_of(made), "accepted") << to;
    EXPECT_EQ((*made)->authorities().size(), 2u) << to;
  }
}

TEST_F(CertificateFiles, NoPartOfABundleIsSkippedInSilence) {
  const std::string first = root_.pem();
  const std::string next = second_.pem();
  const std::vector<std::pair<std::string, std::string>> rows = {
      {replaced(next, "CERTIFICATE", "X509 CRL"), "keelctl cert revoke"},
      {replaced(next, "CERTIFICATE", "PKCS7"), "openssl pkcs7"},
      {next.substr(1), "damaged"},
      {next.substr(0, 8), "cut off"},
      {next.substr(0, 20), "cut off"},
      {next.substr(0, 200) + "\n" + next, "cut off"},
      {next.substr(next.find('\n') + 1), "cut off"},
      {replaced(next, "-----", "\u2014\u2013"), "damaged"},
      {replaced(next, "MII", "M!I"), "damaged"},
      {replaced(next, "\n", "\\n"), "real line ends"},
      {"\x30\x82\x01\x10", "convert DER"}};
  const std::string place = fmt::format("line {}: ", std::ranges::count(first, '\n') + 1);
  for (const auto& [rest, why] : rows)
    EXPECT_THAT(refusal_of(tls::read_certificates(first + rest)), AllOf(HasSubstr(place), HasSubstr(why))) << rest;
}

TEST_F(CertificateFiles, OnlyTheMostSpecificCommonNameCounts) {
  const auto user_named = [&](const std::string& subject) {
    return tls::IdentityMap::parse("user * read cn:*")->of(tls::read_certificates(make({subject}).pem())->front()).user;
  };
  for (const char* subject :
       {"DC=com/DC=example/CN=Users/CN=bob", "CN=bob/CN=Users/DC=example/DC=com", "CN=Users/CN=bob", "CN=bob/O=Shop"})
    EXPECT_EQ(user_named(subject), "bob") << subject;
  EXPECT_EQ(user_named("O=Shop/CN=Users/CN=Not A User"), "");
  EXPECT_EQ(user_named("O=Shop/CN=Users/+CN=bob"), "");
}

}  // namespace
}  // namespace keel::test
