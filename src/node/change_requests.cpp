// Changes of the members or the leadership that a caller asks of a node which does not lead: the leader carries them out.
#include <algorithm>

#include <fmt/format.h>

#include "node/impl.hpp"

namespace keel {
namespace {

constexpr Duration longest_timeout = std::chrono::hours(24);
constexpr std::size_t longest_reason = 1024;

}  // namespace

// Whether a caller's change must go to another node. If no leader is known, the caller gets an error at once.
bool Node::Impl::can_forward_change() const {
  return runs() && raft.role() != RoleName::leader && raft.leader() != nobody && !forwarded_changes.is_full();
}

void Node::Impl::forward_change(ChangeRequest request, Completion<Index> done) {
  const NodeId leader = raft.leader();
  request.term = raft.term();
  request.timeout = std::clamp(request.timeout, Duration::zero(), longest_timeout);
  request =
      forwarded_changes.add(leader, peers.sender_to(leader).peer, std::move(request), std::move(done), executor.now());
  queued_forwards.push_back(to_peer(leader, std::move(request)));
  wake();
}

void Node::Impl::handle_change_request(NodeId from, const ChangeRequest& request) {
  if (!raft.cluster().is_member(from)) return reject(from, "ChangeRequest", RejectReason::non_member);
  if (!seen_changes.first_time(from, request.tag)) {
    const ChangeReply* sent = sent_change_replies.find(from, request.tag);
    return sent == nullptr ? reject(from, "ChangeRequest", RejectReason::stale)
                           : outbox.send(to_peer(from, *sent), nullptr);
  }
  auto reply = [this, weak = alive(), from, tag = request.tag](Result<Index> result) {
    if (const auto self = weak.lock()) answer_change(from, tag, std::move(result));
  };
  if (raft.role() != RoleName::leader || raft.term() != request.term) {
    // Before a restart this node may have led that term and made the change. Then it cannot tell.
    if (request.term > term_at_start) return reply(std::unexpected(not_leader_error()));
    return reply(fail(ErrorCode::timed_out,
                      "the leader was restarted: the change may have been made; look at the cluster again"));
  }
  if (request.changes.empty()) {
    return transfer_leadership(request.successor, [reply](const Result<void>& done) mutable {
      if (!done) reply(std::unexpected(done.error()));
    });
  }
  auto wanted = decode_requested_change(request.changes.bytes());
  if (!wanted) return reply(std::unexpected(wanted.error()));
  ChangeOptions change{.cluster = wanted->cluster, .timeout = std::clamp(request.timeout, Duration(), longest_timeout)};
  if (request.expected != Index()) change.expected = request.expected;
  change_members(std::move(wanted->members), change, std::move(reply));
}

void Node::Impl::answer_change(NodeId to, std::uint64_t tag, Result<Index> result) {
  if (!runs()) return;  // the outcome may be unknown, and soon the other node finds another leader
  ChangeReply reply{.tag = tag, .members = result.value_or(Index())};
  if (!result) {
    const std::string why = result.error().message.substr(0, longest_reason);
    reply.refusal = result.error().code;
    reply.leader = NodeId(result.error().leader);
    reply.why = Payload::copy_of(std::as_bytes(std::span(why)));
  }
  sent_change_replies.add(to, reply);
  outbox.send(to_peer(to, std::move(reply)), nullptr);
  wake();
}

void Node::Impl::handle_change_reply(NodeId from, Incarnation directory, const ChangeReply& reply) {
  forwarded_changes.answered(from, directory, reply, completions);
}

}  // namespace keel
