#include "node/io/machine_feed.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "keel/wire/envelope.hpp"
#include "node/state/call_machine.hpp"
#include "node/storage/repair.hpp"
#include "runtime/machine/session_table.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {
namespace {

bool has_report(const Entry& entry, ResultReport::Kind kind) {
  return entry.kind == EntryKind::check && !entry.payload.empty() &&
         entry.payload.bytes().front() == std::byte{std::to_underlying(kind)};
}

}  // namespace

MachineFeed::MachineFeed(const MachineFeedNeeds& needs) : MachineFeedNeeds(needs) {
  applier.connect(*this);
  if (machine.stack().is_in_memory) applier.keep_batches_small();
  machine.on_failed_task([this](const Error& why) {
    applier.fail_machine(why);
    if (node.runs()) snapshotter.abandon_save();
  });
}

// A skipped command must leave the log, also if the node has stopped between its snapshot and the compaction.
void MachineFeed::start(Index known) {
  if (SessionTable* const sessions = machine.stack().sessions; sessions && metadata.notes().stack.lacks_sessions)
    sessions->stop_assuming_use();
  for (const Index index : raft.configurations().current()->skipped) {
    if (index >= raft.log().first() && index <= known) snapshotter.command_skipped(index);
  }
}

void MachineFeed::apply() {
  if (node.steady().holds() && !applier.has_more()) return;
  applier.run(raft, node.alive());
  if (node.runs()) state.report_to_raft();
  if (node.runs()) record_stack();
}

// A state machine without sessions may have failed because it lacks them. So after a failure `lacks_sessions` is
// cleared, and the next start may add sessions.
void MachineFeed::record_stack() {
  if (raft.configurations().current()->format_level < format_with_histories) return;
  StackRecord record = metadata.notes().stack;
  if (state.is_broken()) {
    record.lacks_sessions = false;
  } else if (restorer.has_state() && state.log_time() != WallTime()) {
    const MachineStack& stack = machine.stack();
    const bool is_unused = stack.sessions != nullptr && !stack.sessions->is_in_use();
    const bool needs_sessions = has_opened_session_ || snapshot_set.newest() != Index();
    record.has_sessions = !is_unused && (record.has_sessions || (stack.has_sessions && needs_sessions));
    record.lacks_sessions = (stack.lacks_sessions || (is_unused && record.lacks_sessions)) && !record.has_sessions;
    record.has_used_timers = record.has_used_timers || has_fired_timer_ || machine.table().size() > 0;
  }
  if (std::exchange(metadata.edit().stack, record) != record) metadata.write();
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
  if (state.is_broken() || entries.empty() || !versions.fits_cluster()) return;
  tell_machine("appended", entries.front().index, [&] {
    if (!machine.wants_appended()) return;
    std::vector<Command> commands;
    for (const Entry& entry : entries) {
      if (!is_for_machine(entry.kind) || versions.skips(entry.index)) continue;
      const Configuration& rules = *raft.configurations().at(std::max(entry.index, state.reported()));
      if (options.internal.before_command) options.internal.before_command(entry.index);
      commands.push_back({entry.index, entry.term, entry.kind, entry.payload.bytes(), wire::envelope_of(entry.payload),
                          nullptr, rules.used_version(), rules.format_level});
    }
    machine.appended(commands, {entries.front().index, entries.back().index});
  });
}

void MachineFeed::truncated(IndexRange range) {
  if (state.is_broken()) return;
  tell_machine("truncated", range.first, [&] { machine.truncated(range); });
}

bool MachineFeed::is_own_comparison(const Entry& entry) const {
  return has_report(entry, ResultReport::Kind::comparison) && proof.takes_part_in(entry.index);
}

// A comparison begins a batch, like a regular check. Records of results do not, because a replay has very many.
bool MachineFeed::is_ready(const Entry& entry) {
  if (state.waits_for_state(entry.index)) return false;
  const bool is_comparison = is_own_comparison(entry);
  if (is_comparison && entry.index != applier.position().next()) return false;
  if (entry.kind == EntryKind::check && (entry.payload.empty() || is_comparison) && checker.waits_for_snapshot())
    return false;
  if (!versions.may_apply(entry)) return false;
  if (versions.skips(entry.index)) return true;
  if (stops_for_sessions(entry)) return false;
  if (gate.may_apply(entry)) return eras.admits(entry);
  if (entry.index == applier.position().next()) restorer.install_instead_of(entry.index);
  return false;
}

// A steady node has no gate.
bool MachineFeed::are_plain_commands(std::span<const Entry> entries) const {
  return node.steady().holds() && versions.lets_all_pass() &&
         std::ranges::all_of(entries, [](const Entry& entry) { return entry.kind == EntryKind::command; });
}

// Whether applying must stop at this entry because the state machine lacks sessions. The commands before the entry are
// still applied.
bool MachineFeed::stops_for_sessions(const Entry& entry) {
  if (entry.kind != EntryKind::session || !machine.stack().lacks_sessions) return false;
  if (!SessionTable::has_terms(entry.payload.bytes())) return false;
  if (entry.index != applier.position().next()) return true;
  Error why = missing_sessions_error();
  if (machine.stack().may_be_on_disk) why.message += "; then let this node join again with an empty store";
  state.stop_as_failed(entry.index, std::move(why));
  return true;
}

bool MachineFeed::skips(Index index) const { return versions.skips(index); }

Context MachineFeed::context_of(const Entry& entry, const Envelope& envelope) {
  if (options.internal.before_command) options.internal.before_command(entry.index);
  return submitter.context_of(entry, envelope);
}

// Updates the node's own state from an entry. Applied and recalled entries both pass through here, so they have the
// same effect.
void MachineFeed::learn(const Entry& entry, const Envelope* envelope) {
  state.applied(entry, envelope);
  if (const SnapshotInfo* snapshot = snapshot_set.find({entry.term, entry.index})) state.reached(snapshot->base);
  if (entry.index == founding_index) founding.learn(wire::envelope_of(entry.payload).origin_tag);
  retention.applied(entry);
  if (entry.kind == EntryKind::command || entry.kind >= EntryKind::application) return;
  if (!has_report(entry, ResultReport::Kind::results)) node.steady().end();
  if (entry.kind == EntryKind::timer) has_fired_timer_ = true;
  if (entry.kind == EntryKind::session) has_opened_session_ = true;
  if (entry.kind == EntryKind::hold) holds.applied(entry);
}

void MachineFeed::recalled(const Entry& entry) {
  const bool is_skipped = std::ranges::binary_search(raft.configurations().current()->skipped, entry.index);
  const bool is_command = reaches_machine(entry.kind) && (!is_skipped || entry.kind == EntryKind::timer);
  const Envelope envelope = wire::envelope_of(entry.payload);
  learn(entry, is_command ? &envelope : nullptr);
  if (!is_skipped) return;
  snapshotter.command_skipped(entry.index);
  checker.command_skipped(entry.index);
}

void MachineFeed::applied(const Entry& entry, const Envelope* envelope, Reply* reply) {
  learn(entry, envelope);
  if (entry.kind == EntryKind::session && !entry.payload.empty()) warn_of_missing_sessions();
  if (entry.index == options.skip_entry && !reaches_machine(entry.kind)) warn_of_wrong_skip();
  if (entry.kind != EntryKind::hold) return results.applied(entry, envelope, reply);
  const Envelope origin = wire::envelope_of(entry.payload);
  Reply none;
  results.applied(entry, &origin, &none);
}

// Missing sessions cause only a warning: a program may have sessions of its own.
void MachineFeed::warn_of_missing_sessions() {
  if (std::exchange(has_checked_sessions_, true) || machine.stack().has_sessions) return;
  node.record(
      OptionsWarning{"the leader has opened a session, and this node's state machine has taken that entry for a "
                     "command: run the same kind of machine on every replica, and rebuild this one "
                     "(docs/guide/clients.md)"});
}

// The kind of an entry is known only once it is committed, so a wrong index cannot be refused at the start.
void MachineFeed::warn_of_wrong_skip() {
  node.record(
      OptionsWarning{fmt::format("entry {} is not skipped, because it is not a command: find the command's index with "
                                 "KEEL_SKIP_ENTRY=find or `keelctl log dump`",
                                 options.skip_entry.value())});
}

void MachineFeed::skipped(const Entry& entry) {
  node.record(EntrySkipped{entry.index, entry.kind, reaches_machine(entry.kind)});
  if (!reaches_machine(entry.kind)) return;
  if (entry.kind == EntryKind::timer) machine.skip(entry.index);
  snapshotter.command_skipped(entry.index);
  checker.command_skipped(entry.index);
}

void MachineFeed::check_state(Index index, std::uint32_t format_level) { checker.check_state(index, format_level); }

void MachineFeed::check_report(const Entry& entry) {
  if (is_own_comparison(entry)) checker.compare_state(entry.index);
}

// The machine's pending tasks could store the failed batch. A snapshot that needs them would never end.
void MachineFeed::machine_failed(Index first, Error error) {
  state.stop_as_failed(first, std::move(error));
  if (machine.drop_tasks()) snapshotter.abandon_save();
}

// A damaged entry that the state machine has already applied may be passed over: the machine does not need it, and a
// sole member has no peer to get it from.
void MachineFeed::log_unreadable(Index first, Error error) {
  if (error.code == ErrorCode::corrupt && first <= applier.applied() &&
      (first <= snapshot_set.newest() || is_alone(raft))) {
    repair.entry_unreadable(first, error);
    return applier.pass_unreadable();
  }
  if (error.code == ErrorCode::corrupt && restorer.install_instead_of(first)) return;
  repair.committed_entry_unreadable(first, std::move(error));
}

void MachineFeed::wake() { node.wake(); }

}  // namespace keel
