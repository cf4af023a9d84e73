// Committed entries go to the state machine, and its replies to the callers that wait for them.
#include <fmt/format.h>

#include "keel/wire/envelope.hpp"
#include "node/impl.hpp"
#include "node/repair.hpp"

namespace keel {

Context Node::Impl::context_of(const Entry& entry, const Envelope& envelope) {
  if (options.before_command) options.before_command(entry.index);
  if (envelope.origin == options.raft.id) return forwards.context_of(envelope.origin_tag, entry.term);
  return commands.context_at({entry.term, entry.index});
}

void Node::Impl::applied(const Entry& entry, const Envelope* envelope, Reply* reply) {
  const LogPosition position{entry.term, entry.index};
  snapshots.log_bytes += entry.payload.size() + Log::entry_overhead;
  if (entry.index == founding_index) learn_founding(wire::envelope_of(entry.payload).origin_tag);
  if (envelope != nullptr) last_command_time = envelope->wall_time;
  if (envelope != nullptr && envelope->origin == options.raft.id) {
    forwards.applied(envelope->origin_tag, position, std::move(*reply), completions);
  } else {
    commands.applied(position, reply, completions);
  }
  forwards.term_applied(position, completions);
}

// A skipped command is dropped from the log as soon as possible: a member that got it before the decision to skip it would
// crash. A check follows, in case that some member has applied it.
void Node::Impl::skipped(const Entry& entry) {
  events.record(EntrySkipped{entry.index, entry.kind, is_for_machine(entry.kind)});
  if (is_for_machine(entry.kind)) skipped_in_log = last_skipped = entry.index;
}

void Node::Impl::machine_failed(Index first, Error error) {
  if (!runs() || machine_broken) return;
  failure = error;
  events.record(MachineFailed{first, std::move(error)});
  stop_applying(why_machine_stopped());
}

// Nothing is applied here any more, so no caller can be answered. The node still votes and keeps its log, which the
// others may need, but it must not lead.
void Node::Impl::stop_applying(const Error& why) {
  machine_broken = true;
  applier.stop();
  digester.abandon();
  const Error waiting{ErrorCode::failed, why.message + "; the command may still apply on the other nodes"};
  commands.end_all(last_issued, waiting, waiting, completions);
  forwards.end_all(waiting, completions);
  reads.end_all(why, completions);
  if (differs()) snapshots.end_callers(why, completions);
  wake();
}

Error Node::Impl::why_machine_stopped() const {
  if (!differs()) return {ErrorCode::failed, "this node's state machine has failed: " + failure->message};
  return {ErrorCode::failed,
          fmt::format("this node's state differs from the majority's at entry {}: rebuild it (docs/state-machines.md)",
                      peers.notes().differs_at.value())};
}

// If the entry is damaged, the other nodes have it: it is committed.
void Node::Impl::log_unreadable(Index first, Error error) {
  // Without its first entry a log belongs to no cluster. The next start finds that by itself.
  if (error.code == ErrorCode::corrupt && !is_alone(raft) && first > Index(1)) {
    return feed([&] {
      if (!repair_entry(first, error)) return give_up_entries(first, error);
      applier.wait_for_data();
      begin_repair(error);
    });
  }
  error.message = "cannot read a committed entry: " + error.message;
  guard([this] { hand_over_at_once(); });
  fail_node(error, ErrorCode::storage_failed);
  wake();
}

template <class Call>
void Node::Impl::tell_machine(std::string_view function, Index first, Call call) {
  try {
    call();
  } catch (const std::exception& e) {
    machine_failed(first, {ErrorCode::failed, fmt::format("the state machine threw in `{}`: {}", function, e.what())});
  } catch (...) {
    machine_failed(first, {ErrorCode::failed, fmt::format("the state machine threw in `{}`", function)});
  }
}

// Contexts stay with the callers until the commands are applied.
void Node::Impl::announce(const std::vector<Entry>& entries) {
  if (machine_broken || entries.empty() || raft.configurations().current()->machine_version > machine_version) return;
  tell_machine("appended", entries.front().index, [&] {
    if (!pilot.machine.wants_appended()) return;
    std::vector<Command> commands;
    for (const Entry& entry : entries) {
      if (!is_for_machine(entry.kind) || skips(entry.index)) continue;
      const Configuration& rules = *raft.configurations().at(std::max(entry.index, reported_applied));
      if (options.before_command) options.before_command(entry.index);
      commands.push_back({entry.index, entry.term, entry.kind, entry.payload.bytes(), wire::envelope_of(entry.payload),
                          nullptr, rules.machine_version, rules.format_level});
    }
    pilot.machine.appended(commands, {entries.front().index, entries.back().index});
  });
}

void Node::Impl::handle_truncation(IndexRange range) {
  if (machine_broken) return;
  tell_machine("truncated", range.first, [&] { pilot.machine.truncated(range); });
}

}  // namespace keel
