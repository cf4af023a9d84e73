#include "node/storage/retention.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include "core/base/assert.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"

namespace keel {
namespace {

constexpr std::uint64_t marks_per_bound = 64;
constexpr std::uint64_t least_bytes_per_mark = 4096;
constexpr std::uint64_t least_bytes_for_machine = 1u << 20;
constexpr std::size_t max_marks = 4096;

// Returns `amount` * `part` / `whole`, rounded down, and at most `amount`.
std::uint64_t share_of(std::uint64_t amount, std::uint64_t part, std::uint64_t whole) {
  if (part >= whole) return amount;
  return static_cast<std::uint64_t>(static_cast<double>(amount) * static_cast<double>(part) /
                                    static_cast<double>(whole));
}

}  // namespace

CompactionPoint compaction_point(Index recoverable, std::span<const LogPin> pins, Pressure pressure) {
  CompactionPoint point{recoverable};
  if (pressure >= Pressure::high) return point;
  for (const LogPin& pin : pins) {
    const Index base = pin.first ? std::max(pin.first->previous(), pin.earliest_base) : recoverable;
    if (base < point.base) point = {base, pin.holder};
  }
  return point;
}

// The sizes of the entries from before the start are not known, so each counts as the average.
Retention::Retention(const RetentionNeeds& needs, Index covered, WallTime time) : RetentionNeeds(needs) {
  const Index base = raft.log().base().index;
  const Index end = raft.log().last().index;
  const Index last = std::clamp(covered, base, end);
  begin_at(last, time);
  if (last == base) return;
  marks_.back().bytes = last_.bytes = share_of(log.stats().bytes, last - base, end - base);
  marks_.insert(marks_.begin(), {base, 0, time});
}

void Retention::begin_at(Index index, WallTime time) {
  configurations_ = raft.configurations();
  configurations_.truncate_from(index.next());
  last_ = {index, 0, {}};
  marks_ = {{index, 0, time}};
}

// A snapshot has replaced the state. If the log stays, and no configuration was passed over, its holders stay too.
void Retention::skip_to(Index index) {
  const Index base = raft.log().base().index;
  if (base > last_.index || raft.configurations().current_index() > last_.index)
    return begin_at(index, marks_.back().time);
  last_.bytes += share_of(log.stats().bytes, index - last_.index, raft.log().last().index - base);
  last_.index = index;
}

void Retention::applied(const Entry& entry) {
  if (entry.index <= last_.index) return;
  if (entry.index != last_.index.next()) skip_to(entry.index.previous());
  if (entry.kind == EntryKind::genesis || entry.kind == EntryKind::configuration) keep_configuration(entry);
  last_.index = entry.index;
  last_.bytes += wire::frame_size(entry);
  const std::uint64_t step = std::max(options.max_held_log_bytes / marks_per_bound, least_bytes_per_mark);
  if (last_.bytes - marks_.back().bytes >= step) add_mark(entry);
}

void Retention::keep_configuration(const Entry& entry) {
  // Raft has decoded the configuration before, and still has it unless a snapshot has replaced the log meanwhile.
  const bool is_known = entry.index > std::max(raft.log().base().index, raft.status().applied) &&
                        raft.log().has({entry.term, entry.index});
  if (is_known) {
    configurations_.append_from(raft.configurations(), entry.index);
  } else {
    (void)configurations_.append(entry);
  }
  forget_compacted();
}

void Retention::add_mark(const Entry& entry) {
  marks_.push_back(
      {last_.index, last_.bytes, std::max(marks_.back().time, wire::envelope_of(entry.payload).wall_time)});
  forget_compacted();
}

void Retention::forget_compacted() {
  while (marks_.size() > 1 && marks_[1].index <= raft.log().base().index)
    marks_.erase(marks_.begin());
  if (marks_.size() > max_marks) marks_.erase(std::next(marks_.begin()));  // makes the oldest estimate coarser
  configurations_.forget_before(std::max(marks_.front().index, raft.log().base().index));
}

// The earliest base after which the entries up to `last` fit the bound. Between two marks, entries count as equally
// large.
Index Retention::earliest_base_within(Index last, std::uint64_t max_bytes) const {
  const auto after = [this](auto is_before) {
    const auto found = std::ranges::partition_point(marks_, is_before);
    return std::pair(*std::prev(found), found == marks_.end() ? last_ : *found);
  };
  const auto [low, high] = after([last](const Mark& mark) { return mark.index <= last; });
  const std::uint64_t bytes = low.bytes + share_of(high.bytes - low.bytes, last - low.index, high.index - low.index);
  if (bytes - marks_.front().bytes <= max_bytes) return marks_.front().index;
  const std::uint64_t cut = bytes - max_bytes;
  const auto [from, to] = after([cut](const Mark& mark) { return mark.bytes < cut; });
  return from.index + share_of(to.index - from.index, cut - from.bytes, to.bytes - from.bytes) + 1;
}

// Every configuration that the log keeps is in memory too, so less of the log is held for the machine than for a named
// consumer. Two marks cover the error of `earliest_base_within`.
LogPin Retention::pin_of_machine(Index recoverable) const {
  const Index machine = applier.machine_index();
  if (!stack.may_be_on_disk || machine == Index() || machine < raft.log().base().index) return {};
  const std::uint64_t bound = options.max_held_log_bytes;
  return pin(LogHolder::machine, machine.next(), recoverable,
             std::max(2 * (bound / marks_per_bound), std::min(bound, least_bytes_for_machine)));
}

LogPin Retention::pin(LogHolder holder, std::optional<Index> first, Index recoverable, std::uint64_t max_bytes) const {
  if (!first || max_bytes == 0) return {};
  return {holder, first, std::max(earliest_base_within(recoverable, max_bytes), raft.log().base().index)};
}

Receivers::Facts Retention::facts_for_receivers() const {
  Receivers::Facts facts{{}, raft.log().base().index, raft.commit(), node.now(), raft.options().election_timeout};
  const auto* const leader = std::get_if<Leader>(&raft.role_state());
  if (leader != nullptr && !raft.is_asleep()) facts.peers = leader->peers;
  return facts;
}

CompactionPoint Retention::find_point(Index recoverable, const ForProgram& kept) {
  if (recoverable < marks_.front().index || recoverable > last_.index) return {recoverable};
  const std::uint64_t bound = options.max_held_log_bytes;
  const Receivers::Needs peers = receivers_.needs(recoverable, facts_for_receivers());
  const std::array pins = {
      pin(LogHolder::program, kept.first, recoverable, kept.max_bytes),
      pin(LogHolder::consumer, holds.first_needed(), recoverable, bound),
      pin_of_machine(recoverable),
      pin(LogHolder::receiver, peers.catching_up, recoverable, ~std::uint64_t{0}),
      pin(LogHolder::receiver, peers.falling_behind, recoverable, bound),
  };
  return compaction_point(recoverable, pins, space.pressure());
}

std::string Retention::holder() const {
  if (point_.base != raft.log().base().index) return {};
  if (point_.holder == LogHolder::machine) return "the state machine";
  if (point_.holder == LogHolder::receiver) return "a node that catches up after a snapshot";
  if (point_.holder != LogHolder::consumer || !holds.first_needed()) return {};
  const auto named = std::ranges::find(holds.table(), *holds.first_needed(), &HoldTable::value_type::second);
  return named == holds.table().end() ? "a consumer of an earlier range" : "the consumer " + named->first;
}

bool Retention::compact(const LogBase& recoverable, const ForProgram& kept) {
  const Index wanted = recoverable.position.index;
  point_ = find_point(wanted, kept);
  const Index index = point_.base;
  KEEL_ASSERT(index <= wanted, "the log keeps the entries that the node needs to get its state back");
  KEEL_ASSERT((index < wanted) == (point_.holder != LogHolder::none), "all other entries stay only for a holder");
  if (index >= wanted) {
    raft.compact(recoverable);
  } else if (index > raft.log().base().index) {
    raft.compact({.position = {raft.log().term_at(index).value(), index},
                  .time = std::prev(std::ranges::upper_bound(marks_, index, {}, &Mark::index))->time,
                  .genesis = recoverable.genesis,
                  .configuration = configurations_.at(index)});
  }
  return index >= wanted || point_.holder == LogHolder::program;
}

void Retention::check_invariants() const {
  KEEL_ASSERT(!marks_.empty() && marks_.size() <= max_marks, "the marks are bounded, and one is always kept");
  const auto is_disordered = [](const Mark& one, const Mark& next) {
    return one.index >= next.index || one.bytes > next.bytes || one.time > next.time;
  };
  KEEL_ASSERT(std::ranges::adjacent_find(marks_, is_disordered) == marks_.end(), "index, bytes and time rise together");
  KEEL_ASSERT(marks_.back().index <= last_.index && marks_.back().bytes <= last_.bytes,
              "only applied entries have marks");
}

}  // namespace keel
