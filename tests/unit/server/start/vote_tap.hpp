#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <variant>

#include "keel/port/transport.hpp"
#include "keel/raft/write.hpp"

namespace keel::test {

// For ReplicaSettings::wrap. Reports each vote that leaves a node. A request for votes is a vote for its sender.
class VoteTap final : public Transport {
 public:
  using Listener = std::function<void(std::uint64_t founding, HardState vote)>;

  explicit VoteTap(Listener listener) : listener_(std::move(listener)) {}
  Transport& wrap(Transport& inner) {
    inner_ = &inner;
    return *this;
  }

 private:
  void attach(GroupId group, TransportReceiver& receiver) override { inner_->attach(group, receiver); }
  void detach(GroupId group) override { inner_->detach(group); }
  void flush() override { inner_->flush(); }
  void members(GroupId group, std::span<const Member> members) override { inner_->members(group, members); }
  void send(PeerMessage sent) override {
    if (const auto* const message = std::get_if<Message>(&sent.body)) {
      const auto* const request = std::get_if<VoteRequest>(&message->body);
      const auto* const reply = std::get_if<VoteReply>(&message->body);
      if (request != nullptr && !request->pre_vote) listener_(sent.sender.founding, {message->term, sent.from});
      if (reply != nullptr && !reply->pre_vote && reply->granted)
        listener_(sent.sender.founding, {message->term, sent.to});
    }
    inner_->send(std::move(sent));
  }

  const Listener listener_;
  Transport* inner_ = nullptr;
};

}  // namespace keel::test
