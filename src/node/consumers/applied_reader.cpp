#include "node/consumers/applied_reader.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/timeout.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/wire/envelope.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {

// `contains` is called before `forgotten`, because a machine on another thread may forget entries meanwhile.
Executed::Verdict verdict_of(const PassedOver* passed_over, Index index) {
  if (passed_over == nullptr) return Executed::Verdict::yes;
  if (passed_over->contains(index)) return Executed::Verdict::no;
  return index <= passed_over->forgotten() ? Executed::Verdict::forgotten : Executed::Verdict::yes;
}

}  // namespace

Executed::Verdict Executed::judge(const Entry& entry) const {
  if (!reaches_machine(entry.kind) || entry.kind == EntryKind::session || entry.kind == EntryKind::split)
    return Verdict::no;
  if (entry.index < first_with_known_skips()) return Verdict::forgotten;
  if (std::ranges::binary_search(skipped_, entry.index)) return Verdict::no;
  if (entry.kind == EntryKind::timer) return verdict_of(timers_, entry.index);
  if (commands_ == nullptr || wire::envelope_of(entry.payload).session == 0) return Verdict::yes;
  return verdict_of(commands_, entry.index);
}

Index Executed::first_certain() const {
  Index first = first_with_known_skips();
  for (const PassedOver* each : {commands_, timers_}) {
    if (each != nullptr) first = std::max(first, each->forgotten().next());
  }
  return first;
}

// A list of skipped entries that is full may have dropped its oldest items.
Index Executed::first_with_known_skips() const {
  return skipped_.size() < max_skipped_entries ? Index(1) : skipped_.front();
}

void AppliedReader::read(Index from, std::size_t max_bytes, Duration wait, Completion<AppliedEntries> done) {
  was_called_ = true;
  last_call_ = node.now();
  if (!node.runs()) return node.refuse(std::move(done), node.failed_error());
  if (state.is_broken()) return node.refuse(std::move(done), state.why_stopped());
  if (calls_.size() >= max_calls) {
    return node.refuse(
        std::move(done),
        {ErrorCode::overloaded, fmt::format("{} consumers already wait on this node; try again later", max_calls)});
  }
  calls_.push_back({std::max(from, Index(1)), std::min(max_bytes, bytes_per_turn), node.now() + bounded_timeout(wait),
                    std::move(done)});
  next_look_ = node.now();
  node.wake();
}

void AppliedReader::run() {
  if (calls_.empty()) return;
  const Instant now = node.now();
  const bool has_moved = std::exchange(looked_at_, last_readable()) != last_readable();
  const bool is_hung = raft.is_stalled() || health.why_hung().has_value();
  const bool begins_to_hang = !std::exchange(was_hung_, is_hung) && is_hung;
  if (!has_moved && !begins_to_hang && (!next_look_ || now < *next_look_)) return;
  next_look_.reset();
  bytes_left_ = bytes_per_turn;
  for (auto call = calls_.begin(); call != calls_.end();) {
    if (bytes_left_ == 0) {
      next_look_ = now;
      return;
    }
    Answer answer = serve(*call);
    if (!node.runs()) return;  // the store has stopped the node, and all calls have ended
    if (answer) node.completions().add(std::move(call->done), std::move(*answer));
    if (!answer && call->from > looked_at_) next_look_ = earliest(next_look_, call->deadline);
    call = answer ? calls_.erase(call) : std::next(call);
  }
}

void AppliedReader::end_all(const Error& why) {
  next_look_.reset();
  for (Call& call : std::exchange(calls_, {}))
    node.completions().add<AppliedEntries>(std::move(call.done), std::unexpected(why));
}

// While a snapshot replaces the state, the machine cannot say which entries it has executed. A durable machine may be
// ahead of the position, but the log's entries there are not known to be the committed ones yet.
Index AppliedReader::last_readable() const {
  return restorer.has_state() ? std::min(applier.position(), raft.log().last().index) : Index();
}

Executed AppliedReader::executed() const {
  const SessionTable* const sessions = machine.stack().sessions;
  return {sessions == nullptr ? nullptr : &sessions->passed_over(), &machine.timers_passed_over(),
          raft.configurations().current()->skipped};
}

bool AppliedReader::is_removed() const {
  return !raft.is_member() && !metadata.notes().joining && raft.leader() == nobody;
}

AppliedReader::Answer AppliedReader::serve(Call& call) {
  if (call.from > last_readable()) {
    call.read.reset();
    if (is_removed()) {
      return fail(ErrorCode::failed,
                  "this node was removed from the cluster, and gets no more entries; follow another one");
    }
    if (auto hung = health.why_hung()) return std::unexpected(std::move(*hung));
    // A database whose command hangs writes no log either, so its machine may never get another batch.
    if (raft.is_stalled())
      return fail(ErrorCode::no_leader, "this node's disk is not responding; try again, or use another node");
    if (node.now() < call.deadline) return std::nullopt;
    return AppliedEntries{{}, call.from};
  }
  if (call.from == Index(1) && raft.log().base().index == Index(1)) return AppliedEntries{{}, Index(2)};  // the genesis
  if (call.from < raft.log().first()) return too_late(call.from);
  const std::span<const Entry> cached = raft.cached({call.from, last_readable()}, call.max_bytes);
  return cached.empty() ? serve_from_store(call) : select(cached);
}

AppliedReader::Answer AppliedReader::serve_from_store(Call& call) {
  if (!call.read) {
    if (call.store_read == 0 && store_reads_ < max_store_reads) read_store(call);
    return std::nullopt;
  }
  if (auto good = check_read(call.from, *call.read); !good) {
    if (good.error().code == ErrorCode::corrupt) repair.entry_unreadable(call.from, good.error());
    good.error().message = fmt::format("cannot read entry {}: {}", call.from.value(), good.error().message);
    return std::unexpected(std::move(good).error());
  }
  std::span<const Entry> entries = **call.read;
  entries = entries.first(std::min<std::size_t>(entries.size(), last_readable() - call.from + 1));
  return select(entries.first(Log::fitting(entries, call.max_bytes)));
}

void AppliedReader::read_store(Call& call) {
  ++store_reads_;
  const std::uint64_t number = call.store_read = ++last_store_read_;
  const auto range = IndexRange{call.from, last_readable()}.first_few(1 + (call.max_bytes / Log::entry_overhead));
  log.read(range, std::max<std::size_t>(call.max_bytes, 1),
           node.completion([this, number](Result<std::vector<Entry>> read) {
             --store_reads_;
             if (const auto call = std::ranges::find(calls_, number, &Call::store_read); call != calls_.end()) {
               call->store_read = 0;
               call->read = std::move(read);
             }
             if (!calls_.empty()) next_look_ = node.now();
             node.wake();
           }));
}

// The store may be the user's own, and the log may have been replaced during the read.
Result<void> AppliedReader::check_read(Index from, const Result<std::vector<Entry>>& read) const {
  if (!read)
    return fail(read.error().code == ErrorCode::corrupt ? ErrorCode::corrupt : ErrorCode::io, read.error().message);
  const auto is_in_place = [this, next = from](const Entry& entry) mutable {
    return entry.index == std::exchange(next, next.next()) && raft.log().has({entry.term, entry.index});
  };
  if (!read->empty() && std::ranges::all_of(*read, is_in_place)) return {};
  return fail(ErrorCode::io, "the log store returned other entries than the log has");
}

// Selects the executed entries. Stops before the first entry whose verdict is `forgotten`, so that the consumer still
// gets all entries before it.
Result<AppliedEntries> AppliedReader::select(std::span<const Entry> entries) {
  const Executed judge = executed();
  AppliedEntries part{{}, entries.front().index};
  part.entries.reserve(entries.size());
  for (const Entry& entry : entries) {
    const Executed::Verdict verdict = judge.judge(entry);
    if (verdict == Executed::Verdict::forgotten) break;
    if (verdict == Executed::Verdict::yes) part.entries.push_back(entry);
    if (entry.kind == EntryKind::split && !part.split) part.split = entry;
    part.next = entry.index.next();
    bytes_left_ -= std::min(bytes_left_, Log::cost(entry));
  }
  if (part.next == entries.front().index) return too_late(part.next);
  return part;
}

std::unexpected<Error> AppliedReader::too_late(Index from) const {
  const Index first = std::max(raft.log().first(), executed().first_certain());
  return std::unexpected(
      Error{.code = ErrorCode::compacted,
            .message = fmt::format("entry {} is not available any more: follow from entry {}, or start from a snapshot",
                                   from.value(), first.value()),
            .first_available = first.value()});
}

}  // namespace keel
