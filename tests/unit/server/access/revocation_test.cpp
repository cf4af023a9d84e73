// A revocation always succeeds, and holds despite full lists, restores and wrong clocks.
#include "core/raft/access_list.hpp"
#include "revoking_cluster.hpp"
#include "server/offline/survivor.hpp"

namespace keel::test {
namespace {

class Revoking : public RevokingCluster {
 protected:
  void edit(const std::function<void(AccessList&)>& change) {
    const auto changed = await<bool>([&](auto done) {
      servers_[0].process->host.editor().edit(
          [&](AccessList& access, WallTime) { return change(access), Result<void>(); }, 10s, std::move(done));
    });
    ASSERT_TRUE(changed) << changed.error().message;
  }
  // Makes a new last server of the data of the last one.
  void recover_as(std::uint64_t id) {
    Server& survivor = servers_.back();
    close(survivor);
    sim::SimPlatform reader(survivor.computer);
    const auto disk = reader.open_directory("data").value();
    SurvivorData data(*disk, reader.executor(), reader.runner());
    ASSERT_TRUE(data.open({}));
    Server& heir = add_server(id, 0);
    heir.options.join_through.clear();
    sim::SimPlatform writer(heir.computer);
    ASSERT_TRUE(recover_directory(writer, heir.options, data, {}, {}));
    start(heir);
  }
  bool lets_in(const Server& server, const Who& who) { return ask(server, who, "/status").starts_with("200 "); }
};

TEST_F(Revoking, AFullListTakesMoreUsersAndForgetsNone) {
  found(1);
  Server& server = servers_[0];
  const Who unseen = certified("root");
  const Who in_use = certified("job-0000-monitor");
  const Who removed = certified("job-0010");
  ASSERT_TRUE(lets_in(server, in_use));
  edit([&](AccessList& access) {
    for (int job = 0; job < 1500; ++job)
      remove_user(access, fmt::format("job-{:04}", job), now());
  });
  remove(server, "*");
  EXPECT_THAT(ask(server, removed, "/status"), HasSubstr("is revoked, with those of user job-001*"));
  EXPECT_TRUE(lets_in(server, unseen));
  EXPECT_TRUE(lets_in(server, in_use));
  EXPECT_TRUE(lets_in(server, certified("job-0010")));
  EXPECT_THAT(ask(server, with_token, "/revoke", R"({"user":"job-0010","undo":true})"), HasSubstr("was merged"));
  command(server, "/revoke", R"({"user":"job-001*","undo":true})");
  EXPECT_TRUE(lets_in(server, removed));
}

TEST(Revocations, MergingKeepsTheListValidAndEveryRevocationInForce) {
  Random random(1);
  Configuration members;
  members.format_level = format_with_histories;
  AccessList access;
  std::map<std::string, WallTime> revoked;
  for (int round = 1; round <= 12; ++round) {
    for (int count = 0; count < 300; ++count) {
      std::string name(1 + random.next() % max_user_name_bytes, 'a');
      for (std::size_t i = count % 2 == 0 ? 0 : name.size() - 1; i < name.size(); ++i)
        name[i] = "ab*z\xff"[random.next() % 5];
      revoke(access, {.user = name, .issued_until = revoked[name] = WallTime(round * 1s)});
    }
    fit_revocations(access, members);
    ASSERT_TRUE(validate(access)) << round;
  }
  for (const auto& [name, until] : revoked)
    ASSERT_GE(revoked_until(access, name), until) << name;
  EXPECT_EQ(revoked_until(access, "root"), WallTime::min());
}

TEST_F(Revoking, AFullListTakesMoreNodesAndForgetsNone) {
  found(3);
  const net::Proof third = proof_of(servers_[2]);
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  servers_[2].stop();
  settle();
  edit([&](AccessList& access) {
    for (std::size_t i = 0; i < max_revocations; ++i)
      revoke(access, {.node = NodeId(100 + i), .issued_until = now()});
  });
  EXPECT_FALSE(accepts(servers_[0], third));
  EXPECT_TRUE(accepts(servers_[0], proof_of(servers_[1])));
}

TEST_F(Revoking, AUserWhoDoesNotFitTheListIsShutOutAllTheSame) {
  found(1);
  const Who ann = certified("ann");
  edit([](AccessList& access) { put_user(access, {.name = "x", .rules = std::string(max_users_bytes - 9, 'r')}); });
  command(servers_[0], "/users", R"({"name":"ann","enabled":false})");
  EXPECT_FALSE(lets_in(servers_[0], ann));
  const Who bob = certified("bob");
  command(servers_[0], "/users", R"({"name":"bob","role":"none"})");
  EXPECT_FALSE(lets_in(servers_[0], bob));
}

TEST_F(Revoking, ARemovedNodeStaysOutAfterTwoRestoresAndARecovery) {
  found(3);
  const net::Proof third = proof_of(servers_[2]);
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  servers_[2].stop();
  settle();
  for (int round = 0; round < 2; ++round) {
    restore_elsewhere();
    EXPECT_FALSE(accepts(servers_.back(), third));
  }
  ASSERT_NO_FATAL_FAILURE(recover_as(3));
  EXPECT_FALSE(accepts(servers_.back(), third));
}

TEST(Revocations, AnEarlierHolderStaysOutWhileARestoredMemberLeaves) {
  AccessList access{.revoked = {{.node = NodeId(3), .issued_until = WallTime(1s), .removed_at = Index(10)}}};
  revoke_leaving(access, {.id = NodeId(3)}, WallTime(2s), Index(30));
  EXPECT_THAT(access.revoked, testing::Contains(Revocation{.node = NodeId(3), .issued_until = WallTime(1s)}));
}

TEST_F(Revoking, RemovalsRevokeWhileTlsIsOff) {
  found(3);
  for (Server& server : servers_) {
    server.options.tls = {.directory = {}, .mode = TlsMode::off};
    add_tuning(server.options, [](ReplicaSettings& settings) {
      settings.node.internal.revoke_until = nullptr;  // as in a Node that a program has assembled
    });
    start(server);
  }
  settle();
  const Who in_plain{.token = with_token.token, .is_plain = true};
  ask(servers_[0], in_plain, "/users", R"({"name":"ann","remove":true})");
  ask(servers_[0], in_plain, "/members", R"({"changes":"2 none"})");
  EXPECT_EQ(access_of(servers_[0]).revoked.size(), 3u) << "two revocations and a hold";
}

TEST_F(Revoking, ACertificateFromAClockThatIsAheadIsRevokedIfAnyMemberHasSeenIt) {
  found(3);
  for (const auto& [name, witness] : {std::pair{"ann", 0u}, {"ann", 0u}, {"bob", 1u}}) {
    const Who early = certified(name, UserRole::admin, 5min);
    ASSERT_TRUE(lets_in(servers_[witness], early));
    remove(servers_[0], name);
    run_for(200ms);
    for (const Server& server : servers_)
      EXPECT_FALSE(lets_in(server, early)) << name;
  }
  EXPECT_TRUE(lets_in(servers_[1], certified("bob", UserRole::admin, 5min)));
}

TEST_F(Revoking, AMissedCertificateIsRefusedBeforeTheRevocationIsExtended) {
  found(3);
  Server& follower = with_role(RoleName::follower);
  Server& leader = with_role(RoleName::leader);
  const Who early = certified("ann", UserRole::admin, 5min);
  ASSERT_TRUE(lets_in(follower, early));
  fabric_.cut(follower.computer.host, leader.computer.host);
  remove(leader, "ann");
  EXPECT_FALSE(lets_in(follower, early));
}

TEST_F(Revoking, RevokingAnOlderCertificateSparesANewOneFromAClockThatIsAhead) {
  found(1);
  const WallTime issued = now() + 4min;
  const Who renewed = certified("ann", UserRole::admin, 5min);
  ASSERT_TRUE(lets_in(servers_[0], renewed));
  edit([&](AccessList& access) { revoke(access, {.user = "ann", .issued_until = issued}); });
  EXPECT_TRUE(lets_in(servers_[0], renewed));
}

TEST_F(Revoking, ALeaderThatRemovesItselfRevokesItsCertificateFromAClockThatIsAhead) {
  found(3);
  Server& leader = with_role(RoleName::leader);
  renew(leader, authority_, tls::Validity{now() + 5min, Authority::year});
  run_for(3s);
  command(leader, "/members", fmt::format(R"({{"changes":"{} none"}})", leader.options.id));
  run_for(1s);
  EXPECT_FALSE(accepts(servers_[leader.options.id % 3], proof_of(leader)));
}

TEST_F(Revoking, TheRefusalOfABackdatedCertificateNamesItsStartOfValidity) {
  found(1);
  remove(servers_[0], "ann");
  const auto backdated = std::make_shared<net::Certificate>(*certified("ann").context->own());
  backdated->issued = backdated->valid_from;
  const auto caller = servers_[0].process->host.guard().identify({.proof = {true, backdated}}, {});
  ASSERT_FALSE(caller);
  EXPECT_THAT(caller.error().message, HasSubstr("valid from " + tls::time_text(backdated->valid_from)));
}

TEST_F(Revoking, EnablingAUserWhoHasOnlyACertificateNeedsARole) {
  found(1);
  const Who ann = certified("ann");
  command(servers_[0], "/users", R"({"name":"ann","enabled":false})");
  EXPECT_THAT(ask(servers_[0], with_token, "/users", R"({"name":"ann","enabled":true})"), HasSubstr("needs a role"));
  command(servers_[0], "/users", R"({"name":"ann","enabled":true,"role":"read"})");
  EXPECT_TRUE(lets_in(servers_[0], ann));
}

// What a server of 0.3 makes of the list.
bool is_refused_by_name(const AccessList& access, const std::string& name) {
  const User* user = access.find(name);
  return (user != nullptr && !user->is_enabled) || std::ranges::count(access.revoked, name, &Revocation::user) > 0;
}

TEST_F(Revoking, AtLevelTwoAFullListRefusesEveryUserByName) {
  found(1, at_level_two);
  Server& server = servers_[0];
  const Who ann = certified("ann");
  const Who bob = certified("bob");
  edit([&](AccessList& access) {
    for (int job = 0; job < 1100; ++job)
      remove_user(access, fmt::format("job-{}", job), now() - 1h);
  });
  remove(server, "ann");
  remove(server, "bob");
  command(server, "/users", R"({"name":"ann","role":"read","enabled":true})");
  EXPECT_FALSE(lets_in(server, ann)) << "a new user with the same name";
  EXPECT_TRUE(lets_in(server, certified("ann")));
  const Who renewed = certified("root");
  ASSERT_TRUE(lets_in(server, renewed));
  edit([&](AccessList& access) { revoke(access, {.user = "root", .issued_until = now() - 1min}); });
  EXPECT_TRUE(lets_in(server, renewed));
  const AccessList full = access_of(server);
  for (int job = 0; job < 1100; ++job)
    ASSERT_TRUE(is_refused_by_name(full, fmt::format("job-{}", job))) << job;

  command(server, "/members", R"({"settings":"format_level=3"})");
  remove(server, "ann");
  EXPECT_THAT(access_of(server).users, testing::IsEmpty());
  EXPECT_FALSE(lets_in(server, bob));
}

TEST_F(Revoking, AtLevelTwoAListedUserIsRemovedAlthoughBothListsAreFull) {
  found(1, at_level_two);
  edit([&](AccessList& access) {
    for (std::size_t job = 0; job < max_revocations; ++job)
      remove_user(access, fmt::format("job-{}", job), now() - 1h);
    access.users = {{.name = "a", .role = UserRole::read},
                    {.name = "x", .rules = std::string(max_users_bytes - 18, 'r')}};
  });
  remove(servers_[0], "a");
  EXPECT_TRUE(is_refused_by_name(access_of(servers_[0]), "a"));
  EXPECT_THAT(ask(servers_[0], with_token, "/revoke", R"({"user":"b"})"), HasSubstr("format level"));
}

TEST(Revocations, AtLevelTwoThoseOfNodesAreNotMerged) {
  Configuration members;
  members.format_level = format_with_directories;
  AccessList access;
  for (std::size_t id = 1; id <= max_revocations + 1; ++id)
    revoke(access, {.node = NodeId(id)});
  fit_revocations(access, members);
  EXPECT_TRUE(std::ranges::none_of(access.revoked, is_merged));
}

TEST_F(Revoking, ANodeWhoseClockIsBehindRemovesAListedUserWhomAnotherHasSeen) {
  found(3);
  const Who ann = certified("ann");
  ASSERT_TRUE(lets_in(servers_[1], ann));
  command(servers_[1], "/users", R"({"name":"ann","role":"read"})");
  edit([&](AccessList& access) { remove_user(access, "ann", now() - 2min); });
  run_for(200ms);
  for (const Server& server : servers_)
    EXPECT_FALSE(lets_in(server, ann));
  EXPECT_TRUE(lets_in(servers_[1], certified("ann")));
}

TEST_F(Revoking, ANodeThatHasMissedARemovalSparesTheUsersNewCertificate) {
  found(3);
  command(servers_[0], "/users", R"({"name":"ann","role":"read"})");
  run_for(1s);
  Server& lagging = with_role(RoleName::follower);
  deafen(lagging);
  remove(with_role(RoleName::leader), "ann");
  run_for(100ms);
  const Who ann = certified("ann");
  ASSERT_FALSE(status_of(lagging).not_ready);
  ASSERT_TRUE(lets_in(lagging, ann));
  heal_after(0s);
  run_for(3s);
  for (const Server& server : servers_)
    EXPECT_TRUE(lets_in(server, ann));
}

TEST_F(Revoking, TheRoleNoneReplacesRulesWithoutForce) {
  found(1);
  edit([](AccessList& access) { put_user(access, {.name = "ann", .role = UserRole::read, .rules = "+get"}); });
  command(servers_[0], "/users", R"({"name":"ann","role":"none"})");
  EXPECT_THAT(access_of(servers_[0]).users, testing::ElementsAre(User{.name = "ann"}));
}

TEST_F(Revoking, ARemovedNodeSaysWhyItIsNotReady) {
  found(3);
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  run_for(10s);
  EXPECT_THAT(ask(servers_[2], {}, "/ready"), HasSubstr("keelctl admit 3"));
}

TEST_F(Revoking, ANodeThatHasNoTlsYetRemovesAUserWhoHasOnlyACertificate) {
  found(3, [](ReplicaOptions& options) {
    options.tls.mode = TlsMode::optional;
    if (options.id == 1) options.tls = {};
  });
  const Who ann = certified("ann");
  ASSERT_TRUE(lets_in(servers_[1], ann));
  ask(servers_[0], {.token = with_token.token, .is_plain = true}, "/users", R"({"name":"ann","remove":true})");
  run_for(200ms);
  EXPECT_FALSE(lets_in(servers_[1], ann));
}

TEST_F(Revoking, ALeaderThatHasNoTlsYetRevokesTheMemberThatItRemoves) {
  found(3, [](ReplicaOptions& options) {
    options.tls.mode = TlsMode::optional;
    if (options.id == 1) options.tls = {};
  });
  const net::Proof third = proof_of(servers_[2]);
  command(servers_[1], "/transfer", R"({"to":1})");
  run_for(1s);
  ASSERT_EQ(with_role(RoleName::leader).options.id, 1u);
  command(servers_[1], "/members", R"({"changes":"3 none"})");
  run_for(1s);
  EXPECT_FALSE(accepts(servers_[1], third));
}

TEST_F(Revoking, RemovingANodeThatARecoveryLeftOutRevokesIt) {
  found(3);
  const net::Proof first = proof_of(servers_[0]);
  servers_[0].stop();
  servers_[1].stop();
  ASSERT_NO_FATAL_FAILURE(recover_as(3));
  settle();
  const Server& heir = servers_.back();
  ASSERT_TRUE(accepts(heir, first));
  EXPECT_THAT(ask(heir, with_token, "/members", R"({"changes":"1 none"})"), HasSubstr(R"("revoked":[1])"));
  EXPECT_FALSE(accepts(heir, first));
  run_for(1s);
  EXPECT_THAT(ask(heir, with_token, "/members", R"({"changes":"1 none"})"), HasSubstr(R"("changed":false)"));
}

TEST_F(Revoking, AMergedRevocationHoldsWhenItsIdIsAMemberAgain) {
  found(2);
  std::vector<net::Proof> removed;
  for (std::uint64_t id = 3; id <= 5; ++id) {
    authority_.node(tools_, id, for_a_year());
    const auto context = tls::load({.directory = tools_, .node = NodeId(id)}, now()).value();
    removed.push_back({true, std::make_shared<net::Certificate>(*context->own())});
  }
  run_for(1s);
  edit([&](AccessList& access) {
    for (std::uint64_t id = 3; id <= 5 + max_revocations; ++id)
      revoke(access, {.node = NodeId(id), .issued_until = now()});
  });
  command(servers_[0], "/members", R"({"changes":"4 learner 10.0.0.4:7101"})");
  run_for(1s);
  EXPECT_FALSE(accepts(servers_[0], removed[1]));
  EXPECT_TRUE(accepts(servers_[0], proof_of(servers_[1])));
  ASSERT_NO_FATAL_FAILURE(restore_elsewhere());
  EXPECT_FALSE(accepts(servers_.back(), removed[0]));
  ASSERT_NO_FATAL_FAILURE(recover_as(5));
  EXPECT_FALSE(accepts(servers_.back(), removed[2]));
}

TEST_F(Revoking, RemovingANonMemberRevokesItDespiteAnOlderRevocation) {
  found(3);
  command(servers_[0], "/revoke", R"({"node":4})");
  command(servers_[0], "/members", R"({"changes":"3 none"})");
  servers_[2].stop();
  settle();
  for (const std::uint64_t id : {3u, 4u}) {
    const Who node = certified_node(id);
    const std::string join = fmt::format("/join?id={}", id);
    ASSERT_THAT(ask(servers_[0], node, join), testing::StartsWith("200 "));
    EXPECT_THAT(ask(servers_[0], with_token, "/members", fmt::format(R"({{"changes":"{} none"}})", id)),
                HasSubstr(fmt::format(R"("revoked":[{}])", id)));
    EXPECT_THAT(ask(servers_[0], node, join), HasSubstr("is revoked"));
  }
  command(servers_[0], "/members", fmt::format(R"({{"changes":"{} none"}})", all_non_members.value()));
  EXPECT_EQ(access_of(servers_[0]).revoked.size(), 4u) << "two revocations and two holds";
}

TEST_F(Revoking, ANodeThatHasNoTlsYetRevokesANonMember) {
  found(2, [](ReplicaOptions& options) {
    options.tls.mode = TlsMode::optional;
    if (options.id == 1) options.tls = {};
  });
  const Who node = certified_node(4);
  EXPECT_THAT(ask(servers_[0], {.token = with_token.token, .is_plain = true}, "/members", R"({"changes":"4 none"})"),
              testing::StartsWith("200 "));
  run_for(1s);
  EXPECT_THAT(ask(servers_[1], node, "/join?id=4"), HasSubstr("is revoked"));
}

}  // namespace
}  // namespace keel::test
