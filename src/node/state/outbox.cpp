#include "node/state/outbox.hpp"

#include <algorithm>
#include <utility>

#include "keel/base/assert.hpp"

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
  if (held_.size() == max_held) held_.pop_front();
  held_.push_back({after, std::move(message), std::move(path)});
  for (std::size_t at = held_.size() - 1; at > 0 && held_[at - 1].after > after; --at)
    std::swap(held_[at - 1], held_[at]);
}

void Outbox::set_durable(WriteId id) { durable_ = std::max(durable_, id); }

void Outbox::release_first() {
  Outgoing outgoing = std::move(held_.front());
  held_.pop_front();
  deliver(std::move(outgoing.message), outgoing.path);
}

void Outbox::flush() {
  release();
  if (!replies_.empty()) {
    for (Outgoing& reply : std::exchange(replies_, {}))
      deliver(std::move(reply.message), reply.path);
  }
  flush_transport();
}

void Outbox::flush_transport() {
  if (closed_ || !std::exchange(unflushed_, false)) return;
  guarded([&] { transport_.flush(); });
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
  held_.clear();
  replies_.clear();
}

}  // namespace keel
