// Commands from this node's callers, and commands that other nodes forward.
#include <fmt/format.h>

#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"
#include "node/impl.hpp"
#include "wire/arena.hpp"

namespace keel {
namespace {

// A forwarded command without a deadline is given up after this many election timeouts: its request may be lost, and
// nothing proves that while the same leader leads.
constexpr int forward_patience = 10;

Error error(ErrorCode code, std::string message) { return {code, std::move(message)}; }

}  // namespace

void Node::Impl::submit(ByteView bytes, SubmitOptions submitted, Completion<Applied> done) {
  auto refused = check_command(bytes, submitted);
  if (!refused && submitted.deadline && *submitted.deadline <= executor.now()) {
    refused = error(ErrorCode::invalid, "the deadline had already expired; the command was not appended");
  }
  if (!refused && must_await_founding()) {
    return founding_queue.add(
        executor.now() + raft.options().election_timeout, bytes.size(),
        [this, copy = Payload::copy_of(bytes), submitted = std::move(submitted), done = std::move(done)]() mutable {
          submit(copy.bytes(), std::move(submitted), std::move(done));
        });
  }
  if (!refused && raft.leader() != nobody) refused = check_version(submitted.kind, bytes);
  if (!refused && raft.role() != RoleName::leader) {
    const bool passes = submitted.forward && raft.leader() != nobody;
    refused = passes ? check_forwarded_bytes(bytes.size()) : not_leader_error();
    if (!refused) return forward(bytes, std::move(submitted), std::move(done));
  }
  if (refused) {
    completions.add<Applied>(std::move(done), std::unexpected(std::move(*refused)));
    return wake();
  }
  bool must_fetch = false;
  guard([&] { must_fetch = must_fetch_for(submitted.kind, bytes); });
  if (must_fetch) return guard([&] { submit_with_data(bytes, std::move(submitted), std::move(done)); });
  Result<LogPosition> position =
      std::unexpected(error(ErrorCode::stopping, "this node failed before the command was appended"));
  feed([&] {
    if (auto no_space = check_space_for(submitted.kind, bytes)) {
      position = std::unexpected(std::move(*no_space));
    } else {
      position = propose(submitted.kind, wire::copy_command(bytes),
                         {.session = submitted.session, .sequence = submitted.sequence}, submitted.expected_term);
    }
  });
  if (!position) return completions.add<Applied>(std::move(done), std::unexpected(std::move(position).error()));
  if (submitted.appended) completions.add(std::move(submitted.appended), *position);
  commands.add({*position, std::move(done), std::move(submitted.context), submitted.deadline});
}

bool Node::Impl::must_await_founding() {
  return raft.role() == RoleName::leader && is_being_founded() && founding_queue.accepts();
}

// Runs once per turn. What has waited for too long is then refused.
void Node::Impl::release_founding_queue() {
  if (founding_queue.empty()) return;
  if (raft.role() != RoleName::leader || !is_being_founded() || founding_queue.is_late(executor.now()))
    founding_queue.release();
}

// The command is submitted again when its data is here. Until then others may overtake it.
void Node::Impl::submit_with_data(ByteView bytes, SubmitOptions submitted, Completion<Applied> done) {
  const Instant patience = executor.now() + forward_patience * raft.options().election_timeout;
  const Instant deadline = submitted.deadline.value_or(patience);
  const Entry entry = next_entry(submitted.kind, bytes);
  await_data(entry, nobody, deadline,
             [this, entry, submitted = std::move(submitted), done = std::move(done)](Result<void> data) mutable {
               if (data) return submit(entry.payload.bytes(), std::move(submitted), std::move(done));
               completions.add<Applied>(std::move(done), std::unexpected(std::move(data).error()));
             });
}

// The checks that do not depend on which node leads.
std::optional<Error> Node::Impl::check_command(ByteView bytes, const SubmitOptions& submitted) const {
  if (!runs()) {
    return error(ErrorCode::stopping, "this node has failed and accepts no commands: " +
                                          (failure ? failure->message : std::string("unknown")));
  }
  if (!is_for_machine(submitted.kind)) {
    return error(ErrorCode::invalid,
                 fmt::format("entry kind {} is reserved for Raft; use kind {}, {}, or {} and above",
                             static_cast<unsigned>(submitted.kind), static_cast<unsigned>(EntryKind::command),
                             static_cast<unsigned>(EntryKind::session), static_cast<unsigned>(EntryKind::application)));
  }
  if (bytes.size() > options.raft.max_entry_bytes) {
    return error(ErrorCode::too_large, fmt::format("the command has {} bytes; max_entry_bytes is {}", bytes.size(),
                                                   options.raft.max_entry_bytes));
  }
  if (const char* why_not = why_not_applying()) {
    Error why = not_leader_error();
    why.message = fmt::format("{}; {}", why_not, why.message);
    return why;
  }
  if (submitted.expected_term && *submitted.expected_term < raft.term()) {
    return error(ErrorCode::wrong_term,
                 fmt::format("the current term is {}, not {}", raft.term().value(), submitted.expected_term->value()));
  }
  if (commands.size() + forwards.size() + gate.proposals.size() >= options.max_waiting_commands) {
    return error(ErrorCode::overloaded,
                 fmt::format("{} commands are already waiting (max_waiting_commands); try again later",
                             options.max_waiting_commands));
  }
  return std::nullopt;
}

// Commands that shrink the state may use a quarter of the reserve; followers accept entries until half of it is left.
std::optional<Error> Node::Impl::check_space_for(EntryKind kind, ByteView command) {
  const auto fits = [&](std::uint64_t free, std::uint64_t reserve) {
    return free >= reserve && free - reserve >= command.size();
  };
  if (fits(free_bytes_for_commands(), options.min_free_bytes)) return std::nullopt;
  set_disk_full(true);
  snapshots.space.log_refused(executor.now());
  if (fits(free_bytes(), options.min_free_bytes - options.min_free_bytes / 4) && frees_space(kind, command))
    return std::nullopt;
  if (fits(free_bytes(), options.min_free_bytes)) {
    return error(ErrorCode::overloaded,
                 "the remaining disk space is kept for a snapshot, which does not fit yet; free disk space or delete "
                 "data");
  }
  return error(ErrorCode::overloaded, fmt::format("the log store has {} free bytes, and {} are kept in reserve "
                                                  "(min_free_bytes); free disk space or raise the store's limit",
                                                  free_bytes(), options.min_free_bytes));
}

std::optional<Error> Node::Impl::check_forwarded_bytes(std::size_t bytes) const {
  const std::size_t waiting = forwards.bytes();
  const std::size_t most = options.max_forwarded_bytes;
  if (waiting == 0 || (waiting <= most && most - waiting >= bytes)) return std::nullopt;
  return error(ErrorCode::overloaded, fmt::format("{} bytes of forwarded commands are already waiting for the leader "
                                                  "(max_forwarded_bytes is {}); try again later",
                                                  waiting, most));
}

Error Node::Impl::not_leader_error() const {
  const NodeId leader = raft.leader();
  if (!raft.is_member() && leader == nobody) {
    return error(ErrorCode::no_leader,
                 fmt::format("node {} was removed from the cluster, or has not been added yet; use another node",
                             options.raft.id.value()));
  }
  if (leader == nobody || leader == options.raft.id) {
    return error(ErrorCode::no_leader, fmt::format("node {} knows no leader; an election may be in progress, try again",
                                                   options.raft.id.value()));
  }
  const Member* member = raft.configurations().current()->find(leader);
  const std::string address = member != nullptr && !member->address.empty() ? " at " + member->address : "";
  return {ErrorCode::not_leader, fmt::format("node {} leads{}; send the request there", leader.value(), address),
          leader.value()};
}

// Appends an entry on the leader. After an error, nothing was appended.
Result<LogPosition> Node::Impl::propose(EntryKind kind, Payload payload, Envelope envelope,
                                        std::optional<Term> expected) {
  if (!clock.known()) {
    return std::unexpected(
        error(ErrorCode::no_leader, "this node is starting and has not yet read the end of its log"));
  }
  if (is_being_founded())
    return std::unexpected(error(ErrorCode::no_leader, "the cluster is being founded; try again"));
  if (auto refused = check_gate_for(kind)) return std::unexpected(std::move(*refused));
  if (kind == EntryKind::session && envelope.session == 0 && has_level_two()) {
    const auto terms = call_machine<std::string>([this] { return pilot.machine.session_terms(); });
    if (terms && !terms->empty()) {
      const std::string both =
          std::string(reinterpret_cast<const char*>(payload.bytes().data()), payload.size()) + *terms;
      payload = wire::copy_command(std::as_bytes(std::span(both)));
    }
  }
  const std::uint64_t bytes = payload.size() + wire::frame_header_max + wire::frame_checksum_size;
  envelope.wall_time = clock.stamp(raft.cluster());
  wire::set_envelope(payload, envelope);
  auto position = raft.propose(kind, std::move(payload), expected);
  if (!position) {
    if (position.error().code == ErrorCode::not_leader) position.error() = not_leader_error();
    return position;
  }
  free_bytes_left = free_bytes() - std::min(free_bytes(), bytes);
  snapshots.space.log_grew(bytes);
  return position;
}

// The command is pinned to the leader's term: no node can append it in another one, so its outcome can be determined
// (see Forwards).
void Node::Impl::forward(ByteView bytes, SubmitOptions submitted, Completion<Applied> done) {
  const NodeId leader = raft.leader();
  const Term term = submitted.expected_term.value_or(raft.term());
  const Instant patience = executor.now() + forward_patience * raft.options().election_timeout;
  ForwardRequest request{.session = submitted.session,
                         .sequence = submitted.sequence,
                         .expected_term = term,
                         .command = Payload::copy_of(bytes),
                         .kind = submitted.kind};
  request = forwards.add({.leader = leader,
                          .term = term,
                          .done = std::move(done),
                          .appended = std::move(submitted.appended),
                          .context = std::move(submitted.context),
                          .deadline = submitted.deadline.value_or(patience),
                          .request = std::move(request),
                          .bytes = bytes.size(),
                          .directory = peers.sender_to(leader).peer},
                         executor.now());
  queued_forwards.push_back(to_peer(leader, std::move(request)));
  wake();
}

// Takes a command from another node's caller. The reply only says where it was appended; the caller's result comes from
// the state machine of its own node.
void Node::Impl::handle_forward_request(NodeId from, ForwardRequest request, const Route* route) {
  if (!raft.cluster().is_member(from)) return reject(from, "ForwardRequest", RejectReason::non_member);
  if (!seen_forwards.first_time(from, request.tag)) return reject(from, "ForwardRequest", RejectReason::stale);
  if (!must_await_founding()) return take_forwarded(from, std::move(request), route);
  const std::size_t bytes = request.command.size();
  founding_queue.add(executor.now() + raft.options().election_timeout, bytes,
                     [this, from, request = std::move(request)] {
                       if (runs()) take_forwarded(from, request, nullptr);
                     });
}

void Node::Impl::take_forwarded(NodeId from, ForwardRequest request, const Route* route) {
  const bool must_fetch = raft.role() == RoleName::leader && must_fetch_for(request.kind, request.command.bytes());
  if (!must_fetch) return answer_forward(from, request, {}, route);
  const Entry entry = next_entry(request.kind, request.command.bytes());
  await_data(entry, from, executor.now() + forward_patience * raft.options().election_timeout,
             [this, from, request = std::move(request)](const Result<void>& data) {
               answer_forward(from, request, data, nullptr);
             });
}

void Node::Impl::answer_forward(NodeId from, const ForwardRequest& request, const Result<void>& data,
                                const Route* route) {
  const auto attempt = [&]() -> Result<LogPosition> {
    if (!data) return std::unexpected(data.error());
    if (auto refused = check_command(request.command.bytes(), {.kind = request.kind})) {
      return std::unexpected(std::move(*refused));
    }
    if (raft.role() != RoleName::leader) return std::unexpected(not_leader_error());
    if (auto refused = check_version(request.kind, request.command.bytes()))
      return std::unexpected(std::move(*refused));
    if (auto refused = check_space_for(request.kind, request.command.bytes()))
      return std::unexpected(std::move(*refused));
    const std::optional<Term> term =
        request.expected_term == Term() ? std::nullopt : std::optional(request.expected_term);
    // Copied, because a duplicate of the message that is delivered elsewhere may share its bytes.
    return propose(
        request.kind, wire::copy_command(request.command.bytes()),
        {.session = request.session, .sequence = request.sequence, .origin = from, .origin_tag = request.tag}, term);
  };
  const auto position = attempt();
  ForwardReply reply{.tag = request.tag, .position = position.value_or(LogPosition{})};
  if (!position) {
    // Before a restart this node may have led that term and appended the command. Then it cannot tell.
    const bool certain = request.expected_term > term_at_start;
    reply.refusal = certain ? position.error().code : ErrorCode::leadership_lost;
    reply.leader = NodeId(position.error().leader);
  }
  outbox.send(to_peer(from, reply), route);
}

void Node::Impl::handle_forward_reply(NodeId from, const ForwardReply& reply) {
  if (reply.position.index != Index()) return forwards.appended(from, reply.tag, reply.position, completions);
  if (outcome_of(reply.refusal) != Outcome::not_appended) return;  // the leader cannot tell either; the log will
  Error why{reply.refusal, fmt::format("node {} refused the command: {}", from.value(), to_string(reply.refusal)),
            reply.leader.value()};
  forwards.refused(from, reply.tag, std::move(why), completions);
}

void Node::Impl::reject(NodeId from, std::string_view type, RejectReason reason) {
  events.record(RaftEvent(MessageRejected{from, type, reason}));
  wake();
}

}  // namespace keel
