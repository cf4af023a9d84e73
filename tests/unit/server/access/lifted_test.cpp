// Nodes that lag or join, and meet a restriction on peers that the cluster has lifted since.
#include <array>

#include "core/base/byte_text.hpp"
#include "revoking_cluster.hpp"

namespace keel::test {
namespace {

class Lifted : public RevokingCluster {
 protected:
  Server& node(std::size_t id) { return servers_[id - 1]; }
  void found_with_optional_tls(std::size_t size) {
    found(size, [](ReplicaOptions& options) { options.tls.mode = TlsMode::optional; });
  }
  void restart_without_tls(Server& server) {
    server.options.tls = {};
    start(server);
    run_for(3s);
    settle();
  }
  // A new node gets the log in several messages then.
  void write_much(Server& server) {
    for (int i = 0; i < 16; ++i) {
      ASSERT_TRUE(await<Applied>(
          [&](Completion<Applied> done) { server.calls().submit(std::string(500'000, 'x'), 5s, std::move(done)); }));
    }
  }
  bool gets_ready(Server& server) {
    start(server);
    return run_until([&] { return timeline_.steps() % 16 == 0 && !status_of(server).not_ready; }, 30s);
  }
  // The last node is down from then on.
  void miss_undo_of(const std::vector<std::size_t>& ids, Server& through) {
    for (const std::size_t id : ids)
      revoke_stopped(node(id), through);
    servers_.back().stop();
    for (const std::size_t id : ids)
      readmit(node(id), through);
  }
};

TEST_F(Lifted, ALeaderHandsOverUntilAMemberHasLearnedOfAnUndo) {
  found(7);
  miss_undo_of({1, 2}, node(3));
  make_leader(node(1));
  ASSERT_TRUE(gets_ready(node(7))) << logs();
  EXPECT_THAT(node(1).log, HasSubstr("node 7 keeps refusing this leader"));
  EXPECT_TRUE(accepts(node(7), proof_of(node(1))));
}

TEST_F(Lifted, SoDoesALeaderWithTheHighestPriority) {
  found(5);
  miss_undo_of({1}, node(3));
  command(node(3), "/members", R"({"changes":"1 priority=200"})");
  make_leader(node(1));
  EXPECT_TRUE(gets_ready(node(5))) << logs();
}

TEST_F(Lifted, ALeaderWithoutTlsHandsOverForAMemberThatStillRequiresIt) {
  found_with_optional_tls(3);
  command(node(1), "/tls", R"({"require":true})");
  run_for(1s);
  close(node(3));
  command(node(1), "/tls", R"({"require":false})");
  run_for(1s);
  restart_without_tls(node(1));
  make_leader(node(1));
  EXPECT_TRUE(gets_ready(node(3))) << logs();
}

TEST_F(Lifted, AMemberThatRefusesAllLeadersCausesFewElections) {
  found_with_optional_tls(3);
  restart_without_tls(node(1));
  restart_without_tls(node(2));
  node(3).options.tls.mode = TlsMode::required;
  start(node(3));
  run_for(50s);
  const Term term = status_of(node(1)).raft.term;
  run_for(40s);
  EXPECT_LE(status_of(node(1)).raft.term.value(), term.value() + 2);
}

TEST_F(Lifted, ARevokedMemberMovesNoLeadership) {
  found(5);
  miss_undo_of({1}, node(3));
  revoke_stopped(node(5), node(3));
  make_leader(node(1));
  start(node(5));
  run_for(8s);
  EXPECT_THAT(node(1).log, AllOf(HasSubstr("refuses this node"), Not(HasSubstr("keeps refusing"))));
}

TEST_F(Lifted, ANodeJoinsALeaderWhoseRevocationWasUndone) {
  found(3);
  revoke_stopped(node(1), node(2));
  write_much(node(2));
  readmit(node(1), node(2));
  make_leader(node(1));
  ASSERT_TRUE(gets_ready(add_server(4, 0))) << logs();
  EXPECT_THAT(node(4).log, Not(HasSubstr("is revoked")));

  // The invitation counts no longer.
  revoke_stopped(node(3), node(1));
  start(node(3));
  run_for(2s);
  EXPECT_FALSE(node(4).process->host.hub().certificate_issued(NodeId(3)));
}

TEST_F(Lifted, ANodeJoinsAnOnlyVoterThatHasGivenUpTls) {
  found(1);
  write_much(node(1));
  command(node(1), "/tls", R"({"require":false})");
  restart_without_tls(node(1));
  add_server(2, 0).options.tls.mode = TlsMode::optional;
  node(2).options.join_through = {node(1).address(9101)};  // a joiner lists only others
  EXPECT_TRUE(gets_ready(node(2))) << logs();
}

TEST_F(Lifted, AJoiningNodeSendsNoPlainTextToAPortWithTlsThatRefusesIt) {
  found(3);
  Server& twin = add_server(3, 0);
  twin.options.tls.mode = TlsMode::optional;
  const auto started = try_start(twin);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::exists);
  EXPECT_THAT(started.error().message + logs(), Not(HasSubstr("plain text")));
}

TEST_F(Lifted, AJoiningNodeSendsNoTokenAfterAHandshakeThatWasOnlyCutOff) {
  sim::SimPlatform balancer(operator_);
  std::vector<std::unique_ptr<net::Stream>> streams;
  std::string received;
  const auto listener = balancer.network().listen(
      {operator_.host, 9101}, {[&](std::unique_ptr<net::Stream> stream) {
        streams.push_back(std::move(stream));
        streams.back()->when_readable([&, number = streams.size() - 1] {
          std::array<std::byte, 4096> bytes{};
          received += as_text(std::span(bytes).first(streams[number]->read(bytes).value_or(0)));
          balancer.executor().post([&, number] { streams[number].reset(); });
        });
      }});
  ASSERT_TRUE(listener);
  Server& added = add_server(2, 0);
  added.options.tls.mode = TlsMode::optional;
  added.options.join_through = {operator_.host + ":9101"};
  EXPECT_FALSE(try_start(added));
  EXPECT_THAT(received, AllOf(HasSubstr("GET /health"), Not(HasSubstr(with_token.token))));
}

TEST_F(Lifted, AJoiningNodeRefusesRevokedAndPlainPeersBeforeItHasTheLog) {
  found(3);
  const net::Proof leaked = proof_of(node(3));
  revoke_stopped(node(3), node(1));
  Server& added = add_server(4, 0);
  added.options.tls.mode = TlsMode::optional;
  added.options.listen = "10.0.0.4:7999";  // where no leader looks for it
  start(added);
  run_for(2s);
  ASSERT_EQ(access_of(added), AccessList());
  EXPECT_FALSE(added.process->host.hub().check_proof(leaked, NodeId(3)));
  EXPECT_FALSE(added.process->host.hub().check_proof({}, NodeId(1)));
  EXPECT_TRUE(added.process->host.hub().check_proof(proof_of(node(1)), NodeId(1)));
}

TEST_F(Lifted, AnInvitationHasRestrictionsOnlyOnRequestAndNamesNoUser) {
  found(1);
  command(node(1), "/users", R"({"name":"ann","role":"read"})");
  remove(node(1), "bob");
  EXPECT_THAT(ask(node(1), with_token, "/join"), Not(HasSubstr("restrictions")));
  const auto invitation = Invitation::parse(ask(node(1), with_token, "/join?restrictions=1").substr(4));
  EXPECT_EQ(invitation.value().members.access, AccessList{.requires_tls = true});
}

}  // namespace
}  // namespace keel::test
