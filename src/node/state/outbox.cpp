#include "node/state/outbox.hpp"

#include <algorithm>
#include <utility>

#include "keel/base/assert.hpp"

namespace keel {

std::shared_ptr<ReplyPath> Outbox::reply_path(const PeerMessage& message, const Route* route) {
  return route != nullptr && message.to == route->to ? route->path : nullptr;
}

void Outbox::send(PeerMessage message, const Route* route) {
  auto path = reply_path(message, route);
  if (path != nullptr) {
    replies_.push_back({WriteId(), std::move(message), std::move(path)});
  } else {
    deliver({WriteId(), std::move(message), nullptr});
  }
}

void Outbox::send_after(WriteId after, PeerMessage message, const Route* route) {
  auto path = reply_path(message, route);
  if (held_.size() == max_held) held_.pop_front();
  const auto before =
      std::find_if(held_.rbegin(), held_.rend(), [after](const Outgoing& each) { return each.after <= after; });
  held_.insert(before.base(), {after, std::move(message), std::move(path)});
}

void Outbox::set_durable(WriteId id) { durable_ = std::max(durable_, id); }

void Outbox::release() {
  while (!held_.empty() && held_.front().after <= durable_) {
    Outgoing outgoing = std::move(held_.front());
    held_.pop_front();
    deliver(std::move(outgoing));
  }
}

void Outbox::flush() {
  release();
  std::vector<Outgoing> replies;
  replies.swap(replies_);
  for (Outgoing& reply : replies)
    deliver(std::move(reply));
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

void Outbox::deliver(Outgoing outgoing) {
  if (closed_) return;
  if (paused_) {
    if (kept_.size() == max_held) kept_.pop_front();
    return kept_.push_back(std::move(outgoing)), void();
  }
  guarded([&] {
    if (outgoing.path != nullptr) {
      (*outgoing.path)(std::move(outgoing.message));
    } else {
      unflushed_ = true;
      transport_.send(std::move(outgoing.message));
    }
  });
}

void Outbox::set_members(GroupId group, std::span<const Member> members) {
  if (!closed_) guarded([&] { transport_.members(group, members); });
}

void Outbox::resume() {
  paused_ = false;
  for (Outgoing& outgoing : std::exchange(kept_, {}))
    deliver(std::move(outgoing));
}

void Outbox::close() {
  closed_ = true;
  kept_.clear();
  held_.clear();
  replies_.clear();
}

}  // namespace keel
