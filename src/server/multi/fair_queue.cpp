#include "server/multi/fair_queue.hpp"

#include <algorithm>

#include "keel/raft/log.hpp"

namespace keel::multi {

std::size_t weight_of(const PeerMessage& message) {
  std::size_t bytes = sizeof(PeerMessage);
  if (const auto* raft = std::get_if<Message>(&message.body)) {
    if (const auto* append = std::get_if<AppendRequest>(&raft->body)) {
      for (const Entry& entry : append->entries)
        bytes += Log::cost(entry);
    }
  } else if (const auto* forward = std::get_if<ForwardRequest>(&message.body)) {
    bytes += forward->command.size();
  } else if (const auto* snapshot = std::get_if<SnapshotPart>(&message.body)) {
    bytes += snapshot->bytes.size();
  } else if (const auto* data = std::get_if<DataPart>(&message.body)) {
    bytes += data->bytes.size();
  }
  return bytes;
}

void FairQueue::push(PeerMessage message) {
  const auto [queue, is_new] = queues_.try_emplace(message.group);
  if (is_new) turns_.push_back(message.group);
  const std::size_t weight = weight_of(message);
  queue->second.bytes += weight;
  bytes_ += weight;
  queue->second.messages.push_back(std::move(message));
}

PeerMessage FairQueue::pop() {
  for (;; turns_.pop_front()) {
    const GroupId group = turns_.front();
    Queue& queue = queues_.at(group);
    const std::size_t weight = weight_of(queue.messages.front());
    if (weight > queue.credit && turns_.size() > 1) {
      queue.credit += bytes_per_turn;
      turns_.push_back(group);
      continue;
    }
    queue.credit -= std::min(queue.credit, weight);
    queue.bytes -= weight;
    bytes_ -= weight;
    PeerMessage next = std::move(queue.messages.front());
    queue.messages.pop_front();
    if (queue.messages.empty()) {
      queues_.erase(group);
      turns_.pop_front();
    }
    return next;
  }
}

GroupId FairQueue::drop_largest() {
  const auto largest = std::ranges::max_element(queues_, {}, [](const auto& each) { return each.second.bytes; });
  const GroupId group = largest->first;
  bytes_ -= largest->second.bytes;
  queues_.erase(largest);
  std::erase(turns_, group);
  return group;
}

}  // namespace keel::multi
