#include "node/members/change_server.hpp"

#include <algorithm>
#include <utility>

#include "core/base/byte_text.hpp"

namespace keel {
namespace {

constexpr std::size_t longest_reason = 1024;

}  // namespace

void ChangeServer::handle_request(NodeId from, const ChangeRequest& request) {
  if (!raft.cluster().is_member(from)) return node.reject(from, "ChangeRequest", RejectReason::non_member);
  if (!seen_.first_time(from, request.tag)) {
    const ChangeReply* sent = sent_.find(from, request.tag);
    return sent == nullptr ? node.reject(from, "ChangeRequest", RejectReason::stale) : messenger.send(from, *sent);
  }
  // A node that has stopped does not reply: the outcome may be unknown, and soon the other node finds another leader.
  auto reply = node.while_running(
      [this, from, tag = request.tag](Result<Index> result) { send_reply(from, tag, std::move(result)); });
  if (raft.role() != RoleName::leader || raft.term() != request.term) {
    // Before a restart this node may have led the request's term and made the change. Then it cannot tell the outcome.
    if (request.term > node.term_at_start()) return reply(std::unexpected(node.not_leader_error()));
    return reply(fail(ErrorCode::timed_out,
                      "the leader was restarted: the change may have been made; look at the cluster again"));
  }
  if (request.changes.empty()) {
    return hand_over.transfer(request.successor, [reply](const Result<void>& done) mutable {
      if (!done) reply(std::unexpected(done.error()));
    });
  }
  auto wanted = decode_requested_change(request.changes.bytes());
  if (!wanted) return reply(std::unexpected(wanted.error()));
  ChangeOptions change{.cluster = wanted->cluster,
                       .timeout = std::clamp(request.timeout, Duration(), ChangeForwarder::longest_timeout)};
  if (request.expected != Index()) change.expected = request.expected;
  member_changes.change(std::move(wanted->members), change, std::move(reply));
}

void ChangeServer::send_reply(NodeId to, std::uint64_t tag, Result<Index> result) {
  ChangeReply reply{.tag = tag, .members = result.value_or(Index())};
  if (!result) {
    reply.refusal = result.error().code;
    reply.leader = NodeId(result.error().leader);
    reply.why = Payload::copy_of(as_bytes(result.error().message.substr(0, longest_reason)));
  }
  sent_.add(to, reply);
  messenger.send(to, std::move(reply));
  node.wake();
}

}  // namespace keel
