#include "node/commands/forward_server.hpp"

#include <utility>

#include "core/wire/arena.hpp"

namespace keel {

// Takes a command from another node's caller. The reply only says where it was appended; the caller's result comes from
// the state machine of its own node.
void ForwardServer::handle_request(NodeId from, ForwardRequest request, const Route* route) {
  if (!raft.cluster().is_member(from)) return node.reject(from, "ForwardRequest", RejectReason::non_member);
  if (!seen_.first_time(from, request.tag)) {
    // The log shows the sender that its command was appended. Only a later term would reveal a lost refusal.
    if (const ForwardReply* refusal = refusals_.find(from, request.tag)) return messenger.send(from, *refusal, route);
    return node.reject(from, "ForwardRequest", RejectReason::stale);
  }
  if (stack.needs_order && seen_.is_overtaken(from, request.tag))
    return append(from, request, fail(ErrorCode::wrong_term, "later commands have overtaken this one"), route);
  if (!proposer.holds_commands()) return take(from, std::move(request), route);
  const std::size_t bytes = request.command.size();
  proposer.hold(bytes, [this, from, request = std::move(request)] {
    if (node.runs()) take(from, request, nullptr);
  });
}

void ForwardServer::take(NodeId from, ForwardRequest request, const Route* route) {
  const bool must_fetch = raft.role() == RoleName::leader && gate.must_fetch_for(request.kind, request.command.bytes());
  if (!must_fetch) return append(from, request, {}, route);
  const Entry entry = gate.next_entry(request.kind, request.command.bytes());
  gate.await_data(
      entry, from, submitter.default_deadline(),
      [this, from, request = std::move(request)](const Result<void>& data) { append(from, request, data, nullptr); });
}

void ForwardServer::append(NodeId from, const ForwardRequest& request, const Result<void>& data, const Route* route) {
  const auto attempt = [&]() -> Result<LogPosition> {
    if (!data) return std::unexpected(data.error());
    if (auto refused = submitter.check(request.command.bytes(), {.kind = request.kind})) {
      return std::unexpected(std::move(*refused));
    }
    if (raft.role() != RoleName::leader) return std::unexpected(node.not_leader_error());
    if (member_changes.is_judged_by_old_list(request.tag))
      return fail(ErrorCode::no_leader, "the sender has judged this command by an old access list");
    if (auto refused = versions.check_command(request.kind, request.command.bytes()))
      return std::unexpected(std::move(*refused));
    const Envelope envelope{
        .session = request.session, .sequence = request.sequence, .origin = from, .origin_tag = request.tag};
    if (auto refused = proposer.check_space(request.kind, request.command.bytes(), envelope))
      return std::unexpected(std::move(*refused));
    const std::optional<Term> term =
        request.expected_term == Term() ? std::nullopt : std::optional(request.expected_term);
    // The command is copied, because a duplicate of the message that is delivered elsewhere may share its bytes.
    return proposer.propose(request.kind, wire::copy_command(request.command.bytes()), envelope, term);
  };
  const auto position = attempt();
  ForwardReply reply{.tag = request.tag, .position = position.value_or(LogPosition{})};
  if (position) node.raft().hasten_commit_notices();
  if (!position) {
    // Before a restart this node may have led the expected term and appended the command. Then it cannot tell the
    // outcome.
    const bool certain = request.expected_term > node.term_at_start();
    reply.refusal = certain ? position.error().code : ErrorCode::leadership_lost;
    reply.leader = NodeId(position.error().leader);
    refusals_.add(from, reply);
  }
  messenger.send(from, reply, route);
}

}  // namespace keel
