#pragma once

#include <cstddef>
#include <vector>

#include "hosts/links/host_links.hpp"
#include "hosts/replicas/channel.hpp"

namespace keel::multi {

class GroupLoop;

// Copies the small messages for one loop side by side. In the blocks of their connections, a few of them would keep
// much memory alive while the loop hangs. Lives on the host's executor, and never writes to the same bytes twice.
class MessageCopier {
 public:
  // Returns the copy, or a large message itself. Retain its block before the next call.
  [[nodiscard]] MessageBytes keep(const MessageBytes& message);

 private:
  BlockPtr block_;
  std::size_t used_ = 0;
};

// The bundle with the messages for a loop, which decodes and checks them.
class IncomingMessages {
 public:
  IncomingMessages(GroupLoop& loop, Channel& to_host, HostLinks& links)
      : loop_(loop), to_host_(to_host), links_(links) {}

  void add(const MessageBytes& bytes, InboundId connection);
  void unpack();

 private:
  struct Item {
    MessageBytes bytes;
    InboundId connection;
  };

  GroupLoop& loop_;
  Channel& to_host_;
  HostLinks& links_;  // only for tasks in the channel
  std::vector<Item> items_;
  std::vector<BlockPtr> blocks_;  // of the items
};

}  // namespace keel::multi
