// What operators do with TLS and users, while the cluster runs.
#include "core/raft/access_list.hpp"
#include "server/offline/restore.hpp"
#include "snapshot_bytes.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

class Operations : public VirtualCluster {
 protected:
  // Every 10 ms through the next running server, so most are forwarded.
  void keep_writing() {
    timeline_.post(0, timeline_.now() + 10ms, [this] { keep_writing(); });
    Server& server = servers_[++writes_ % servers_.size()];
    if (!server.process) return;
    server.calls().submit(std::to_string(writes_), 10s, [this, number = writes_](const Result<Applied>& done) {
      if (!done) return;
      acknowledged_.push_back(number);
      longest_pause_ = std::max(longest_pause_, timeline_.now() - last_write_.value_or(timeline_.now()));
      last_write_ = timeline_.now();
    });
  }
  void expect_nothing_lost() {
    const std::vector<std::size_t> so_far = acknowledged_;
    run_for(1s);
    EXPECT_GT(acknowledged_.size(), so_far.size());
    for (const Server& server : servers_) {
      if (!server.process) continue;
      const std::string state = *server.process->machine.save();
      std::size_t from = 0;
      for (const std::size_t number : so_far) {  // nearly in the order of the log
        from = state.find(fmt::format("\n{}\n", number), from - std::min<std::size_t>(from, 10'000));
        ASSERT_NE(from, std::string::npos) << number << " at " << server.computer.host;
      }
    }
  }
  [[nodiscard]] static bool is_all_encrypted(const Server& server) {
    return std::ranges::all_of(server.process->host.hub().stats().peers,
                               [](const TcpPeerStats& peer) { return peer.peer == nobody || peer.encrypted; });
  }
  Result<bool> change_user(Server& server, UserChange change) {
    return await<bool>([&](Completion<bool> done) {
      server.process->host.editor().change_user(std::move(change), 10s, std::move(done));
    });
  }
  static void plain(ReplicaOptions& options) { options.tls.directory.clear(); }

  std::size_t writes_ = 0;
  std::vector<std::size_t> acknowledged_;
  std::optional<sim::SimTime> last_write_;
  Duration longest_pause_{};
};

TEST_F(Operations, TlsIsTurnedOnRotatedAndANodeReplacedWithoutAPause) {
  found(3, plain);
  keep_writing();
  const Who in_plain{.token = with_token.token, .is_plain = true};
  for (Server& server : servers_) {
    EXPECT_THAT(ask(servers_[0], in_plain, "/tls", R"({"require":true})"),
                AllOf(HasSubstr("409 "), HasSubstr("does not use TLS yet")));
    close(server);
    server.options.tls = {certificates_of(server), TlsMode::optional};
    start(server);
    settle();
  }
  EXPECT_TRUE(std::ranges::all_of(servers_, is_all_encrypted)) << logs();
  EXPECT_THAT(ask(servers_[0], in_plain, "/status"),
              AllOf(HasSubstr(R"("tls":"optional")"), HasSubstr(R"("encrypted":true)")));
  command(servers_[1], "/tls", R"({"require":true})");
  run_for(1s);
  for (const Server& server : servers_)
    EXPECT_THAT(ask(server, in_plain, "/status"), HasSubstr("plain text on a TLS port"));
  const Term term = status_of(servers_[0]).raft.term;

  const auto everywhere = [&](const std::function<void(Server&)>& change) {
    for (Server& server : servers_) {
      change(server);
      run_for(1500ms);
    }
  };
  everywhere([&](Server& server) { renew(server, authority_); });
  const Authority next("shop", now());
  replace_file(tools_ / "ca.crt", authority_.certificate() + next.certificate());
  everywhere([&](Server& server) {
    replace_file(certificates_of(server) / "ca.crt", authority_.certificate() + next.certificate());
  });
  everywhere([&](Server& server) { renew(server, next); });
  everywhere([&](Server& server) { next.trust_in(certificates_of(server)); });
  next.trust_in(tools_);
  EXPECT_EQ(status_of(servers_[0]).raft.term, term) << "no election";

  Server& added = add_server(4, 0);
  next.trust_in(certificates_of(added));
  renew(added, next);
  added.options.admin.token_file.clear();  // its certificate is enough
  start(added);
  ASSERT_TRUE(run_until([&] { return added.log.contains("has a vote"); })) << logs();
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  close(servers_[2]);
  expect_nothing_lost();
  EXPECT_LT(longest_pause_, election_timeout / 4) << logs();
  EXPECT_THAT(logs(), Not(HasSubstr("closed the connection from node")))
      << "each link was renewed by the node that dials";
}

TEST_F(Operations, ANodeWithBadCertificatesStaysInTheClusterWhileTlsIsOptional) {
  found(2, plain);
  const Authority other("shop", now());
  other.trust_in(certificates_of(servers_[1]));
  renew(servers_[1], other);
  for (Server& server : servers_) {
    server.options.tls = {certificates_of(server), TlsMode::optional};
    start(server);
  }
  settle();
  EXPECT_THAT(servers_[0].log, AllOf(HasSubstr("wrong authority"), HasSubstr("plain text is still accepted")));
  EXPECT_FALSE(is_all_encrypted(servers_[0]));
  authority_.trust_in(certificates_of(servers_[1]));
  renew(servers_[1], authority_);
  run_for(5s);
  EXPECT_TRUE(std::ranges::all_of(servers_, is_all_encrypted)) << logs();
}

TEST_F(Operations, ANodeThatRequiresTlsNeverFallsBack) {
  found(2, plain);
  servers_[0].options.tls.directory = certificates_of(servers_[0]);
  start(servers_[0]);
  run_for(10s);
  for (const Server& server : servers_) {
    EXPECT_EQ(server.process->host.hub().stats().connections, 0u);
    EXPECT_THAT(status_of(server).not_ready.value().message, HasSubstr("TlsMode::optional"));
  }
  EXPECT_THAT(servers_[1].log, HasSubstr("it speaks TLS, and this node has no `TlsOptions::directory`"));
  EXPECT_THAT(servers_[1].log, Not(HasSubstr("refused this node"))) << "it has got no Hello";
}

TEST_F(Operations, AClusterFoundedWithTlsStartsWithoutItOnlyWhenTold) {
  found(1);
  Server& server = servers_[0];
  plain(server.options);
  const auto refused = try_start(server);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("this cluster requires TLS"));
  server.options.tls = {certificates_of(server), TlsMode::optional};
  start(server);
  const Who in_plain{.token = with_token.token, .is_plain = true};
  EXPECT_THAT(ask(server, in_plain, "/status"), HasSubstr("plain text on a TLS port"));
  server.options.tls.mode = TlsMode::off;
  start(server);
  EXPECT_THAT(ask(server, in_plain, "/tls", R"({"require":false})"), HasSubstr(R"("changed":true)"));
  server.options.tls = {};
  EXPECT_TRUE(try_start(server));
}

TEST_F(Operations, ARemovedMemberLearnsOfItAndNeedsANewCertificateToReturn) {
  found(3);
  // Its authority's clock is ahead, so the certificate seems to be from after the removal.
  renew(servers_[2], authority_, tls::Validity{now() + 5min, Authority::year});
  run_for(3s);
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  run_for(10s);
  EXPECT_FALSE(status_of(servers_[2]).is_member);
  for (const Server* server : {&servers_[0], &servers_[1]})
    EXPECT_FALSE(server->process->host.hub().certificate_issued(NodeId(3))) << logs();
  servers_[2].stop();
  command(servers_[0], "/members", R"({"changes":"3 admit"})");

  Server& again = add_server(3, 0);
  again.options.tls.directory = certificates_of(servers_[2]);
  const auto refused = try_start(again);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("is revoked, because that node was removed"));
  again.options.tls.directory = certificates_of(again);
  renew(again, authority_, tls::Validity{now() + 5min, Authority::year});
  start(again);
  ASSERT_TRUE(run_until([&] { return again.log.contains("has a vote"); })) << logs();

  const auto old = tls::load({.directory = certificates_of(servers_[2]), .node = NodeId(3)}, now()).value();
  const net::Proof proof{true, std::make_shared<net::Certificate>(*old->own())};
  EXPECT_FALSE(check_peer(proof, NodeId(3), servers_[0].process->host.guard().trust()))
      << "although node 3 is a member again";
}

TEST_F(Operations, ALeaderCanRemoveItself) {
  found(3);
  Server& leader = with_role(RoleName::leader);
  command(leader, "/members", fmt::format(R"({{"changes":"{} none"}})", leader.options.id));
  leader.stop();
  settle();
  EXPECT_THAT(access_of(with_role(RoleName::leader)).revoked,
              testing::Contains(testing::Field(&Revocation::node, NodeId(leader.options.id))));
}

TEST_F(Operations, TheCertificateOfARunningMemberIsRevokedOnlyAfterItsRenewal) {
  found(2);
  const std::string until_now = fmt::format(R"({{"node":2,"issued_until_ms":{}}})", now().time_since_epoch().count());
  for (const Server& server : servers_)
    EXPECT_THAT(ask(server, with_token, "/revoke", until_now), HasSubstr("give it a new one first"));
  run_for(1s);
  renew(servers_[1], authority_);
  run_for(2s);
  command(servers_[0], "/revoke", until_now);
  settle();
  command(servers_[0], "/revoke", R"({"node":2,"undo":true})");
  EXPECT_THAT(access_of(servers_[0]).revoked, testing::IsEmpty());
}

TEST_F(Operations, BadNewFilesKeepTheOldOnes) {
  found(1);
  Server& server = servers_[0];
  const auto directory = certificates_of(server);
  const Authority other("shop", now());
  const std::vector<std::pair<std::function<void()>, std::string>> rows = {
      {[&] { replace_file(directory / "node-1.crt", ""); }, "no certificate"},
      {[&] { replace_file(directory / "ca.crt", authority_.certificate().substr(0, 200)); }, "cut off"},
      {[&] { std::filesystem::remove(directory / "node-1.key"); }, "cannot read"},
      {[&] { authority_.node(tools_, 1), std::filesystem::rename(tools_ / "node-1.key", directory / "node-1.key"); },
       "not the key of"},
      {[&] {
         replace_file(directory / "node-1.crt",
                      authority_.certificate() + server.process->host.guard().context()->files().certificate.text);
       },
       "wrong order"},
      {[&] { other.trust_in(directory); }, "wrong authority"},
      {[&] { renew(server, authority_, tls::Validity{now() - 48h, 24h}); }, "expired"},
      {[&] { renew(server, authority_, tls::Validity{now() + 3h, 24h}); }, "not yet valid"},
      {[&] { authority_.write(directory / "node-1", {.cluster = "shop", .node = NodeId(2)}, for_a_year()); },
       "wrong id"},
      {[&] { authority_.write(directory / "node-1", {.cluster = "bank", .node = NodeId(1)}, for_a_year()); },
       "wrong cluster"},
      {[&] { replace_file(directory / "identities", "node one dns:a"); }, "identities: line 1"},
  };
  for (const auto& [spoil, why] : rows) {
    server.log.clear();
    spoil();
    run_for(5s);
    EXPECT_THAT(server.log, AllOf(HasSubstr("warn audit: keeping the certificates in use"), HasSubstr(why)));
    EXPECT_EQ(std::ranges::count(server.log, '\n'), 1) << server.log;
    EXPECT_THAT(ask(server, with_token, "/metrics"), HasSubstr("keel_credentials_stale 1")) << why;
    std::filesystem::remove_all(directory);
    authority_.trust_in(directory);
    renew(server, authority_);
    run_for(2s);
    EXPECT_THAT(ask(server, with_token, "/metrics"), HasSubstr("keel_credentials_stale 0")) << why;
  }
}

TEST_F(Operations, ExpiryIsAMetricAndAnEarlyWarning) {
  found(1);
  Server& server = servers_[0];
  const auto expires = std::chrono::floor<std::chrono::seconds>(now() + 100s).time_since_epoch().count();
  renew(server, authority_, tls::Validity{now(), 100s});
  run_for(75s);
  EXPECT_THAT(server.log, Not(HasSubstr("warn")));
  EXPECT_THAT(ask(server, with_token, "/metrics"),
              HasSubstr(fmt::format(R"(keel_tls_expiry_timestamp_seconds{{certificate="node"}} {})", expires)));
  run_for(10s);
  EXPECT_THAT(server.log, HasSubstr("node-1.crt expires at 2023-"));
}

TEST_F(Operations, AMemberIsCutOffWhenItsCertificateExpiresAndReturnsWithANewOne) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  renew(follower, authority_, tls::Validity{now(), 10s});
  run_for(12s);
  const Index last = status_of(follower).raft.last;
  keep_writing();
  run_for(2s);
  EXPECT_EQ(status_of(follower).raft.last, last);
  EXPECT_THAT(with_role(RoleName::leader).log, HasSubstr("expired at"));
  renew(follower, authority_);
  run_for(3s);
  expect_nothing_lost();
}

TEST_F(Operations, ChangesOfUsersFromAllMembersAtOnceAreAllMade) {
  found(3);
  std::size_t made = 0;
  for (std::size_t i = 0; i < 30; ++i) {
    servers_[i % 3].process->host.editor().change_user(
        {.name = fmt::format("user{}", i), .role = UserRole::read}, 30s,
        [&](const Result<bool>& changed) { made += changed == true ? 1 : 0; });
  }
  EXPECT_TRUE(run_until([&] { return made == 30; }));
  run_for(1s);
  for (const Server& server : servers_)
    EXPECT_EQ(access_of(server).users.size(), 30u);
  EXPECT_EQ(change_user(servers_[0], {.name = "user1", .role = UserRole::read}), false);
}

TEST_F(Operations, AChangeThatWasDelayedUndoesNoOther) {
  found(3);
  Server& leader = with_role(RoleName::leader);
  Server& follower = with_role(RoleName::follower);
  int attempts = 0;
  const auto add_late = [&](AccessList& access, WallTime) {
    if (++attempts == 1) fabric_.cut(follower.computer.host, leader.computer.host);
    put_user(access, {.name = "late"});
    return Result<void>();
  };
  std::optional<Result<bool>> late;
  follower.process->host.editor().edit(add_late, 10s, [&](Result<bool> changed) { late = std::move(changed); });
  ASSERT_TRUE(run_until([&] { return attempts == 1; }));
  EXPECT_EQ(change_user(leader, {.name = "early", .role = UserRole::read}), true);
  fabric_.heal(follower.computer.host, leader.computer.host);
  ASSERT_TRUE(run_until([&] { return late.has_value(); }));
  EXPECT_EQ(*late, true);
  EXPECT_EQ(access_of(leader).users.size(), 2u);
}

TEST_F(Operations, TheLastAdministratorStays) {
  found(1);
  Server& server = servers_[0];
  ASSERT_TRUE(change_user(server, {.name = "root", .role = UserRole::admin}));
  for (const UserChange& change : std::vector<UserChange>{{.name = "root", .remove = true},
                                                          {.name = "root", .role = UserRole::write},
                                                          {.name = "root", .is_enabled = false}}) {
    const auto refused = change_user(server, change);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, HasSubstr("the last administrator"));
  }
  EXPECT_TRUE(change_user(server, {.name = "root", .remove = true, .force = true}));
  for (const UserChange& bad : std::vector<UserChange>{{.name = ""},
                                                       {.name = "a b", .role = UserRole::read},
                                                       {.name = "typo", .password = ""},
                                                       {.name = "a", .role = UserRole::read, .password = "blank "}})
    EXPECT_EQ(change_user(server, bad).error().code, ErrorCode::invalid);
}

TEST(UserChanges, ARoleReplacesRulesOnlyByForce) {
  AccessList access{.users = {{.name = "shop", .rules = "~shop:* +@read"}}};
  EXPECT_FALSE(keel::apply(access, {.name = "shop", .role = UserRole::read}, "", true, {}));
  EXPECT_TRUE(keel::apply(access, {.name = "shop", .role = UserRole::read, .force = true}, "", true, {}));
  EXPECT_EQ(access.users[0].rules, "");
}

// The list is then larger than a file of the log.
TEST_F(Operations, TheLargestListSurvivesSnapshotsJoiningRestartsAndARestore) {
  found(2);
  Server& follower = with_role(RoleName::follower);
  const auto fill = [](std::size_t users) {
    return [users](AccessList& access, WallTime time) {
      for (std::size_t i = 0; i < users; ++i)
        put_user(
            access,
            {.name = fmt::format("{:04}", i), .password_hashes = {"$scrypt$hash"}, .rules = std::string(104, 'r')});
      for (std::size_t i = 0; i < max_revocations; ++i) {
        revoke(access, {.node = NodeId(100 + i), .issued_until = time});
        revoke(access, {.user = fmt::format("{:064}", i), .issued_until = time});
      }
      return Result<void>();
    };
  };
  const auto edit = [&](std::size_t users) {
    return await<bool>(
        [&](Completion<bool> done) { follower.process->host.editor().edit(fill(users), 10s, std::move(done)); });
  };
  EXPECT_THAT(edit(1025).error().message, HasSubstr("more than 128 KiB"));
  ASSERT_EQ(edit(1024), true) << logs();
  const AccessList full = access_of(follower);
  BackupInfo backup;
  for (Server& server : servers_) {
    for (int round = 0; round < 3; ++round) {
      GroupCore& group = server.process->host.group();
      ASSERT_TRUE(await<Applied>(
          [&](Completion<Applied> done) { group.calls().submit(std::string(70'000, 'x'), 10s, std::move(done)); }));
      backup =
          await<BackupInfo>([&](Completion<BackupInfo> done) { group.save_for_backup({}, std::move(done)); }).value();
    }
  }
  const SnapshotBytes state = must(await<SnapshotBytes>(
      [&](auto done) { servers_[1].group().read_backup(backup.snapshot.base.position.index, 0, std::move(done)); }));
  Server& added = add_server(3, 0);
  start(added);
  ASSERT_TRUE(run_until([&] { return added.log.contains("has a vote"); })) << logs();
  for (const char* path : {"/join?id=9", "/status", "/events", "/access"})
    EXPECT_THAT(ask(added, with_token, path),
                AllOf(HasSubstr("200 "), Not(HasSubstr("scrypt")), Not(HasSubstr("736372797074"))))
        << path;
  for (Server& server : servers_) {
    start(server);
    EXPECT_TRUE(access_of(server) == full);
  }
  settle();
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  EXPECT_THAT(access_of(with_role(RoleName::leader)).revoked,
              testing::Contains(testing::Field(&Revocation::node, NodeId(3))))
      << "a full list does not prevent a removal";

  Server& restored = add_server(1, 0);
  restored.options.join_through.clear();
  sim::SimPlatform tool(restored.computer);
  const auto made =
      restore_directory(tool, restored.options, backup, std::make_unique<ByteSource>(state, 1u << 20), {});
  ASSERT_TRUE(made) << made.error().message;
  start(restored);
  EXPECT_TRUE(access_of(restored) == full);
}

TEST_F(Operations, AMistypedAddressIsCorrectedOverTls) {
  Server& first = add_server(1, 3);
  Server& second = add_server(2, 3);
  Server& third = add_server(3, 3);
  first.options.members[3] = "10.0.0.33:7101";
  for (Server* server : {&first, &second, &third}) {
    server->options.start = Start::new_cluster;
    start(*server);
  }
  run_for(10s);
  EXPECT_TRUE(std::ranges::none_of(servers_, &Server::is_ready));
  EXPECT_THAT(first.log, HasSubstr("it has other first members"));
  first.options.members[3] = "10.0.0.3:7101";
  start(first);
  settle();
  EXPECT_THAT(first.log, HasSubstr("founding the cluster"));
  EXPECT_EQ(status_of(first).members->find(NodeId(3))->address, "10.0.0.3:7101");
}

class FarApart : public VirtualCluster {
 protected:
  FarApart() : VirtualCluster({.delay = 100ms}) {}
};

TEST_F(FarApart, MembersThatCanConnectInPlainTextCanWithTls) {
  found(2);
  EXPECT_TRUE(servers_[0].process->host.hub().certificate_issued(NodeId(2)));
}

}  // namespace
}  // namespace keel::test
