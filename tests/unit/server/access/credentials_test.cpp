// Each kind of credential, on each port and for each operation.
#include "keel/wire/handshake.hpp"
#include "runtime/tls/tls_stream.hpp"
#include "virtual_cluster.hpp"

namespace keel::test {
namespace {

class Credentials : public VirtualCluster {
 protected:
  // Sends a Hello as this node, and returns the reason of the refusal, or "welcome".
  std::string greet(const Server& server, const Who& who, std::uint64_t id) {
    sim::SimPlatform tool(operator_);
    auto stream = tool.network().connect({{server.computer.host, 7101}});
    if (const auto protect = protect_blocking(tool.executor(), context_of(who), {}))
      stream = protect(std::move(stream));
    wire::Hello hello = server.process->host.hub().options().self;
    hello.node = NodeId(id);
    hello.address = "10.1.0.1:7101";
    const auto bytes = wire::encode(hello);
    const ByteView piece = bytes;
    run_for(20ms);
    if (const auto written = stream->write(std::span(&piece, 1)); !written) return written.error().message;
    run_for(20ms);
    std::vector<std::byte> answer(wire::max_hello_bytes);
    if (const auto read = stream->read(answer); !read) return read.error().message;
    answer.resize(wire::handshake_size(answer).value());
    const std::string reason = wire::decode_welcome(answer).value().reason;
    return reason.empty() ? "welcome" : reason;
  }

  // A certificate that `tls::load` would not take, for a caller who trusts this cluster.
  Who holding(const Authority& authority, const tls::Identity& identity, tls::Validity validity) {
    const auto directory = folder_.path() / fmt::format("holder-{}", ++holders_);
    replace_file(directory / "ca.crt", authority_.certificate() + authority.certificate());
    authority.write(directory / "tls", identity, validity);
    return {.context = tls::load({.directory = directory}, validity.now).value()};
  }
  Who holding(const tls::Identity& identity) { return holding(authority_, identity, {now() - 1s, Authority::year}); }
  Who user(const std::string& name, UserRole role) { return holding({.cluster = "shop", .user = name, .role = role}); }
  Who node(std::uint64_t id) { return holding({.cluster = "shop", .node = NodeId(id)}); }

  int holders_ = 0;
};

TEST_F(Credentials, EachKindGetsWhatItsRoleAllowsOnEveryPort) {
  found(1);
  Server& server = servers_[0];
  const tls::Identity root{.cluster = "shop", .user = "root", .role = UserRole::admin};
  const Who revoked = user("gone", UserRole::admin);
  command(server, "/users", R"({"name":"wanda","role":"write","password":"wanda's password"})");
  command(server, "/users", R"({"name":"demoted","role":"read"})");
  command(server, "/users", R"({"name":"stripped","role":"none"})");
  command(server, "/users", R"({"name":"off","enabled":false})");
  command(server, "/users", R"({"name":"gone","remove":true})");
  command(server, "/revoke", R"({"node":8})");
  const auto with = [](Who who, const Who& more) {
    who.token = more.token;
    return who;
  };

  struct Row {
    std::string name;
    Who who;
    // h: /health, r: /status, a: /transfer and /access, j: /join as node 7; q: query, c: command; p: peer 7
    std::string may;
    std::string why;  // of the refusals on the admin port, in the answer and in the audit log
  };
  const std::vector<Row> rows = {
      {"plain text", {.token = with_token.token, .is_plain = true}, "", "plain text on a TLS port"},
      {"anonymous", {}, "h", "a token is required"},
      {"token", with_token, "hrajqc", ""},
      {"wrong token", {.token = "not-the-token-at-all"}, "h", "the token is wrong"},
      {"reader", user("rita", UserRole::read), "hrq", "has the role read, and this needs admin"},
      {"writer", user("will", UserRole::write), "hrqc", "has the role write, and this needs admin"},
      {"administrator", holding(root), "hrajqc", ""},
      {"no role", user("nell", UserRole::none), "h", "has the role none"},
      {"demoted", user("demoted", UserRole::admin), "hrq", "has the role read"},
      {"stripped", user("stripped", UserRole::admin), "h", "has the role none"},
      {"disabled", user("off", UserRole::admin), "h", "user off is disabled"},
      {"revoked", revoked, "h", "is revoked"},
      {"revoked, with the token", with(revoked, with_token), "h", "is revoked"},
      {"password", {.user = "wanda", .password = "wanda's password"}, "hrqc", "has the role write"},
      {"wrong password", {.user = "wanda", .password = "wanda's passwore"}, "h", "wrong user or password"},
      {"node", node(7), "hjp", "allows only joining"},
      {"node, with the token", with(node(7), with_token), "hjp", "allows only joining"},
      {"another node", node(9), "h", "allows only joining"},
      {"revoked node", holding(authority_, {.cluster = "shop", .node = NodeId(8)}, {now() - 1h, Authority::year}), "h",
       "is revoked"},
      {"nobody", holding({.cluster = "shop", .user = "x y"}), "h", "names no user"},
      {"wrong cluster", holding({.cluster = "bank", .user = "root", .role = UserRole::admin}), "", "wrong cluster"},
      {"wrong authority", holding(Authority("shop", now()), root, for_a_year()), "", "wrong authority"},
      {"expired", holding(authority_, root, {now() - 48h, 24h}), "", "expired"},
      {"not yet valid", holding(authority_, root, {now() + 3h, 24h}), "", "not yet valid"},
      {"from a clock that is ahead", holding(authority_, root, {now() + tls::backdating + 9min, 24h}), "hrajqc", ""},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    run_for(AuditLog::window);
    server.log.clear();
    std::string may;
    std::string refusals;
    const auto request = [&](std::string_view target, std::optional<std::string_view> body = {}) {
      const std::string answer = ask(server, row.who, target, body);
      if (!answer.starts_with("200 ")) refusals += answer;
      return answer.starts_with("200 ");
    };
    if (request("/health")) may += "h";
    if (request("/status")) may += "r";
    const bool administers = request("/transfer", R"({"to":1})");
    EXPECT_EQ(request("/access"), administers);
    if (administers) may += "a";
    if (request("/join?id=7")) may += "j";
    EXPECT_THAT(refusals, HasSubstr(row.why));
    if (row.name != "wrong cluster") {  // there the caller refuses first
      EXPECT_THAT(server.log, HasSubstr(row.why));
    }
    const auto client = connect(server, row.who);
    if (call(*client, client::RequestKind::read) == "answer") may += "q";
    if (call(*client, client::RequestKind::command, row.name) == "done") may += "c";
    EXPECT_EQ(server.process->machine.save()->contains("\n" + row.name + "\n"), row.may.contains('c'));
    if (greet(server, row.who, 7) == "welcome") may += "p";
    EXPECT_EQ(may, row.may) << refusals << server.log;
    EXPECT_THAT(server.log, AllOf(Not(HasSubstr("'s passwor")), Not(HasSubstr("token-")), Not(HasSubstr("$scrypt"))));
  }
}

TEST_F(Credentials, EveryPathNeedsItsRole) {
  found(1);
  const Who none = user("nell", UserRole::none);
  const Who writer = user("will", UserRole::write);
  for (const char* path : {"/status", "/redundancy", "/metrics", "/events", "/nowhere", "//health"})
    EXPECT_THAT(ask(servers_[0], none, path), testing::StartsWith("403 ")) << path;
  for (const char* path : {"/join", "/access"})
    EXPECT_THAT(ask(servers_[0], writer, path), testing::StartsWith("403 ")) << path;
  for (const char* path : {"/users", "/revoke", "/tls", "/transfer", "/members", "/verify", "/backup", "/backup/part"})
    EXPECT_THAT(ask(servers_[0], writer, path, "{}"),
                AllOf(testing::StartsWith("403 "), HasSubstr(R"("code":"denied")")))
        << path;
  for (const char* path : {"/", "/health", "/ready"})
    EXPECT_THAT(ask(servers_[0], {}, path), testing::StartsWith("200 ")) << path;
}

TEST_F(Credentials, ThePortForPeersSaysOnBothSidesWhyItRefuses) {
  found(1);
  Server& server = servers_[0];
  const Who foreign = holding({.cluster = "bank", .node = NodeId(7)});
  const std::vector<std::pair<Who, std::string>> rows = {
      {{.is_plain = true}, "plain text on a TLS port"},
      {{}, "certificate"},
      {user("root", UserRole::admin), "only nodes may use the port for peers"},
      {node(9), "wrong id: node 7 has the certificate of node 9"},
  };
  for (const auto& [who, why] : rows) {
    server.log.clear();
    EXPECT_THAT(greet(server, who, 7), HasSubstr(why));
    EXPECT_THAT(server.log, AllOf(HasSubstr("warn audit: refused 10.1.0.1:"), HasSubstr(why)));
  }
  const net::Proof proof{true, std::make_shared<net::Certificate>(*foreign.context->own())};
  EXPECT_THAT(check_peer(proof, NodeId(7), server.process->host.guard().trust()).error().message,
              HasSubstr("wrong cluster"));
}

TEST_F(Credentials, ANodeSendsNothingToAnotherThatPosesAsThePeer) {
  Server& first = add_server(1, 3);
  Server& poser = add_server(3, 3);  // on the machine of node 2
  poser.options.listen = "10.0.0.2:7101";
  poser.options.tune = [](ReplicaSettings& settings) { settings.tcp.self.node = NodeId(2); };
  start(first);
  start(poser);
  run_for(2s);
  EXPECT_THAT(first.log, HasSubstr("refused node 2 at 10.0.0.2:7101: wrong id"));
  EXPECT_EQ(first.process->host.hub().stats().peers.front().connects, 0u);
}

TEST_F(Credentials, ANodeMayOnlyAskForItsOwnJoin) {
  found(1);
  const Who seven = node(7);
  for (const char* body : {R"({"changes":"1 none"})", R"({"changes":"7 voter 10.0.0.7:7101"})",
                           R"({"changes":"8 10.0.0.7:7101 directory=ab"})", R"({"settings":"pre_vote=no"})",
                           R"({"changes":"7 10.0.0.7:7101 directory=ab","settings":"pre_vote=no"})",
                           R"({"changes":"7 10.0.0.7:7101 directory=ab priority=255"})",
                           R"({"changes":"7 10.0.0.7:7101 directory=ab, 1 learner"})"})
    EXPECT_THAT(ask(servers_[0], seven, "/members", body), testing::StartsWith("403 ")) << body;
  EXPECT_THAT(ask(servers_[0], seven, "/members", R"({"changes":"7 10.0.0.7:7101 directory=ab"})"),
              testing::StartsWith("200 "));
}

TEST_F(Credentials, ACallerChecksTheServersHostAndCluster) {
  found(1);
  Server& server = servers_[0];
  authority_.node(certificates_of(server), 1, for_a_year(), {"elsewhere.example"});
  run_for(2s);
  EXPECT_THAT(ask(server, with_token, "/status"),
              AllOf(HasSubstr("denied: "), HasSubstr("is for elsewhere.example, not for this host")));
  EXPECT_THAT(call(*connect(server, with_token), client::RequestKind::read), HasSubstr("not for this host"));
}

TEST_F(Credentials, NobodyIsLetInForBeingOnThisMachineOnceTlsIsRequired) {
  const Configuration configuration;
  const PortRules local{.token_role = UserRole::admin, .is_local = true};
  const Login login{.proof = {.is_encrypted = true}};
  EXPECT_EQ(caller_of(login, local, {nullptr, "shop", configuration, false, now()})->role, UserRole::admin);
  EXPECT_EQ(caller_of(login, local, {nullptr, "shop", configuration, true, now()})->role, UserRole::none);
  const PortRules remote{.token_role = UserRole::admin};
  EXPECT_EQ(caller_of(login, remote, {nullptr, "shop", configuration, false, now()})->role, UserRole::none);
}

TEST_F(Credentials, TheProgramCanRefuseWhatTheRoleAllows) {
  std::vector<std::string> asked;
  found(1, [&](ReplicaOptions& options) {
    options.authorize = [&](const AccessRequest& request) {
      asked.push_back(request.caller.user + " " + std::string(request.text));
      if (request.text == "throw") throw std::runtime_error("secret");
      return request.text != "forbidden" && request.text != "/metrics";
    };
  });
  const Who writer = user("will", UserRole::write);
  const auto client = connect(servers_[0], writer);
  EXPECT_EQ(call(*client, client::RequestKind::command, "allowed"), "done");
  EXPECT_THAT(call(*client, client::RequestKind::command, "forbidden"), testing::StartsWith("denied: "));
  EXPECT_THAT(call(*client, client::RequestKind::read, "throw"),
              AllOf(testing::StartsWith("denied: "), Not(HasSubstr("secret"))));
  EXPECT_THAT(ask(servers_[0], writer, "/metrics"), testing::StartsWith("403 "));
  EXPECT_THAT(ask(servers_[0], writer, "/transfer", "{}"), testing::StartsWith("403 "));
  EXPECT_THAT(asked, testing::ElementsAre("will allowed", "will forbidden", "will throw", "will /metrics"));
  EXPECT_EQ(servers_[0].process->machine.save(), "\nallowed\n");
}

TEST_F(Credentials, AnOpenConnectionIsJudgedAgain) {
  found(1);
  Server& server = servers_[0];
  command(server, "/users", R"({"name":"wanda","role":"write","password":"first"})");
  const Authority second("shop", now());
  replace_file(certificates_of(server) / "ca.crt", authority_.certificate() + second.certificate());
  run_for(2s);
  const tls::Identity will{.cluster = "shop", .user = "will", .role = UserRole::write};
  const std::vector<std::tuple<Who, std::function<void()>, std::string>> rows = {
      {holding(authority_, will, {now(), 30s}), [&] { run_for(30s); }, "expired"},
      {{.user = "wanda", .password = "first"},
       [&] { command(server, "/users", R"({"name":"wanda","password":"second"})"); },
       "another password"},
      {user("ulf", UserRole::write), [&] { command(server, "/revoke", R"({"user":"ulf"})"); }, "revoked"},
      {holding(second, will, for_a_year()), [&] { authority_.trust_in(certificates_of(server)); },
       "not in ca.crt any more"},
      {with_token, [&] { server.computer.tokens = {"another-token-altogether"}; }, "wrong token"},
  };
  for (const auto& [who, change, why] : rows) {
    const auto client = connect(server, who);
    EXPECT_EQ(call(*client, client::RequestKind::command), "done") << why;
    server.log.clear();
    change();
    run_for(2s);
    EXPECT_THAT(server.log, AllOf(HasSubstr("closing its connection: "), HasSubstr(why)));
    EXPECT_THAT(call(*client, client::RequestKind::command), HasSubstr("no server accepts this client")) << why;
    run_for(AuditLog::window);
  }
}

TEST_F(Credentials, ALoweredRoleCountsOnAnOpenConnection) {
  found(1);
  const auto client = connect(servers_[0], user("will", UserRole::write));
  EXPECT_EQ(call(*client, client::RequestKind::command), "done");
  command(servers_[0], "/users", R"({"name":"will","role":"read"})");
  EXPECT_THAT(call(*client, client::RequestKind::command), testing::StartsWith("denied: "));
  EXPECT_EQ(call(*client, client::RequestKind::read), "answer");
}

TEST_F(Credentials, APasswordForAProxyIsIgnoredInAClusterWithoutUsers) {
  found(1);
  Who reader = user("rita", UserRole::read);
  reader.user = reader.password = "proxy";
  EXPECT_THAT(ask(servers_[0], reader, "/status"), testing::StartsWith("200 "));
}

TEST_F(Credentials, TwoTokensWorkWhileClientsMove) {
  found(1);
  const Who next{.token = "the-token-that-comes-next"};
  servers_[0].computer.tokens.push_back(next.token);
  run_for(2s);
  for (const Who& who : {with_token, next})
    EXPECT_THAT(ask(servers_[0], who, "/status"), testing::StartsWith("200 "));
}

TEST_F(Credentials, RefusalsAreLoggedAtABoundedRateAndHideNoChange) {
  found(1);
  Server& server = servers_[0];
  run_for(AuditLog::window);
  server.log.clear();
  for (int host = 0; host < 100; ++host)
    server.process->host.guard().audit().refusal("the admin port", {fmt::format("10.2.0.{}", host), 1},
                                                 "a\nforged line");
  command(server, "/users", R"({"name":"ann","role":"read"})");
  run_for(AuditLog::window);
  EXPECT_THAT(server.log, AllOf(HasSubstr("10.2.0.9:"), Not(HasSubstr("10.2.0.10:")), HasSubstr("90 more refusals"),
                                HasSubstr("asks for /users for user ann"), HasSubstr("user ann is added: role read"),
                                Not(HasSubstr("\nforged"))));
}

TEST_F(Credentials, TheAuditLogShowsForcedRevocationsAndLocalBackups) {
  found(1);
  Server& server = servers_[0];
  for (const auto& [path, body] :
       {std::pair("/revoke", R"({"node":7,"force":true})"), {"/backup", R"({"local":true})"}}) {
    ask(server, with_token, path, body);
    EXPECT_THAT(server.log, HasSubstr(fmt::format("asks for {} {}", path, body)));
  }
}

}  // namespace
}  // namespace keel::test
