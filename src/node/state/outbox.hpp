#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/raft/ring.hpp"
#include "node/state/shared_parts.hpp"

namespace keel {

// Where the replies to one received message go: those to its sender through its reply path, all others through the
// transport.
struct Route {
  NodeId to;
  std::shared_ptr<ReplyPath> path;
};

// All outgoing messages: those that may leave now, and those that wait until a write is durable.
class Outbox {
 public:
  explicit Outbox(Transport& transport) : transport_(transport) {}

  // `shared` is the same object as the transport.
  void use(SharedTransport& shared) { shared_ = &shared; }

  // `route` may be null.
  void send(PeerMessage&& message, const Route* route);
  // Sends the message once the write `after` is durable.
  void send_after(WriteId after, PeerMessage&& message, const Route* route);
  // The same two for a message of Raft that goes through the transport.
  void send(Message&& message, const Sender& sender);
  void send_after(WriteId after, Message&& message, const Sender& sender);
  // All writes up to this one are durable: messages that waited for them may leave.
  void set_durable(WriteId id);
  // Sends the messages that may leave now.
  void release() {
    if (ack_ && ack_->after <= durable_) release_ack();
    while (!held_.empty() && held_.front().after <= durable_)
      release_first();
  }
  // Sends the messages that may leave now, including those for reply paths, and then flushes the transport.
  void flush() {
    release();
    if (!replies_.empty()) send_replies();
    flush_transport();
  }
  // Flushes the transport without releasing any message.
  void flush_transport() {
    if (unflushed_) flush_sent();
  }
  // Keeps all messages here until `resume`.
  void pause() { paused_ = true; }
  void resume();
  [[nodiscard]] bool is_paused() const { return paused_; }
  // Drops all messages that wait for a write.
  void drop_waiting() {
    ack_.reset();
    held_.clear();
  }
  // Drops all waiting messages. Nothing is sent any more.
  void close();
  void release_memory() {
    if (held_.empty()) held_ = {};
  }
  void set_members(GroupId group, std::span<const Member> members);

  // While a disk hangs, each heartbeat may add a reply that has to wait. Above this number the oldest is dropped. The
  // limit is more than a leader's window and all candidates' requests together.
  static constexpr std::size_t max_held = 1024;
  // Exceptions thrown by the transport or by reply paths. For Raft, their messages are lost.
  [[nodiscard]] std::uint64_t caught() const { return caught_; }

 private:
  struct Outgoing {
    WriteId after;
    PeerMessage message;
    std::shared_ptr<ReplyPath> path;  // null: send through the transport
  };
  // An AppendReply and its envelope, as plain values.
  struct Ack {
    WriteId after;
    GroupId group;
    NodeId from;
    NodeId to;
    Term term;
    AppendReply reply;
    Sender sender;

    [[nodiscard]] Message message() const { return {group, from, to, term, reply}; }
  };

  void hold(Outgoing&& outgoing);
  void release_ack();
  static std::shared_ptr<ReplyPath> reply_path(const PeerMessage& message, const Route* route);
  void release_first();
  void send_replies();
  void flush_sent();
  void deliver(PeerMessage&& message, const std::shared_ptr<ReplyPath>& path);
  template <class Call>
  void guarded(Call call);

  Transport& transport_;
  SharedTransport* shared_ = nullptr;
  std::optional<Ack> ack_;         // a busy follower's only held message; empty unless `held_` is
  Ring<Outgoing, 1> held_;         // ascending by `after`
  std::vector<Outgoing> replies_;  // for reply paths; sent at the end of the turn
  WriteId durable_;
  bool unflushed_ = false;  // something was sent since the transport was last flushed
  bool closed_ = false;
  bool paused_ = false;
  std::list<Outgoing> kept_;  // messages kept while paused
  std::uint64_t caught_ = 0;
};

}  // namespace keel
