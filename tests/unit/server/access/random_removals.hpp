// Random runs: users lose their rights while nodes lag, restart, are replaced and are restored. No command that is sent after such a
// change was acknowledged may be applied.
#pragma once

#include "revoking_cluster.hpp"
#include "seeds.hpp"

namespace keel::test {

class RandomRemovals : public RevokingCluster, public testing::WithParamInterface<std::uint64_t> {
 protected:
  std::vector<Server*> running() {
    std::vector<Server*> all;
    for (Server& server : servers_) {
      if (server.process) all.push_back(&server);
    }
    return all;
  }
  Server& any_but(const Server* other = nullptr) {
    auto all = running();
    std::erase(all, other);
    return *all[random_.next() % all.size()];
  }
  virtual void send_everywhere(const Who& who, const std::string& text) {
    for (const Server* server : running())
      callers_.emplace_back(connect(*server, who))
          ->connector.call({.kind = client::RequestKind::command, .body = text}, 4s, [](auto) {});
  }

  // The outcome of an attempt may be unknown, so it is repeated until it is acknowledged.
  void shut_out(const std::string& name, const Server& through) {
    const std::vector<std::pair<std::string, std::string>> ways = {{"/users", R"("remove":true,"name")"},
                                                                   {"/users", R"("enabled":false,"name")"},
                                                                   {"/users", R"("role":"read","name")"},
                                                                   {"/revoke", R"("user")"}};
    const auto& [path, fields] = ways[random_.next() % ways.size()];
    for (int attempt = 0; attempt < 5; ++attempt) {
      if (ask(through, with_token, path, fmt::format(R"({{{}:"{}"}})", fields, name)).starts_with("200 ")) return;
    }
    FAIL() << "cannot shut out " << name << "\n" << logs();
  }

  void replace(Server& old) {
    const Server& through = any_but(&old);
    removed_nodes_.push_back(proof_of(old));
    command(through, "/members", fmt::format(R"({{"changes":"{} none"}})", old.options.id));
    old.stop();
    settle();
    command(through, "/members", fmt::format(R"({{"changes":"{} admit"}})", old.options.id));
    Server& added = add_server(old.options.id, 0);
    added.options.join_through = {through.options.admin.listen};
    start(added);
    send_everywhere(shut_out_.back(), "late");
    ASSERT_TRUE(run_until([&] { return added.log.contains("has a vote"); })) << logs();
  }

  // The id is the same in each round, so the list has older revocations of it.
  void remove_non_member() {
    removed_nodes_.push_back({true, std::make_shared<net::Certificate>(*certified_node(9).context->own())});
    run_for(1ms);  // the clock of a server that was added later may be behind by less than this
    command(any_but(), "/members", R"({"changes":"9 none"})");
  }

  void run_round(const std::string& name) {
    const Who user = certified(name);
    Server& victim = any_but();
    ASSERT_EQ(call(*callers_.emplace_back(connect(victim, user)), client::RequestKind::command, name), "done");
    switch (random_.next() % 3) {
      case 0: deafen(victim); break;
      case 1: isolate(victim); break;
      default: victim.stop(); isolate(victim);
    }
    send_everywhere(user, "concurrent");
    ASSERT_NO_FATAL_FAILURE(shut_out(name, any_but(&victim)));
    shut_out_.push_back(user);
    if (!victim.process) start(victim);
    heal_after(random_.below(Duration(1500ms)));
    send_everywhere(user, "late");
    EXPECT_THAT(ask(victim, user, "/users", R"({"name":"late","role":"read"})"), Not(testing::StartsWith("200 ")));
    run_for(5s);
    settle();
    remove_non_member();
    const std::uint64_t next = random_.next() % 3;
    if (next == 0) replace(victim);
    if (next == 1) restore_elsewhere();
    send_everywhere(shut_out_[random_.next() % shut_out_.size()], "late");
    settle();
  }

  void run_rounds() {
    found(3);
    for (int round = 0; round < 6; ++round) {
      SCOPED_TRACE(round);
      ASSERT_NO_FATAL_FAILURE(run_round(fmt::format("user{}", round)));
      ASSERT_FALSE(is_applied("late"));
      for (const Server* server : running()) {
        ASSERT_EQ(access_of(*server).find("late"), nullptr);
        for (const net::Proof& removed : removed_nodes_)
          ASSERT_FALSE(accepts(*server, removed));
      }
    }
  }

  Random random_{GetParam()};
  std::vector<std::unique_ptr<Caller>> callers_;
  std::vector<Who> shut_out_;
  std::vector<net::Proof> removed_nodes_;
};

}  // namespace keel::test
