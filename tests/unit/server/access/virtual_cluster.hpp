// Whole replicas, their operator and their clients on virtual time, with real certificates in real files.
#pragma once

#include <optional>
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "certificates.hpp"
#include "client/connector.hpp"
#include "keel/port/simple_machine.hpp"
#include "replica_farm.hpp"
#include "runtime/machine/session_machine.hpp"
#include "server/group/invitation.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

// Keeps every command, a line each.
class Journal : public SimpleMachine {
 public:
  Reply execute(const Command& command) override {
    text_.append(command.text()).append("\n");
    return "done";
  }
  [[nodiscard]] std::optional<std::string> save() const override { return text_; }
  bool load(std::string_view state) override { return text_ = state, true; }

 private:
  std::string text_ = "\n";
};

class JournalMachine final : public Journal {
 public:
  explicit JournalMachine(bool has_sessions) : has_sessions_(has_sessions) {}
  StateMachine& outermost() { return has_sessions_ ? static_cast<StateMachine&>(sessions_) : *this; }

 private:
  bool has_sessions_;
  SessionMachine sessions_{*this};
};

// What a caller has. The files are in `VirtualCluster::tools_`.
struct Who {
  std::string certificate = {};  // a user's
  std::string token = {};
  std::string user = {};
  std::string password = {};
  bool is_plain = false;
  std::shared_ptr<const tls::Context> context = {};  // replaces `certificate`
};
inline const Who with_token{.token = std::string(sim::simulated_token)};

class VirtualCluster : public testing::Test, public ReplicaFarm<ReplicaServer<JournalMachine>> {
 protected:
  static constexpr Duration election_timeout = 1s;

  explicit VirtualCluster(net::MemoryFabric::Options wires = {})
      : ReplicaFarm({.make_machine = [this](auto&, auto&) { return std::make_unique<JournalMachine>(have_sessions_); },
                     .tune = [this](Server& server) { tune(server); },
                     .network = wires}) {
    authority_.trust_in(tools_);
  }
  ~VirtualCluster() override { kill_all(); }

  [[nodiscard]] WallTime now() const { return operator_.clock.wall_now(); }
  [[nodiscard]] tls::Validity for_a_year() const { return {now(), Authority::year}; }

  // Without `founders`, the server joins.
  Server& add_server(std::uint64_t id, std::size_t founders) {
    Server& server = add_next_server(id, ids_up_to(founders));
    if (founders == 0) server.options.join_through = {"10.0.0.1:9101", "10.0.0.2:9101"};
    return server;
  }
  [[nodiscard]] std::filesystem::path certificates_of(const Server& server) const {
    return folder_.path() / server.computer.host;
  }
  void renew(Server& server, const Authority& authority, std::optional<tls::Validity> validity = {}) const {
    authority.node(certificates_of(server), server.options.id, validity.value_or(for_a_year()), {server.computer.host});
  }

  // Founds a cluster; `change` may alter each founder's options.
  void found(std::size_t size, const std::function<void(ReplicaOptions&)>& change = {}) {
    start_founders(size, change);
    settle();
  }
  void settle() {
    const auto is_ready = [](const Server& each) { return !each.process || each.is_ready(); };
    ASSERT_TRUE(run_until([&] { return timeline_.steps() % 16 == 0 && std::ranges::all_of(servers_, is_ready); }))
        << logs();
    run_for(1s);
  }
  static NodeStatus status_of(const Server& server) { return server.node().status(); }
  static AccessList access_of(const Server& server) { return status_of(server).members->access; }
  Server& with_role(RoleName role) {
    return *std::ranges::find_if(servers_,
                                 [&](const Server& each) { return each.process && status_of(each).raft.role == role; });
  }

  [[nodiscard]] std::shared_ptr<const tls::Context> context_of(const Who& who) const {
    if (who.is_plain || who.context) return who.context;
    return tls::load({.directory = tools_, .user = who.certificate, .is_anonymous = who.certificate.empty()}, now())
        .value();
  }
  // "STATUS BODY", or "CODE: MESSAGE".
  std::string ask(const Server& server, const Who& who, std::string_view target,
                  std::optional<std::string_view> body = {}) {
    sim::SimPlatform tool(operator_);
    const std::string& host = server.computer.host;
    const AdminAddress address{
        .host = host, .port = "9101", .token = who.token, .user = who.user, .password = who.password};
    const auto reply =
        call_admin(tool, {address, protect_blocking(tool.executor(), context_of(who), host)}, target, body, 2min);
    if (!reply) return fmt::format("{}: {}", to_string(reply.error().code), reply.error().message);
    return fmt::format("{} {}", reply->status, reply->body);
  }
  void command(const Server& server, std::string_view target, std::string_view body) {
    ASSERT_THAT(ask(server, with_token, target, body), testing::StartsWith("200 ")) << logs();
  }

  // A keel::Client without its thread.
  struct Caller {
    Caller(sim::Computer& computer, const std::string& host)
        : platform(computer), connector(platform.network(), {.servers = {host + ":7201"}}, {.cluster = "shop"}) {}
    sim::SimPlatform platform;
    client::Connector connector;
  };
  std::unique_ptr<Caller> connect(const Server& server, const Who& who) {
    auto caller = std::make_unique<Caller>(operator_, server.computer.host);
    const std::string token = who.password.empty() ? who.token : client::token_of({who.user, who.password});
    caller->connector.use(
        [fixed = client::Credentials{token, context_of(who)}](WallTime, const client::Credentials&) { return fixed; },
        {}, net::Worker::Kind::at_once);
    return caller;
  }
  // The reply, or "CODE: MESSAGE".
  std::string call(Caller& caller, client::RequestKind kind, std::string body = "x") {
    const auto answer = await<client::Answer>([&](Completion<client::Answer> done) {
      caller.connector.call({.kind = kind, .body = std::move(body)}, 5s, std::move(done));
    });
    return answer ? answer->body : fmt::format("{}: {}", to_string(answer.error().code), answer.error().message);
  }

  bool have_sessions_ = false;
  TemporaryDirectory folder_;
  const std::filesystem::path tools_ = folder_.path() / "tools";
  sim::Computer operator_{environment_, "10.1.0.1", sim::Random(99)};
  const Authority authority_{"shop", now() - std::chrono::days(30)};

 private:
  // Each server has its own directory of certificates.
  void tune(Server& server) const {
    server.options.admin = {.listen = server.address(9101), .token_file = "token"};
    server.options.clients = {
        .listen = server.address(7201), .answer = [](std::string_view) { return "answer"; }, .token_file = "token"};
    server.options.tls.directory = certificates_of(server);
    authority_.trust_in(server.options.tls.directory);
    renew(server, authority_);
  }
};

}  // namespace keel::test
