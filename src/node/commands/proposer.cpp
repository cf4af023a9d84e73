#include "node/commands/proposer.hpp"

#include <string>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/arena.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {

// Appends an entry on the leader. After an error, nothing was appended.
Result<LogPosition> Proposer::propose(EntryKind kind, Payload payload, Envelope envelope,
                                      std::optional<Term> expected) {
  if (!clock.known()) {
    return fail(ErrorCode::no_leader, "this node is starting and has not yet read the end of its log");
  }
  if (is_being_founded()) return fail(ErrorCode::no_leader, "the cluster is being founded; try again");
  if (awaits_era() && reaches_machine(kind))
    return fail(ErrorCode::no_leader, "the members are choosing which release of the program leads; try again");
  if (auto refused = gate.check_command(kind)) return std::unexpected(std::move(*refused));
  if (is_for_machine(kind) && is_far_ahead_of_machine())
    return fail(ErrorCode::overloaded, "the leader's state machine is far behind its log; try again later");
  KEEL_TRY(check_order(envelope, kind, payload.bytes()));
  if (kind == EntryKind::session && envelope.session == 0 && stack.sessions != nullptr && has_level_two(raft))
    payload = wire::copy_command(as_bytes(std::string(as_text(payload.bytes())) + stack.sessions->terms()));
  Result<HoldTable> table;
  if (kind == EntryKind::hold) {
    table = holds.table_after(payload.bytes());
    if (!table) return std::unexpected(std::move(table).error());
    payload = wire::copy_command(encode_hold_table(*table));
  }
  const std::uint64_t bytes = payload.size() + wire::frame_header_max + wire::frame_checksum_size;
  envelope.wall_time = clock.stamp(raft.cluster());
  wire::set_envelope(payload, envelope);
  auto position = raft.propose(kind, std::move(payload), expected);
  if (!position) {
    if (position.error().code == ErrorCode::not_leader) position.error() = node.not_leader_error();
    return position;
  }
  if (kind == EntryKind::hold) holds.proposed(*position, std::move(*table));
  space.appended(bytes);
  backlog_.appended(*position, bytes);
  order_.appended(position->term, kind, envelope);
  return position;
}

std::optional<Error> Proposer::check_space(EntryKind kind, ByteView command, const Envelope& envelope) {
  std::optional<Error> refusal = space.check_command(kind, command);
  if (refusal && !space.takes_ordinary_command(command.size())) order_.refused_for_space(raft.term(), envelope);
  return refusal;
}

// A command that frees space must not wait behind commands that wait for space. It passes them, and gets a floor that
// keeps them from being applied after it.
Result<void> Proposer::check_order(Envelope& envelope, EntryKind kind, ByteView command) {
  if (envelope.session == 0 && envelope.sequence == only_to_free_space) {
    envelope.sequence = 0;
    if (space.takes_ordinary_command(command.size()))
      return fail(ErrorCode::overloaded, "the command needs its session; try again");
  }
  if (!order_.is_early(raft.term(), envelope)) return {};
  if (!order_.waits_for_space(raft.term(), envelope) || !space.is_admitted_deletion(kind, command))
    return fail(ErrorCode::overloaded, "earlier commands of the session must be appended first; try again");
  const std::uint64_t number = SessionSequence(envelope.sequence).number();
  envelope.sequence = session_sequence(number, number);
  return {};
}

// Limits the unapplied entries, because only applied entries can be compacted. The limits on waiting commands are not
// enough: callers give up, or wait on a follower.
bool Proposer::is_far_ahead_of_machine() {
  constexpr std::uint64_t most_committed_bytes = 128u << 20;
  const std::uint64_t bytes = backlog_.bytes_after(raft.term(), applier.position());
  return raft.role() == RoleName::leader && bytes > most_committed_bytes &&
         bytes - most_committed_bytes > raft.options().max_uncommitted_bytes;
}

bool Proposer::holds_commands() const {
  return raft.role() == RoleName::leader && (awaits_era() || is_being_founded()) && held_.accepts();
}

void Proposer::hold(std::size_t bytes, Task resume) {
  held_.add(node.now() + raft.options().election_timeout, bytes, std::move(resume));
  node.wake();
}

// If commands have waited too long, `propose` refuses them.
void Proposer::run() {
  if (held_.empty()) return;
  if (raft.role() == RoleName::leader && (awaits_era() || is_being_founded()) && !held_.is_late(node.now())) return;
  held_.release();
}

std::optional<Instant> Proposer::next_deadline() const { return held_.next_deadline(); }

}  // namespace keel
