#include "node/state/applier.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "keel/wire/envelope.hpp"
#include "runtime/machine/catching.hpp"

namespace keel {
namespace {

// The log store may be the user's own. Whatever it returns, only entries that Raft knows to be committed are applied.
Result<std::vector<Entry>> check_read(const Log& log, IndexRange wanted, std::vector<Entry> found) {
  if (found.empty()) {
    return fail(ErrorCode::corrupt, fmt::format("the log store returned no entries for {} to {}", wanted.first.value(),
                                                wanted.last.value()));
  }
  Index expected = wanted.first;
  for (const Entry& entry : found) {
    if (entry.index != expected || entry.index > wanted.last || !log.has({entry.term, entry.index})) {
      return fail(
          ErrorCode::corrupt,
          fmt::format("reading entries {} to {}, the log store returned entry {} of term {} instead of entry {}",
                      wanted.first.value(), wanted.last.value(), entry.index.value(), entry.term.value(),
                      expected.value()));
    }
    ++expected;
  }
  return found;
}

}  // namespace

Applier::Applier(LogStore& log, StateMachine& machine, Limits limits, AtStart start)
    : log_(log),
      machine_(machine),
      limits_(limits),
      left_this_turn_(limits),
      position_(start.base),
      target_(start.base),
      machine_start_(start.machine),
      node_start_(std::min(start.node, start.machine)),
      machine_index_(start.machine) {}

void Applier::extend(IndexRange range) {
  KEEL_ASSERT(range.first == target_.next(), "ranges to apply follow one another");
  target_ = range.last;
}

void Applier::hold() {
  held_ = true;
  forget_read();
}

void Applier::give_up_from(Index first) {
  target_ = std::min(target_, first.previous());
  lacks_data_ = false;
  forget_read();
}

// Drops the entries that were read, and the result of a read in progress.
void Applier::forget_read() {
  entries_read_.clear();
  if (applying_) return;
  busy_ = false;
  ++last_call_;
}

// An older snapshot than the machine's own state also sets the position back.
void Applier::restored(const LogBase& base) {
  const Index index = base.position.index;
  follow(*base.configuration);
  KEEL_ASSERT(held_ && !applying_, "a state machine is restored between two batches");
  held_ = false;
  stop_timing();
  lacks_data_ = false;
  machine_start_ = node_start_ = machine_index_ = index;
  position_ = std::min(target_, index);
}

void Applier::follow(const Configuration& configuration) {
  version_ = configuration.used_version();
  format_level_ = configuration.format_level;
}

void Applier::skip_applied() { position_ = std::max(position_, std::min(target_, node_start_)); }

void Applier::pass_unreadable() {
  KEEL_ASSERT(position_ < machine_start_, "only an entry that the machine has can be passed");
  ++position_;
  version_ = 0;
  left_this_turn_.entries -= std::min<std::size_t>(left_this_turn_.entries, 1);
  sink_->wake();
}

void Applier::run(const Raft& raft, const std::weak_ptr<const void>& alive) {
  running_ = true;
  skip_applied();
  while (has_more() && left_this_turn_.entries > 0 && left_this_turn_.bytes > 0) {
    if (version_ == 0) follow(*raft.configurations().at(std::max(position_, Index(1))));
    if (!entries_read_.empty() && entries_read_.front().index == position_.next()) {
      apply_batch(take_read(), alive);
      continue;
    }
    entries_read_.clear();  // the last batch has ended early
    const auto cached =
        raft.cached(IndexRange{position_.next(), end()}.first_few(batch_entries()), left_this_turn_.bytes);
    if (cached.empty()) {
      read_entries(raft, alive);
    } else {
      const auto entries = cached.first(std::min(cached.size(), left_this_turn_.entries));
      batch_.assign(entries.begin(), entries.end());
      apply_batch(std::move(batch_), alive);
    }
  }
  running_ = false;
}

// One read may fill several batches.
std::vector<Entry> Applier::take_read() {
  const std::size_t count = std::min<std::size_t>(batch_entries(), end() - position_);
  if (entries_read_.size() <= count) return std::exchange(entries_read_, {});
  const auto rest = entries_read_.begin() + static_cast<std::ptrdiff_t>(count);
  std::vector<Entry> entries(std::move_iterator(entries_read_.begin()), std::move_iterator(rest));
  entries_read_.erase(entries_read_.begin(), rest);
  return entries;
}

// `raft` lives as long as what `alive` guards.
void Applier::read_entries(const Raft& raft, const std::weak_ptr<const void>& alive) {
  busy_ = true;
  const std::uint64_t call = ++last_call_;
  const Index last = position_ < machine_start_ ? std::min(target_, machine_start_) : end();
  const IndexRange wanted = IndexRange{position_.next(), last}.first_few(limits_.entries);
  log_.read(wanted, limits_.bytes, [this, &raft, wanted, call, alive](Result<std::vector<Entry>> found) {
    if (alive.expired() || call != last_call_ || !busy_ || stopped_) return;
    busy_ = false;
    if (found) found = check_read(raft.log(), wanted, std::move(*found));
    if (!found) return sink_->log_unreadable(wanted.first, std::move(found).error());
    entries_read_ = std::move(*found);
    if (!running_) sink_->wake();
  });
}

// A check is the first entry of its batch, so that the machine is idle and has exactly the state before it.
void Applier::cut_batch(std::vector<Entry>& entries) {
  const auto end = std::ranges::find_if(entries, [&](const Entry& entry) {
    const bool is_check = entry.kind == EntryKind::check && entry.payload.empty();
    return (is_check && entry.index != position_.next()) || !sink_->is_ready(entry);
  });
  entries.erase(end, entries.end());
}

void Applier::recall(std::span<const Entry> entries) {
  version_ = 0;
  for (const Entry& entry : entries) {
    if (entry.index > machine_start_ || stopped_) return;
    left_this_turn_.bytes -= std::min(left_this_turn_.bytes, entry.payload.size());
    left_this_turn_.entries -= std::min<std::size_t>(left_this_turn_.entries, 1);
    position_ = entry.index;
    sink_->recalled(entry);
  }
}

void Applier::apply_batch(std::vector<Entry> entries, const std::weak_ptr<const void>& alive) {
  KEEL_ASSERT(!entries.empty() && entries.front().index == position_.next(), "entries are applied in order");
  if (position_ < machine_start_) return recall(entries);
  const bool are_plain = sink_->are_plain_commands(entries);
  if (!are_plain) cut_batch(entries);
  lacks_data_ = entries.empty();
  if (lacks_data_) return;
  batch_ = std::move(entries);
  commands_.clear();
  for (const Entry& entry : batch_) {
    left_this_turn_.bytes -= std::min(left_this_turn_.bytes, entry.payload.size());
    const bool is_skipped = !are_plain && reaches_machine(entry.kind) && sink_->skips(entry.index);
    if (is_skipped) sink_->skipped(entry);
    if (is_skipped && entry.kind != EntryKind::timer) continue;  // the TimerMachine must drop that timer
    if (reaches_machine(entry.kind)) {
      const Envelope envelope = wire::envelope_of(entry.payload);
      commands_.emplace_back(entry.index, entry.term, entry.kind, entry.payload.bytes(), envelope,
                             sink_->context_of(entry, envelope), version_, format_level_);
    } else if (entry.kind == EntryKind::configuration) {
      const auto configuration = decode_configuration(entry.payload.bytes());
      KEEL_ASSERT(configuration, "Raft has decoded every configuration in its log");
      follow(*configuration);
    } else if (entry.kind == EntryKind::check) {
      entry.payload.empty() ? sink_->check_state(entry.index, format_level_) : sink_->check_report(entry);
    } else if (!is_for_raft(entry.kind) && entry.kind != EntryKind::hold) {
      sink_->skipped(entry);
    }
  }
  if (stopped_) return;  // the machine may stop the node from inside any call
  left_this_turn_.entries -= std::min(left_this_turn_.entries, batch_.size());
  busy_ = true;
  const std::uint64_t call = ++last_call_;
  if (commands_.empty() && !passes_empty_batches_) return finish_batch(Replies{});
  applying_ = true;
  if (clock_ != nullptr) batch_began_ = clock_->now();
  try {
    machine_.apply(commands_, batch_end(),
                   [weak = self_.of(*this, [&] { return alive; }), call](Result<Replies>&& replies) {
                     const auto self = weak.lock();
                     if (self == nullptr || call != self->last_call_ || !self->busy_ || self->stopped_) return;
                     self->finish_batch(std::move(replies));
                     if (!self->running_) self->sink_->wake();
                   });
  } catch (...) {
    fail_machine(machine_threw().error());
  }
}

void Applier::finish_batch(Result<Replies>&& replies) {
  if (clock_ != nullptr && applying_) batch_time_ += clock_->now() - batch_began_;
  applying_ = false;
  if (!replies) return fail_machine(std::move(replies).error());
  if (replies->size() != commands_.size()) {
    return fail_machine({ErrorCode::failed, fmt::format("the state machine returned {} replies to {} commands",
                                                        replies->size(), commands_.size())});
  }
  busy_ = false;
  position_ = batch_end();
  if (!replies->empty()) size_next_batch(*replies);
  if (!commands_.empty() || passes_empty_batches_) machine_index_ = position_;
  std::size_t next = 0;
  for (const Entry& entry : batch_) {
    const bool seen = next < commands_.size() && commands_[next].index == entry.index;
    sink_->applied(entry, seen ? &commands_[next].envelope : nullptr, seen ? &(*replies)[next] : nullptr);
    if (seen) ++next;
  }
  commands_.clear();
  batch_.clear();
}

void Applier::size_next_batch(const Replies& replies) {
  std::size_t bytes = 0;
  for (const Reply& reply : replies)
    bytes += reply.size();
  const std::size_t fitting = limits_.bytes / std::max<std::size_t>(bytes / replies.size(), 1);
  next_batch_ = std::clamp<std::size_t>(fitting, 1, std::max(next_batch_, 2 * batch_.size()));
}

void Applier::fail_machine(Error error) {
  applying_ = false;
  if (stopped_) return;
  stopped_ = true;
  if (commands_.size() > 1) {
    error.message += fmt::format(" (at one of the entries {} to {})", commands_.front().index.value(),
                                 commands_.back().index.value());
  }
  sink_->machine_failed(commands_.empty() ? position_.next() : commands_.front().index, std::move(error));
}

}  // namespace keel
