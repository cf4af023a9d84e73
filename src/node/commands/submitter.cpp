#include "node/commands/submitter.hpp"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "core/wire/arena.hpp"

namespace keel {
namespace {

// A forwarded command without a deadline is given up after this many election timeouts: its request may be lost, and
// nothing proves that while the same leader leads.
constexpr int forward_patience = 10;

Error reserved_kind(EntryKind kind) {
  return {ErrorCode::invalid,
          fmt::format("entry kind {} is reserved for Raft; use kind {}, {}, or {} and above",
                      static_cast<unsigned>(kind), static_cast<unsigned>(EntryKind::command),
                      static_cast<unsigned>(EntryKind::session), static_cast<unsigned>(EntryKind::application))};
}

}  // namespace

void Submitter::submit(ByteView bytes, SubmitOptions&& submitted, Completion<Applied>&& done) {
  if (submitted.kind == EntryKind::hold) return node.refuse(std::move(done), reserved_kind(submitted.kind));
  submit_own(bytes, std::move(submitted), std::move(done));
}

void Submitter::submit_own(ByteView bytes, SubmitOptions&& submitted, Completion<Applied>&& done) {
  auto refused = check(bytes, submitted);
  if (!refused && submitted.deadline && node.deadline_hold().end_of(*submitted.deadline) <= node.now()) {
    refused = Error{ErrorCode::invalid, "the deadline had already expired; the command was not appended"};
  }
  if (!refused && proposer.holds_commands()) {
    return proposer.hold(bytes.size(), [this, copy = Payload::copy_of(bytes), submitted = std::move(submitted),
                                        done = std::move(done)]() mutable {
      submit_own(copy.bytes(), std::move(submitted), std::move(done));
    });
  }
  if (!refused && raft.leader() != nobody) refused = versions.check_command(submitted.kind, bytes);
  if (!refused && !node.runs()) refused = check(bytes, submitted);  // the state machine has stopped the node
  if (!refused && raft.role() != RoleName::leader) {
    const bool passes = submitted.forward && raft.leader() != nobody;
    refused = passes ? check_forwarded_bytes(bytes.size()) : node.not_leader_error();
    if (!refused) return forward(bytes, std::move(submitted), std::move(done));
  }
  if (refused) return node.refuse(std::move(done), std::move(*refused));
  bool must_fetch = false;
  if (!node.steady().holds()) node.guard_routine([&] { must_fetch = gate.must_fetch_for(submitted.kind, bytes); });
  if (must_fetch && node.runs())
    return node.guard([&] { submit_with_data(bytes, std::move(submitted), std::move(done)); });
  std::optional<Result<LogPosition>> proposed;
  node.feed_replication([&] {
    const Envelope envelope{.session = submitted.session, .sequence = submitted.sequence};
    if (auto no_space = proposer.check_space(submitted.kind, bytes, envelope)) {
      proposed = std::unexpected(std::move(*no_space));
    } else if (node.runs()) {
      proposed = proposer.propose(submitted.kind, wire::copy_command(bytes), envelope, submitted.expected_term);
    }
  });
  if (!proposed) proposed = fail(ErrorCode::stopping, "this node failed before the command was appended");
  Result<LogPosition>& position = *proposed;
  if (!position) return node.completions().add<Applied>(std::move(done), std::unexpected(std::move(position).error()));
  if (submitted.appended) node.completions().add(std::move(submitted.appended), *position);
  commands_.add({*position, std::move(done), std::move(submitted.context), submitted.deadline});
}

// The command is submitted again when its data is here. Until then other commands may overtake it.
void Submitter::submit_with_data(ByteView bytes, SubmitOptions submitted, Completion<Applied> done) {
  const Instant deadline = submitted.deadline.value_or(default_deadline());
  const Entry entry = gate.next_entry(submitted.kind, bytes);
  gate.await_data(entry, nobody, deadline,
                  [this, entry, submitted = std::move(submitted), done = std::move(done)](Result<void> data) mutable {
                    if (data) return submit(entry.payload.bytes(), std::move(submitted), std::move(done));
                    node.completions().add<Applied>(std::move(done), std::unexpected(std::move(data).error()));
                  });
}

// The checks that do not depend on which node leads.
std::optional<Error> Submitter::check(ByteView bytes, const SubmitOptions& submitted) const {
  if (!node.runs()) {
    return Error{ErrorCode::stopping,
                 "this node has failed and accepts no commands: " +
                     (node.failure() != nullptr ? node.failure()->message : std::string("unknown"))};
  }
  if (!is_for_machine(submitted.kind) && submitted.kind != EntryKind::hold) return reserved_kind(submitted.kind);
  if (bytes.size() > options.raft.max_entry_bytes) {
    return Error{ErrorCode::too_large, fmt::format("the command has {} bytes; max_entry_bytes is {}", bytes.size(),
                                                   options.raft.max_entry_bytes)};
  }
  const bool is_healthy = node.steady().holds() && !raft.is_stalled();  // the other problems end the steady state
  if (const Readiness own = is_healthy ? Readiness::ready : health.readiness_to_apply(); own != Readiness::ready) {
    Error why = node.not_leader_error();
    why.message = fmt::format("{}; {}", describe(own), why.message);
    return why;
  }
  // The outcome of a forwarded command would be unknown once the provisional log is replaced.
  if (!is_healthy && raft.is_start_pending()) return Raft::pending_start_error().error();
  if (submitted.expected_term && *submitted.expected_term < raft.term()) {
    return Error{ErrorCode::wrong_term,
                 fmt::format("the current term is {}, not {}", raft.term().value(), submitted.expected_term->value())};
  }
  if (waiting() >= options.max_waiting_commands && submitted.kind != EntryKind::split) {
    return Error{ErrorCode::overloaded,
                 fmt::format("{} commands are already waiting (max_waiting_commands); try again later",
                             options.max_waiting_commands)};
  }
  return std::nullopt;
}

std::optional<Error> Submitter::check_forwarded_bytes(std::size_t bytes) const {
  const std::size_t sent = forwards_.bytes();
  const std::size_t most = options.max_forwarded_bytes;
  if (sent == 0 || (sent <= most && most - sent >= bytes)) return std::nullopt;
  return Error{ErrorCode::overloaded, fmt::format("{} bytes of forwarded commands are already waiting for the leader "
                                                  "(max_forwarded_bytes is {}); try again later",
                                                  sent, most)};
}

// The command is pinned to the leader's term: no node can append it in another one, so its outcome can be determined
// (see Forwards).
void Submitter::forward(ByteView bytes, SubmitOptions submitted, Completion<Applied> done) {
  const NodeId leader = raft.leader();
  const Term term = submitted.expected_term.value_or(raft.term());
  ForwardRequest request{.session = submitted.session,
                         .sequence = submitted.sequence,
                         .expected_term = term,
                         .command = Payload::copy_of(bytes),
                         .kind = submitted.kind};
  request = forwards_.add({.leader = leader,
                           .term = term,
                           .done = std::move(done),
                           .appended = std::move(submitted.appended),
                           .context = std::move(submitted.context),
                           .deadline = submitted.deadline.value_or(default_deadline()),
                           .request = std::move(request),
                           .bytes = bytes.size(),
                           .directory = metadata.directory_of(leader),
                           .judged_under = AccessRestrictions(raft.configurations().current()->access)},
                          node.now());
  messenger.send_next_turn(leader, std::move(request));
  node.request_turn();
}

void Submitter::handle_reply(NodeId from, Incarnation directory, const ForwardReply& reply) {
  if (!forwards_.may_answer(reply, directory)) return;
  if (reply.position.index != Index()) return forwards_.appended(from, reply.tag, reply.position, node.completions());
  // The leader does not know the outcome either; the log will show it.
  if (outcome_of(reply.refusal) != Outcome::not_appended) return;
  Error why{reply.refusal, fmt::format("node {} refused the command: {}", from.value(), to_string(reply.refusal)),
            reply.leader.value()};
  forwards_.refused(from, reply.tag, std::move(why), node.completions());
}

Instant Submitter::default_deadline() const { return node.now() + forward_patience * raft.options().election_timeout; }

void Submitter::run() {
  const Instant now = node.now();
  if (now < next_deadline().value_or(Instant::max())) return;
  commands_.expire(node.deadline_hold().expired_at(now), node.completions());
  forwards_.expire(node.deadline_hold().expired_at(now), node.completions());
  for (Forwards::Resend& again : forwards_.unconfirmed(now))
    messenger.send_next_turn(again.leader, std::move(again.request));
}

Context Submitter::context_of(const Entry& entry, const Envelope& envelope) {
  if (envelope.origin == options.raft.id) return forwards_.context_of(envelope.origin_tag, entry.term);
  return commands_.context_at({entry.term, entry.index});
}

void Submitter::applied(LogPosition position, const Envelope* envelope, Reply* reply) {
  if (envelope != nullptr && envelope->origin == options.raft.id) {
    forwards_.applied(envelope->origin_tag, position, std::move(*reply), node.completions());
  } else {
    commands_.applied(position, reply, node.completions());
  }
  if (forwards_.size() > 0) forwards_.term_applied(position, node.completions());
}

// A command that this node has appended as the leader has no other reply, and neither have those after it.
void Submitter::withhold_own_reply(LogPosition position, const Envelope& envelope) {
  const Error unknown{ErrorCode::leadership_lost,
                      "this node's release gives another result than the leader's; the command may have been applied"};
  if (envelope.origin == options.raft.id)
    return forwards_.end_without_own_reply(envelope.origin_tag, position, unknown, node.completions());
  commands_.end_all(last_issued_, unknown, unknown, node.completions());
}

void Submitter::state_replaced(Index snapshot, const Error& unknown, bool spares_unconfirmed) {
  commands_.end_all(last_issued_, unknown, unknown, node.completions());
  forwards_.end_up_to(snapshot, unknown, node.completions(), spares_unconfirmed);
}

void Submitter::end_all(const Error& unsent, const Error& unknown) {
  commands_.end_all(last_issued_, unsent, unknown, node.completions());
  forwards_.end_all(unknown, node.completions());
}

}  // namespace keel
