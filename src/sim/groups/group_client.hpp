#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/consumer_core.hpp"
#include "client/groups/group_router.hpp"
#include "client/groups/key_consumer_core.hpp"
#include "client/groups/key_router.hpp"
#include "client/remote_source.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// A keel::Client of a HostFarm, on a computer of its own.
struct GroupClient {
  GroupClient(Computer own, const std::vector<std::string>& servers, bool exactly_once)
      : computer(std::move(own)),
        connector(platform.network(), {.servers = servers, .seed = computer.random.next()},
                  {.cluster = "shop", .token = std::string(simulated_token)}),
        router(connector, platform.executor(), exactly_once, computer.random.next()) {}
  ~GroupClient() {
    consumers->stop();
    keys.close();
    router.close();
  }
  GroupClient(const GroupClient&) = delete;
  GroupClient& operator=(const GroupClient&) = delete;

  void call(client::RequestKind kind, std::uint64_t group, std::string body, Duration timeout,
            Completion<std::string> done) {
    router.call({.kind = kind, .body = std::move(body), .group = GroupId(group)}, timeout, with_body(std::move(done)));
  }
  void call_for_key(client::RequestKind kind, std::string key, std::string body, Duration timeout,
                    Completion<std::string> done) {
    keys.call(std::move(key), {.kind = kind, .body = std::move(body)}, timeout, with_body(std::move(done)));
  }
  static Completion<client::Answer> with_body(Completion<std::string> done) {
    return [done = std::move(done)](Result<client::Answer> answer) mutable {
      done(answer ? Result<std::string>(answer->body) : std::unexpected(answer.error()));
    };
  }
  Consumer follow(std::uint64_t group, Index from, FollowOptions options) {
    return consumers->follow_group(GroupId(group), from, std::move(options), [this, group] {
      return std::make_unique<client::RemoteSource>(connector, GroupId(group));
    });
  }
  KeyConsumer follow(KeyRange span, KeyFollowOptions options) {
    const auto log_of = [this](GroupId group) { return std::make_unique<client::RemoteSource>(connector, group); };
    return client::KeyConsumerCore::follow(
        consumers, {log_of, std::bind_front(&client::GroupRouter::call, &router), connector, computer.random.next()},
        std::move(span), std::move(options));
  }

  Computer computer;
  SimPlatform platform{computer};
  client::Connector connector;
  client::GroupRouter router;
  client::KeyRouter keys{router, platform.executor()};
  std::shared_ptr<client::ConsumerHub> consumers = std::make_shared<client::ConsumerHub>(platform.executor());
};

}  // namespace keel::sim
