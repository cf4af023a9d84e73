#pragma once

#include <cstddef>
#include <deque>
#include <map>

#include "keel/wire/peer_message.hpp"

namespace keel::multi {

// The approximate size of a message in bytes, on the wire and in memory.
[[nodiscard]] std::size_t weight_of(const PeerMessage& message);

// The messages that wait for one connection, in a queue for each group. The groups take turns by bytes (deficit round
// robin), so a message waits for one turn of each other group, however much those have to send.
class FairQueue {
 public:
  static constexpr std::size_t bytes_per_turn = 16u << 10;

  void push(PeerMessage message);
  // `pop` and `drop_largest` require that the queue is not empty.
  [[nodiscard]] PeerMessage pop();
  // Drops the messages of the group that has the most bytes, and returns that group.
  GroupId drop_largest();

  [[nodiscard]] bool empty() const { return turns_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  struct Queue {
    std::deque<PeerMessage> messages;
    std::size_t bytes = 0;
    std::size_t credit = bytes_per_turn;
  };

  std::map<GroupId, Queue> queues_;  // none is empty
  std::deque<GroupId> turns_;
  std::size_t bytes_ = 0;
};

}  // namespace keel::multi
