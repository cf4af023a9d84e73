// Users of hosts. The catalogue has the access list, and may lag on the host that leads a group.
#include "../../hosts/groups/virtual_backup.hpp"
#include "certificates.hpp"
#include "runtime/tls/directory.hpp"
#include "seeds.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class UsersOfHosts : public testing::Test, protected VirtualHosts {
 protected:
  // Group N is only on host N, and group 4 on all three.
  void SetUp() override {
    authority_.trust_in(folder_.path());
    found(3, [this](HostOptions& options) { certify(options); });
    for (std::uint64_t id = 1; id <= 3; ++id)
      ASSERT_TRUE(create({id, {id}}));
    ASSERT_TRUE(create({4, {1, 2, 3}}));
  }
  [[nodiscard]] WallTime wall_now() const { return office_.clock.wall_now(); }
  void certify(HostOptions& options, std::chrono::minutes ahead = {}) const {
    authority_.node(folder_.path(), options.id, {wall_now() + ahead, Authority::year}, {address_of(options.id)});
    options.tls.directory = folder_.path();
    options.tls.mode = mode_;
    options.authorize = [](const AccessRequest& request) { return request.caller.role != UserRole::read; };
  }
  WallTime issued_for(std::uint64_t id) { return host(id).core().guard().context()->own()->issued; }
  // Without a name, it has the token.
  Remote& client_of(const std::string& user) {
    if (!user.empty()) authority_.user(folder_.path(), user, UserRole::write, {wall_now(), Authority::year});
    const client::Credentials fixed{
        std::string(user.empty() ? sim::simulated_token : ""),
        tls::load({.directory = folder_.path(), .user = user, .is_anonymous = user.empty()}, wall_now()).value()};
    Remote& made = add_client(false);
    made.connector.use([fixed](WallTime, const client::Credentials&) { return client::Credentials(fixed); }, fixed,
                       net::Worker::Kind::at_once);
    // The router has copied the earlier credentials.
    std::destroy_at(&made.router);
    std::construct_at(&made.router, made.connector, made.platform.executor(), false, std::uint64_t{1});
    return made;
  }
  void shut_out(const std::string& user, std::uint64_t through) {
    const auto removed = wait<bool>([&](auto done) {
      host(through).core().editor().change_user({.name = user, .remove = true}, 20s, std::move(done));
    });
    ASSERT_TRUE(removed) << removed.error().message;
  }
  // Each change writes the whole list, which gets 1,000 revocations first. Returns how many of 40 removals succeed.
  int remove_users_with_full_disks(const std::vector<std::uint64_t>& full, std::uint64_t through) {
    const auto remove_jobs = [&](int first, int count) {
      const auto edit = [=](AccessList& access, WallTime time) {
        for (int job = first; job < first + count; ++job)
          remove_user(access, fmt::format("job-{}", job), time);
        return Result<void>();
      };
      const auto made = wait<bool>([&](auto done) { host(through).core().editor().edit(edit, 5s, std::move(done)); });
      if (!made) last_refusal_ = made.error().code;
      return made.has_value();
    };
    EXPECT_TRUE(remove_jobs(100, 1000));
    for (const std::uint64_t id : full)
      server(id).computer.media.set_capacity(server(id).computer.media.used_bytes());
    run_for(5s);
    int removed = 0;
    while (removed < 40 && remove_jobs(removed, 1))
      ++removed;
    for (const std::uint64_t id : full) {
      EXPECT_TRUE(runs(id)) << id;
      server(id).computer.media.set_capacity(1u << 30);
    }
    run_for(15s);
    return removed;
  }

  TlsMode mode_ = TlsMode::required;
  std::optional<ErrorCode> last_refusal_;
  TemporaryDirectory folder_;
  sim::Computer office_{environment(), "10.1.0.1", sim::Random(1)};
  const Authority authority_{"shop", wall_now()};
};

TEST_F(UsersOfHosts, AHostWhoseCatalogueLagsServesTokensButNoRemovedUser) {
  Remote& ann = client_of("ann");
  Remote& program = client_of("");
  ASSERT_EQ(add(ann, 3, "a"), "1");
  Consumer consumer = ann.follow(3, Index(), {});
  const auto next = [&] { return wait<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); }); };
  ASSERT_TRUE(next());
  set_isolated(3, true);
  shut_out("ann", 1);
  EXPECT_EQ(add(program, 3, "a"), "2");
  EXPECT_FALSE(next());
  EXPECT_NE(get(ann, 3, "a"), "2");
  add(ann, 3, "a");
  EXPECT_EQ(get(program, 3, "a"), "2");
}

TEST_F(UsersOfHosts, AHostThatLedTheCatalogueConfirmsItsListToo) {
  const std::uint64_t leader = host(1).core().group().node().raft().leader().value();
  Remote& ann = client_of("ann");
  ASSERT_EQ(add(ann, leader, "a"), "1");
  set_isolated(leader, true);
  add(ann, leader, "a", 500ms);
  EXPECT_EQ(get(leader, leader, "a"), "1");
}

TEST_F(UsersOfHosts, NothingThatIsSentAfterARemovalIsAppliedInRandomRuns) {
  Random random(1);
  for (std::uint64_t round = 0; round < seed_count(12); ++round) {
    const std::string name = fmt::format("user{}", round);
    Remote& user = client_of(name);
    const std::uint64_t victim = 1 + random.next() % 3;
    const std::uint64_t group = random.next() % 2 == 0 ? victim : 4;
    ASSERT_EQ(add(user, group, name), "1");
    set_isolated(victim, true);
    if (random.next() % 3 == 0) kill(victim);
    ASSERT_NO_FATAL_FAILURE(shut_out(name, 1 + victim % 3));
    if (!is_up(victim)) start(victim);
    later(random.below(Duration(3s)), [this, victim] { set_isolated(victim, false); });
    add(user, group, name, 4s);
    run_for(6s);
    ASSERT_EQ(get(victim, group, name), "1") << round;
  }
}

TEST_F(UsersOfHosts, ARemovalHoldsOnHostsThatJoinAndInGroupsThatAreRestoredInRandomRuns) {
  Random random(2);
  certify(add_server().options);
  for (std::uint64_t round = 0; round < seed_count(4); ++round) {
    const std::string name = fmt::format("user{}", round);
    Remote& user = client_of(name);
    ASSERT_EQ(add(user, 4, name), "1");
    VirtualBackup source(*this, 1 + random.next() % 3, 4, {});
    ASSERT_TRUE(write_backup(source, folder_.path() / name));
    kill(4);
    ASSERT_NO_FATAL_FAILURE(shut_out(name, 1 + random.next() % 3));
    ASSERT_NO_FATAL_FAILURE(join(4));
    later(random.below(Duration(100ms)), [this] { set_isolated(4, true); });
    add(user, 4, name, 2s);
    run_for(1s);
    set_isolated(4, false);
    run_for(10s);
    const std::uint64_t restored = 10 + round;
    const auto imported = wait<void>([&](auto done) {
      host(4).parts().imports.add({restored, {4}}, folder_.path() / name, {}, 20s, std::move(done));
    });
    ASSERT_TRUE(imported) << imported.error().message;
    add(user, restored, name, 2s);
    ASSERT_EQ(get(1, 4, name), "1");
    ASSERT_EQ(add(client_of("new-" + name), restored, name), "2");
    ASSERT_TRUE(remove(restored));
  }
}

TEST_F(UsersOfHosts, HostsTakeOnlyUsableRenewalsAndKeepServing) {
  const WallTime first = issued_for(1);
  const std::vector<std::function<void(std::uint64_t)>> renewals = {
      [&](std::uint64_t id) { replace_file(folder_.path() / fmt::format("node-{}.key", id), "no key"); },
      [&](std::uint64_t id) { certify(server(id).options, 65min); },
      [&](std::uint64_t id) { Authority("shop", wall_now()).node(folder_.path(), id, {wall_now(), Authority::year}); },
      [&](std::uint64_t id) { certify(server(id).options); }};
  for (std::size_t step = 1; step <= renewals.size(); ++step) {
    for (std::uint64_t id = 1; id <= 3; ++id)
      renewals[step - 1](id);
    run_for(3s);
    EXPECT_EQ(issued_for(1) != first, step == renewals.size()) << step;
    EXPECT_EQ(add(client_of("ann"), 4, "a"), std::to_string(step));
  }
  EXPECT_THAT(log, testing::HasSubstr("keeping the certificates in use"));
}

TEST_F(UsersOfHosts, AHostShowsItsOlderCertificateToAHostThatLacksTheNewAuthority) {
  const auto apart = folder_.path() / "apart";
  const Authority next("shop", wall_now());
  authority_.trust_in(apart);
  authority_.node(apart, 2, {wall_now(), Authority::year});
  server(2).options.tls.directory = apart;
  kill(2);
  kill(3);
  replace_file(folder_.path() / "ca.crt", authority_.certificate() + next.certificate());
  next.node(folder_.path(), 1, {wall_now(), Authority::year});
  run_for(3s);
  start(2);
  run_for(10s);
  ASSERT_EQ(add(2, 4, "a"), "1") << log;
  EXPECT_THAT(log, testing::HasSubstr("node 2 has not accepted"));
  replace_file(apart / "ca.crt", authority_.certificate() + next.certificate());
  run_for(5s);
  EXPECT_THAT(log, testing::HasSubstr("node 2 now accepts"));
  EXPECT_EQ(add(1, 4, "a"), "2");
}

TEST_F(UsersOfHosts, AWaitingConsumerIsJudgedByItsLoweredRole) {
  Consumer consumer = client_of("ann").follow(3, Index(), {.wait = 5s});
  std::optional<Result<FollowedBatch>> batch;
  consumer.next([&](auto result) { batch = std::move(result); });
  run_for(500ms);
  ASSERT_TRUE(wait<bool>([&](auto done) {
    host(1).core().editor().change_user({.name = "ann", .role = UserRole::read}, 20s, std::move(done));
  }));
  ASSERT_EQ(add(3, 3, "secret"), "1");
  ASSERT_TRUE(run_until([&] { return batch.has_value(); }));
  ASSERT_FALSE(*batch);
  EXPECT_EQ(batch->error().code, ErrorCode::denied);
}

TEST_F(UsersOfHosts, RemovalsUseTheReserveOfFullDisksAndStopNoHost) {
  EXPECT_GE(remove_users_with_full_disks({1, 2, 3}, 1), 15);
  EXPECT_EQ(last_refusal_, ErrorCode::overloaded);
  shut_out("ann", 1);
}

TEST_F(UsersOfHosts, RemovalsDoNotStopAFollowerWhoseDiskIsFull) {
  const std::uint64_t leader = host(1).core().group().node().raft().leader().value();
  const std::uint64_t follower = 1 + leader % 3;
  EXPECT_EQ(remove_users_with_full_disks({follower}, leader), 40);
  shut_out("ann", follower);
}

class HostsWithOptionalTls : public UsersOfHosts {
 protected:
  HostsWithOptionalTls() { mode_ = TlsMode::optional; }
  void require_tls(bool wanted) {
    const auto edit = [wanted](AccessList& access, WallTime) {
      access.requires_tls = wanted;
      return Result<void>();
    };
    ASSERT_TRUE(wait<bool>([&](auto done) { host(1).core().editor().edit(edit, 20s, std::move(done)); }));
    run_for(1s);
  }
};

TEST_F(HostsWithOptionalTls, AHostThatHasMissedRequiredTlsServesNoPlainClient) {
  Remote& plain = add_client(false);
  Remote& program = client_of("");
  ASSERT_EQ(add(plain, 3, "a"), "1");
  Consumer consumer = plain.follow(3, Index(), {});
  const auto next = [&] { return wait<FollowedBatch>([&](auto done) { consumer.next(std::move(done)); }); };
  ASSERT_TRUE(next());
  set_isolated(3, true);
  require_tls(true);
  EXPECT_EQ(add(program, 3, "a"), "2");
  EXPECT_FALSE(next());
  EXPECT_NE(get(plain, 3, "a"), "2");
  add(plain, 3, "a");
  EXPECT_EQ(get(program, 3, "a"), "2");
}

TEST_F(HostsWithOptionalTls, AHostLearnsThatPlainTextIsAllowedAgainAlthoughItRefusesTheLeader) {
  require_tls(true);
  kill(3);
  run_for(3s);
  require_tls(false);
  kill(1);
  server(1).options.tls = {};
  start(1);
  run_for(8s);
  Node& first = host(1).core().group().node();
  (void)wait<void>([&](auto done) { first.transfer_leadership(NodeId(1), std::move(done)); });
  ASSERT_EQ(first.raft().role(), RoleName::leader);
  start(3);
  run_for(10s);
  EXPECT_FALSE(host(3).core().guard().requires_tls());
  EXPECT_EQ(add(3, 4, "a"), "1");
}

}  // namespace
}  // namespace keel::test
