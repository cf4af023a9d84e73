#include "node/machine/machine_feed.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keel/wire/envelope.hpp"
#include "machine/has_sessions.hpp"
#include "node/machine/call_machine.hpp"

namespace keel {

MachineFeed::MachineFeed(const MachineFeedNeeds& needs) : MachineFeedNeeds(needs) { applier.connect(*this); }

void MachineFeed::apply() {
  applier.run(raft, node.alive());
  if (node.runs()) state.report_to_raft();
}

template <class Call>
void MachineFeed::tell_machine(std::string_view function, Index first, Call call) {
  try {
    call();
  } catch (const std::exception& e) {
    state.stop_as_failed(first,
                         {ErrorCode::failed, fmt::format("the state machine threw in `{}`: {}", function, e.what())});
  } catch (...) {
    state.stop_as_failed(first, {ErrorCode::failed, fmt::format("the state machine threw in `{}`", function)});
  }
}

// Contexts stay with the callers until the commands are applied.
void MachineFeed::announce(const std::vector<Entry>& entries) {
  if (state.is_broken() || entries.empty() || raft.configurations().current()->machine_version > versions.own()) return;
  tell_machine("appended", entries.front().index, [&] {
    if (!machine.wants_appended()) return;
    std::vector<Command> commands;
    for (const Entry& entry : entries) {
      if (!is_for_machine(entry.kind) || versions.skips(entry.index)) continue;
      const Configuration& rules = *raft.configurations().at(std::max(entry.index, state.reported()));
      if (options.before_command) options.before_command(entry.index);
      commands.push_back({entry.index, entry.term, entry.kind, entry.payload.bytes(), wire::envelope_of(entry.payload),
                          nullptr, rules.machine_version, rules.format_level});
    }
    machine.appended(commands, {entries.front().index, entries.back().index});
  });
}

void MachineFeed::truncated(IndexRange range) {
  if (state.is_broken()) return;
  tell_machine("truncated", range.first, [&] { machine.truncated(range); });
}

bool MachineFeed::is_ready(const Entry& entry) {
  if (entry.kind == EntryKind::check && checker.waits_for_snapshot()) return false;
  return versions.may_apply(entry) && (versions.skips(entry.index) || gate.may_apply(entry));
}

bool MachineFeed::skips(Index index) const { return versions.skips(index); }

Context MachineFeed::context_of(const Entry& entry, const Envelope& envelope) {
  if (options.before_command) options.before_command(entry.index);
  return submitter.context_of(entry, envelope);
}

void MachineFeed::applied(const Entry& entry, const Envelope* envelope, Reply* reply) {
  state.applied(entry, envelope);
  if (entry.index == founding_index) founding.learn(wire::envelope_of(entry.payload).origin_tag);
  if (entry.kind == EntryKind::session && !entry.payload.empty()) warn_of_missing_sessions();
  retention.applied(entry);
  if (entry.kind != EntryKind::hold) return submitter.applied({entry.term, entry.index}, envelope, reply);
  holds.applied(entry);
  const Envelope origin = wire::envelope_of(entry.payload);
  Reply none;
  submitter.applied({entry.term, entry.index}, &origin, &none);
}

// Only a warning: a program may have sessions of its own, or a wrapper that hides its SessionMachine.
void MachineFeed::warn_of_missing_sessions() {
  if (std::exchange(has_checked_sessions_, true)) return;
  if (call_machine<bool>([this] { return has_sessions(machine); }).value_or(true)) return;
  node.record(OptionsWarning{
      "the leader has opened a session, and this node's state machine has taken that entry for a "
      "command: put a SessionMachine around it on every replica, and rebuild this one (docs/guide/clients.md)"});
}

void MachineFeed::skipped(const Entry& entry) {
  node.record(EntrySkipped{entry.index, entry.kind, reaches_machine(entry.kind)});
  if (!reaches_machine(entry.kind)) return;
  if (entry.kind == EntryKind::timer) machine.skip(entry.index);
  snapshotter.command_skipped(entry.index);
  checker.command_skipped(entry.index);
}

void MachineFeed::check_state(Index index, std::uint32_t format_level) { checker.check_state(index, format_level); }

void MachineFeed::machine_failed(Index first, Error error) { state.stop_as_failed(first, std::move(error)); }

void MachineFeed::log_unreadable(Index first, Error error) {
  repair.committed_entry_unreadable(first, std::move(error));
}

void MachineFeed::wake() { node.wake(); }

}  // namespace keel
