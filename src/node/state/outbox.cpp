#include "node/state/outbox.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace keel {

std::shared_ptr<ReplyPath> Outbox::reply_path(const PeerMessage& message, const Route* route) {
  return route != nullptr && message.to == route->to ? route->path : nullptr;
}

void Outbox::send(PeerMessage&& message, const Route* route) {
  auto path = reply_path(message, route);
  if (path != nullptr) {
    replies_.push_back({WriteId(), std::move(message), std::move(path)});
  } else {
    deliver(std::move(message), nullptr);
  }
}

void Outbox::send_after(WriteId after, PeerMessage&& message, const Route* route) {
  auto path = reply_path(message, route);
  if (const auto ack = std::exchange(ack_, std::nullopt))
    hold({ack->after, with_sender(ack->message(), ack->sender), {}});
  hold({after, std::move(message), std::move(path)});
}

void Outbox::send(Message&& message, const Sender& sender) {
  if (shared_ == nullptr || closed_ || paused_) return deliver(with_sender(std::move(message), sender), nullptr);
  unflushed_ = true;
  guarded([&] { shared_->send(std::move(message), sender); });
}

void Outbox::send_after(WriteId after, Message&& message, const Sender& sender) {
  const auto* const reply = std::get_if<AppendReply>(&message.body);
  if (reply == nullptr || ack_ || !held_.empty())
    return send_after(after, with_sender(std::move(message), sender), nullptr);
  ack_.emplace(after, message.group, message.from, message.to, message.term, *reply, sender);
}

void Outbox::release_ack() {
  Message message = ack_->message();
  const Sender sender = ack_->sender;
  ack_.reset();
  send(std::move(message), sender);
}

void Outbox::hold(Outgoing&& outgoing) {
  const WriteId after = outgoing.after;
  if (held_.size() == max_held) held_.pop_front();
  held_.push_back(std::move(outgoing));
  for (std::size_t at = held_.size() - 1; at > 0 && held_[at - 1].after > after; --at)
    std::swap(held_[at - 1], held_[at]);
}

void Outbox::set_durable(WriteId id) { durable_ = std::max(durable_, id); }

void Outbox::release_first() {
  Outgoing outgoing = std::move(held_.front());
  held_.pop_front();
  deliver(std::move(outgoing.message), outgoing.path);
}

void Outbox::send_replies() {
  for (Outgoing& reply : std::exchange(replies_, {}))
    deliver(std::move(reply.message), reply.path);
}

void Outbox::flush_sent() {
  unflushed_ = false;
  if (!closed_) guarded([&] { transport_.flush(); });
}

// An exception of the transport or of a reply path costs one message. InvariantBroken comes from Keel itself, and fails
// the node.
template <class Call>
void Outbox::guarded(Call call) {
  try {
    call();
  } catch (const InvariantBroken&) {
    throw;
  } catch (...) {
    ++caught_;
  }
}

void Outbox::deliver(PeerMessage&& message, const std::shared_ptr<ReplyPath>& path) {
  if (closed_) return;
  if (paused_) {
    if (kept_.size() == max_held) kept_.pop_front();
    return kept_.push_back({WriteId(), std::move(message), path});
  }
  guarded([&] {
    if (path != nullptr) {
      (*path)(std::move(message));
    } else {
      unflushed_ = true;
      transport_.send(std::move(message));
    }
  });
}

void Outbox::set_members(GroupId group, std::span<const Member> members) {
  if (!closed_) guarded([&] { transport_.members(group, members); });
}

void Outbox::resume() {
  paused_ = false;
  for (Outgoing& outgoing : std::exchange(kept_, {}))
    deliver(std::move(outgoing.message), outgoing.path);
}

void Outbox::close() {
  closed_ = true;
  kept_.clear();
  drop_waiting();
  replies_.clear();
}

}  // namespace keel
