#pragma once

#include <cstddef>
#include <string_view>

#include "keelkv_servers.hpp"

namespace keelkv {

class KeelkvBlocking : public VirtualKeelkvTest, public VirtualKeelkv {
 protected:
  // A client that is blocked by `command`.
  Client blocked(std::size_t node, std::string_view command) {
    const std::size_t before = server(node).waiting_room().blocked();
    Client client = connect(node);
    EXPECT_EQ(client(command), "");
    EXPECT_EQ(server(node).waiting_room().blocked(), before + 1);
    return client;
  }
  // The follower hears of the push, but its pop does not reach the leader until `heal`.
  void push_and_hold_pop(std::string_view push) {
    cut(follower_, leader_);
    EXPECT_THAT(writer_(push), testing::StartsWith(":"));
    EXPECT_EQ(status(follower_).commands_waiting, 1u);
  }

  const std::size_t leader_ = leader();
  const std::size_t follower_ = follower();
  Client writer_ = connect(leader_);
};

}  // namespace keelkv
