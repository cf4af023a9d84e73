// A bounded read reuses the last index that the leader has confirmed, which is at most as old as the request for it. A
// heartbeat would say nothing about the age of this node's state, because it may be late, or from a deposed leader.
#include "node/commands/reader.hpp"

#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"

namespace keel {

void Reads::add(Completion<Index> done, std::optional<Instant> deadline) {
  ++last_number_;
  new_.waiting.push_back({std::move(done), deadline.has_value()});
  ++new_.live;
  ++live_;
  if (deadline) deadlines_.add(*deadline, last_number_);
}

void Reads::add_confirmed(Index index, Completion<Index> done, std::optional<Instant> deadline) {
  KEEL_ASSERT(!has_new(), "the reads of a batch have consecutive numbers");
  add(std::move(done), deadline);
  new_.index = index;
  confirmed_.emplace_hint(confirmed_.end(), last_number_, std::exchange(new_, {}));
}

std::optional<Index> Reads::known_since(Instant oldest) const {
  return newest_ && newest_->asked >= oldest ? std::optional(newest_->index) : std::nullopt;
}

ReadId Reads::start_batch(Instant now) {
  const std::uint64_t first = first_new();
  new_.asked = now;
  asked_.emplace_hint(asked_.end(), first, std::exchange(new_, {}));
  return ReadId(first);
}

void Reads::confirmed(ReadId id, Index index) {
  auto batch = asked_.extract(id.value());
  if (batch.empty()) return;
  batch.mapped().index = index;
  if (!newest_ || newest_->asked < batch.mapped().asked) newest_ = {index, batch.mapped().asked};
  confirmed_.insert(std::move(batch));
}

void Reads::end_if_stateless(ReadId id, CompletionQueue& completions) {
  const auto found = confirmed_.find(id.value());
  if (found == confirmed_.end() || found->second.needs_state) return;
  auto batch = confirmed_.extract(found);
  end(batch.mapped(), batch.mapped().index, completions);
}

void Reads::refused(ReadId id, const Error& why, CompletionQueue& completions) {
  auto batch = asked_.extract(id.value());
  if (!batch.empty()) end(batch.mapped(), std::unexpected(why), completions);
}

void Reads::applied(Index index, CompletionQueue& completions) {
  while (!confirmed_.empty() && confirmed_.begin()->second.index <= index) {
    auto batch = confirmed_.extract(confirmed_.begin());
    end(batch.mapped(), index, completions);
  }
}

void Reads::end(Batch& batch, const Result<Index>& result, CompletionQueue& completions) {
  for (Waiting& read : batch.waiting) {
    if (!read.done) continue;
    completions.add(std::exchange(read.done, nullptr), result);
    --live_;
    if (read.has_deadline) {
      deadlines_.removed([this](std::uint64_t number) { return find(number).has_value(); });
    }
  }
}

// The read with this number, if it is still waiting.
std::optional<Reads::Place> Reads::find(std::uint64_t number) {
  const auto in = [&](Batch& batch, std::uint64_t first) -> Waiting* {
    if (number < first || number - first >= batch.waiting.size()) return nullptr;
    Waiting& read = batch.waiting[number - first];
    return read.done ? &read : nullptr;
  };
  if (Waiting* read = in(new_, first_new())) return Place{nullptr, {}, read};
  for (Batches* batches : {&asked_, &confirmed_}) {
    const auto after = batches->upper_bound(number);
    if (after == batches->begin()) continue;
    const auto at = std::prev(after);
    if (Waiting* read = in(at->second, at->first)) return Place{batches, at, read};
  }
  return std::nullopt;
}

void Reads::expire(Instant now, CompletionQueue& completions) {
  deadlines_.expire(now, [&](std::uint64_t number) {
    const auto place = find(number);
    if (!place) return false;
    completions.add<Index>(std::exchange(place->read->done, nullptr),
                           fail(ErrorCode::timed_out, "the read was not confirmed in time; try again"));
    --live_;
    if (place->batches == nullptr) {
      if (--new_.live == 0) new_ = {};
    } else if (--place->at->second.live == 0) {
      place->batches->erase(place->at);
    }
    return true;
  });
}

void Reads::end_all(const Error& why, CompletionQueue& completions, bool spares_stateless) {
  const auto ends = [=](const auto& each) { return each.second.needs_state || !spares_stateless; };
  for (Batches* batches : {&confirmed_, &asked_}) {
    for (auto& each : *batches) {
      if (ends(each)) end(each.second, std::unexpected(why), completions);
    }
    std::erase_if(*batches, ends);
  }
  end(new_, std::unexpected(why), completions);
  new_ = {};
  if (live_ == 0) deadlines_.clear();
}

std::optional<Error> Reader::refusal_of(ReadLevel level) const {
  if (!node.runs()) return node.failed_error();
  if (state.is_broken()) return state.why_stopped();
  if (state.refuses_callers()) return state.why_refused();
  if (progress.is_hung() && (level != ReadLevel::local || progress.blocks_queries())) return health.why_hung();
  if (const Readiness why = health.readiness_to_apply(); why != Readiness::ready && level != ReadLevel::local)
    return Error{ErrorCode::failed, std::string(describe(why))};
  if (reads_.size() < options.max_waiting_reads) return std::nullopt;
  return Error{ErrorCode::overloaded, fmt::format("{} reads are already waiting (max_waiting_reads); try again later",
                                                  options.max_waiting_reads)};
}

bool Reader::can_read() const {
  if (!restorer.has_state() || applier.is_recalling()) return false;
  const StateRank rank = state.trust().rank();
  return rank >= StateRank::trusted ||
         (rank == StateRank::matching && state.release().is_compared && raft.role() != RoleName::leader);
}

bool Reader::may_show_other_results() const {
  const Index shown = applier.is_applying() ? applier.applied().next() : applier.applied();
  return !state.is_confirmed(shown);
}

// The call gets a batch of its own.
void Reader::confirm_leadership(Instant deadline, Completion<Index> done) {
  node.request_turn();
  if (!node.runs()) return node.refuse(std::move(done), node.failed_error());
  ask_raft();
  reads_.add(std::move(done), deadline);
  reads_.skip_state();
  ask_raft();
}

void Reader::read(const ReadOptions& wanted, Completion<Index> done) {
  node.request_turn();
  if (auto refused = refusal_of(wanted.level)) return node.refuse(std::move(done), std::move(*refused));
  progress.query_may_follow();
  const std::optional<Index> index = known_index(wanted);
  if (!index) return reads_.add(std::move(done), wanted.deadline);
  if (can_read() && applier.applied() >= *index && state.trust().is_current())
    return node.completions().add<Index>(std::move(done), applier.applied());
  ask_raft();
  reads_.add_confirmed(*index, std::move(done), wanted.deadline);
}

// What the state must contain for this read, if that is known without asking anybody.
std::optional<Index> Reader::known_index(const ReadOptions& wanted) const {
  switch (wanted.level) {
    case ReadLevel::linearizable: break;
    case ReadLevel::lease: return raft.lease_index(node.executor().now());
    case ReadLevel::bounded: return reads_.known_since(node.now() - wanted.max_age);
    case ReadLevel::local: return state.answered();
  }
  return std::nullopt;
}

void Reader::ask_raft() {
  if (!reads_.has_new()) return;
  const ReadId id = reads_.start_batch(node.now());
  if (const auto asked = raft.read(id); !asked) reads_.refused(id, node.with_cause(asked.error()), node.completions());
}

void Reader::handle_ready(const ReadReady& ready) {
  if (ready.index) {
    reads_.confirmed(ready.id, *ready.index);
    return reads_.end_if_stateless(ready.id, node.completions());
  }
  const bool leaderless = raft.leader() == nobody;
  reads_.refused(ready.id,
                 node.with_cause({leaderless ? ErrorCode::no_leader : ErrorCode::leadership_lost,
                                  "leadership changed while the read was being confirmed; try again"}),
                 node.completions());
}

void Reader::run() {
  if (reads_.size() == 0 && !reads_.next_deadline()) return;
  if (reads_.size() > 0) progress.query_may_follow();
  if (const auto hung = health.why_hung()) reads_.end_all(*hung, node.completions(), true);
  if (can_read() && !may_show_other_results()) reads_.applied(applier.applied(), node.completions());
  reads_.expire(node.deadline_hold().expired_at(node.now()), node.completions());
}

}  // namespace keel
