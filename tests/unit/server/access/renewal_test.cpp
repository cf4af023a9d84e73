// Renewals that work on their own node, and that a peer refuses. Node 3 is down, so the cluster needs nodes 1 and 2.
#include "company_certificate.hpp"
#include "seeds.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

class Renewals : public VirtualCluster {
 protected:
  void SetUp() override {
    found(3);
    servers_[2].stop();
    run_for(5s);
    settle();
  }
  Server& one() { return servers_[0]; }
  Server& two() { return servers_[1]; }
  void trust_also(Server& server, const std::string& more) {
    replace_file(certificates_of(server) / "ca.crt", authority_.certificate() + more);
  }
  void move_to(Server& server, const Authority& authority) {
    trust_also(server, authority.certificate());
    renew(server, authority);
    run_for(2s);
  }
  bool commits(Server& server, Duration timeout = 1s) {
    return await<Applied>([&](Completion<Applied> done) { server.calls().submit("x", timeout, std::move(done)); })
        .has_value();
  }
  bool serves() { return commits(one()) && commits(two()); }
  // Both directions must then connect anew.
  bool serves_after_restart_of(Server& server) {
    start(server);
    run_for(6s);
    return serves();
  }
  static std::size_t peers_behind(Server& server) { return server.process->host.guard().older().peers_behind(); }
  static bool shows_newest(Server& server, Server& peer) {
    return peer.process->host.hub().certificate_issued(NodeId(server.options.id)) ==
           server.process->host.guard().context()->own()->issued;
  }
  // The body of a request that revokes what node 1 has now.
  std::string revocation_of_one() {
    const WallTime issued = one().process->host.guard().context()->own()->issued;
    return fmt::format(R"({{"node":1,"issued_until_ms":{}}})", issued.time_since_epoch().count());
  }
  static std::string forced(const std::string& body) { return R"({"force":true,)" + body.substr(1); }

  const Authority next_{"shop", now()};
};

TEST_F(Renewals, APeerGetsTheOlderCertificateUntilItLearnsTheAuthority) {
  replace_file(tools_ / "ca.crt", authority_.certificate() + next_.certificate());
  move_to(one(), next_);
  ASSERT_TRUE(serves()) << logs();
  EXPECT_THAT(one().log, HasSubstr("warn audit: node 2 has not accepted"));
  EXPECT_THAT(ask(one(), with_token, "/metrics"),
              AllOf(HasSubstr("keel_tls_fallback_peers 1\n"), HasSubstr("keel_credentials_stale 1\n")));
  ASSERT_TRUE(serves_after_restart_of(two())) << logs();

  trust_also(two(), next_.certificate());
  run_for(5s);
  EXPECT_TRUE(shows_newest(one(), two()));
  EXPECT_THAT(one().log, HasSubstr("node 2 now accepts"));
  EXPECT_THAT(ask(one(), with_token, "/metrics"),
              AllOf(HasSubstr("keel_tls_fallback_peers 0\n"), HasSubstr("keel_credentials_stale 0\n")));
  EXPECT_THAT(logs(), Not(HasSubstr("correct the address")));

  trust_also(two(), "");
  run_for(5s);
  EXPECT_TRUE(serves()) << logs();
  EXPECT_FALSE(shows_newest(one(), two())) << "node 2 has dropped the new authority again";
}

TEST_F(Renewals, ManyInARowOnBothSidesKeepTheCertificatesThatWork) {
  for (int round = 0; round < 6; ++round) {
    move_to(one(), Authority("shop", now()));
    move_to(two(), Authority("shop", now()));
    ASSERT_TRUE(serves()) << logs();
  }
  move_to(two(), authority_);
  EXPECT_TRUE(serves_after_restart_of(two())) << logs();
}

TEST_F(Renewals, ManyInARowKeepACertificateForAPeerThatHasNotConnectedYet) {
  trust_also(two(), next_.certificate());
  start(one());
  for (int round = 0; round < 6; ++round)
    move_to(one(), next_);
  two().stop();
  start(servers_[2]);
  run_for(8s);
  EXPECT_TRUE(commits(servers_[2])) << logs();
}

TEST_F(Renewals, APeerMayLackTheNewNameOrKnowANamesakeOfTheAuthority) {
  const CompanyCertificate root({.subject = "CN=Root"}, now());
  const CompanyCertificate namesake({.subject = "CN=Root"}, now());
  trust_also(one(), root.pem());
  replace_file(certificates_of(one()) / "identities", "node 1 dns:db1\n");
  CompanyCertificate({.issuer = &root, .names = "DNS:db1"}, now()).put(certificates_of(one()) / "node-1");
  for (const CompanyCertificate* known : {&namesake, &root}) {
    trust_also(two(), known->pem());
    run_for(5s);
    ASSERT_TRUE(serves()) << logs();
    ASSERT_TRUE(serves_after_restart_of(two())) << logs();
    EXPECT_EQ(peers_behind(one()), 1u);
  }
  replace_file(certificates_of(two()) / "identities", "node 1 dns:db1\n");
  run_for(5s);
  EXPECT_TRUE(shows_newest(one(), two())) << logs();
}

TEST_F(Renewals, DroppingAnAuthorityShutsOutItsPeersUntilItIsPutBack) {
  move_to(one(), next_);
  next_.trust_in(certificates_of(one()));
  run_for(3s);
  EXPECT_FALSE(one().process->host.hub().certificate_issued(NodeId(2)));
  EXPECT_FALSE(commits(one()));
  EXPECT_THAT(one().log, HasSubstr("is not in ca.crt any more"));
  trust_also(one(), next_.certificate());
  run_for(8s);
  EXPECT_TRUE(serves()) << logs();
}

TEST_F(Renewals, WithoutAUsableOlderCertificateOnlyTheWorkingConnectionsStay) {
  const Authority of_two("shop", now());
  trust_also(one(), of_two.certificate());
  move_to(two(), of_two);
  run_for(5s);
  replace_file(certificates_of(one()) / "ca.crt", of_two.certificate() + next_.certificate());
  renew(one(), next_);
  run_for(8s);
  EXPECT_TRUE(serves()) << logs();
  EXPECT_EQ(peers_behind(one()), 1u);
  EXPECT_FALSE(serves_after_restart_of(two())) << "node 1 has dropped the authority of its older certificate";
}

TEST_F(Renewals, AnOlderCertificateIsRevokedOnlyWhenNoPeerDependsOnIt) {
  replace_file(tools_ / "ca.crt", authority_.certificate() + next_.certificate());
  const std::string unused = revocation_of_one();
  move_to(one(), authority_);
  const std::string needed = revocation_of_one();
  move_to(one(), next_);
  ASSERT_THAT(ask(one(), with_token, "/revoke", needed), HasSubstr("still shows this certificate to node 2"));
  EXPECT_THAT(ask(two(), with_token, "/revoke", needed), HasSubstr("runs with this certificate"));
  command(one(), "/revoke", unused);
  trust_also(two(), next_.certificate());
  run_for(5s);
  command(one(), "/revoke", needed);
  EXPECT_TRUE(serves()) << logs();
}

TEST_F(Renewals, APeerThatIsDownPreventsNoRevocation) {
  replace_file(tools_ / "ca.crt", authority_.certificate() + next_.certificate());
  const std::string leaked = revocation_of_one();
  move_to(one(), next_);
  two().stop();
  trust_also(servers_[2], next_.certificate());
  start(servers_[2]);
  run_for(8s);
  EXPECT_THAT(ask(one(), with_token, "/metrics"),
              AllOf(HasSubstr("keel_tls_fallback_peers 0\n"), HasSubstr("keel_credentials_stale 1\n")));
  EXPECT_THAT(ask(one(), with_token, "/revoke", leaked), HasSubstr("still shows this certificate to node 2"));
  command(one(), "/revoke", forced(leaked));
  EXPECT_TRUE(commits(one())) << logs();
}

TEST_F(Renewals, WithinOneAuthorityARevocationNeedsNoForce) {
  for (const Server* through : {&one(), &two()}) {
    const std::string leaked = revocation_of_one();
    renew(one(), authority_);
    run_for(5s);
    command(*through, "/revoke", leaked);
  }
}

TEST_F(Renewals, NewFilesHelpWithoutALeaderWhenARevocationHasEndedAFallback) {
  Server& third = servers_[2];
  trust_also(third, next_.certificate());
  start(third);
  const std::string leaked = revocation_of_one();
  move_to(one(), next_);
  run_for(5s);
  command(third, "/revoke", leaked);
  third.stop();
  ASSERT_FALSE(serves_after_restart_of(two()));
  trust_also(two(), next_.certificate());
  run_for(6s);
  EXPECT_TRUE(serves()) << logs();
}

TEST_F(Renewals, OlderCertificatesAreTriedSeldomAfterAllWereRefused) {
  move_to(one(), next_);
  next_.trust_in(certificates_of(one()));
  run_for(3s);
  const auto refusals = [&] { return one().process->host.hub().counters(NodeId(2)).refused; };
  const auto before = refusals();
  run_for(2s);
  // Each of two links tries the newest certificates about five times per second.
  ASSERT_THAT(refusals() - before, AllOf(testing::Gt(8u), testing::Lt(40u)));

  // New files end the pause on both sides.
  trust_also(one(), next_.certificate());
  run_for(2s);
  EXPECT_TRUE(one().process->host.hub().certificate_issued(NodeId(2)));
  EXPECT_TRUE(two().process->host.hub().certificate_issued(NodeId(1)));
}

// Every node trusts the first authority throughout, and starts with a certificate from it.
TEST_F(Renewals, TheClusterServesInRandomRuns) {
  const std::array others{next_, Authority("shop", now()), Authority("shop", now())};
  const std::string all = others[0].certificate() + others[1].certificate() + others[2].certificate();
  replace_file(tools_ / "ca.crt", authority_.certificate() + all);
  const auto revoke_shown = [&](Server& server, Server& peer) {
    const WallTime issued = peer.process->host.hub().certificate_issued(NodeId(server.options.id)).value();
    return ask(
        server, with_token, "/revoke",
        fmt::format(R"({{"node":{},"issued_until_ms":{}}})", server.options.id, issued.time_since_epoch().count()));
  };
  Random random(1);
  for (std::uint64_t round = 0; round < seed_count(12); ++round) {
    Server& server = servers_[random.next() % 2];
    const Authority& issuer = others[random.next() % others.size()];
    const Authority& trusted = others[random.next() % others.size()];
    const bool restarts = random.next() % 5 == 0;
    trust_also(server, issuer.certificate() + trusted.certificate());
    renew(server, restarts ? authority_ : issuer);
    if (restarts) start(server);
    run_for(5s + random.below(Duration(1s)));
    ASSERT_TRUE(serves()) << round << logs();
    ASSERT_THAT(revoke_shown(server, &server == &one() ? two() : one()), testing::StartsWith("409 ")) << round;
  }
  trust_also(one(), all);
  trust_also(two(), all);
  run_for(6s);
  EXPECT_TRUE(shows_newest(one(), two()) && shows_newest(two(), one())) << logs();
  EXPECT_EQ(peers_behind(one()) + peers_behind(two()), 0u);
}

TEST_F(Renewals, TrialsLeaveTheWorkingConnectionsAlone) {
  const Term term = status_of(one()).raft.term;
  const auto connects = [&] {
    return one().process->host.hub().counters(NodeId(2)).connects +
           two().process->host.hub().counters(NodeId(1)).connects;
  };
  move_to(one(), next_);
  move_to(two(), Authority("shop", now()));
  const auto before = connects();
  run_for(20s);
  EXPECT_TRUE(serves());
  EXPECT_EQ(connects(), before);
  EXPECT_EQ(status_of(one()).raft.term, term);
}

}  // namespace
}  // namespace keel::test
