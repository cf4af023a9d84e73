#include "keel/raft/write_queue.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace keel {
namespace {

// The first index at which this batch removes entries that earlier batches wrote.
std::optional<Index> rewritten_from(const WriteBatch& batch) {
  return batch.reset_to ? batch.reset_to->position.index.next() : batch.truncate_from;
}

}  // namespace

void WriteQueue::save(HardState state) {
  pending_.hard_state = state;
  hard_state_write_ = next_;
}

void WriteQueue::append(const Entry& entry) {
  KEEL_ASSERT(entry.index == pending_last_.next(), "entries must be appended directly after the end");
  pending_last_ = entry.index;
  if (pending_.entries.capacity() == 0) {
    pending_.entries.swap(spare_);
    pending_.entries.reserve(last_batch_);
  }
  pending_.entries.push_back(entry);
}

void WriteQueue::truncate_from(Index index) {
  KEEL_ASSERT(index <= pending_last_, "only appended entries can be truncated");
  while (!pending_.entries.empty() && pending_.entries.back().index >= index)
    pending_.entries.pop_back();
  if (index <= issued_last_) {
    pending_.truncate_from = std::min(pending_.truncate_from.value_or(index), index);
  }
  pending_last_ = index.previous();
}

void WriteQueue::reset_to(const LogBase& base) {
  pending_.entries.clear();
  pending_.truncate_from.reset();
  pending_.compact_to.reset();
  pending_.reset_to = base;
  pending_last_ = issued_last_ = base.position.index;
}

WriteId WriteQueue::gate() {
  if (has_pending()) {
    awaited_ = true;
    return next_;
  }
  return last_issued() > written_ ? last_issued() : WriteId();
}

std::optional<Write> WriteQueue::issue(Instant now) {
  std::optional<Write> write;
  issue_into(write, now);
  return write;
}

void WriteQueue::issue_into(std::optional<Write>& write, Instant now) {
  if (!has_pending()) return write.reset();
  write.emplace(next_, std::move(pending_));
  pending_.clear();
  last_batch_ = write->batch.entries.size();
  awaited_ = false;
  issued_last_ = pending_last_;
  issued_.push_back({next_, issued_last_, rewritten_from(write->batch), now});
  ++next_;
}

void WriteQueue::reuse(std::vector<Entry>&& memory) {
  memory.clear();
  if (memory.capacity() > spare_.capacity()) spare_.swap(memory);
}

Index WriteQueue::written(WriteId id, Instant now) {
  KEEL_ASSERT(id <= last_issued(), "only an issued write can become durable");
  Index durable;
  while (!issued_.empty() && issued_.front().id <= id) {
    durable = issued_.front().last;
    issued_.pop_front();
  }
  restart_clock(now);
  written_ = std::max(written_, id);
  for (std::size_t i = 0; i < issued_.size(); ++i) {
    if (issued_[i].rewritten_from) durable = std::min(durable, issued_[i].rewritten_from->previous());
  }
  if (const auto from = rewritten_from(pending_)) durable = std::min(durable, from->previous());
  return durable;
}

std::optional<Instant> WriteQueue::current_since() const {
  if (issued_.empty()) return std::nullopt;
  return issued_.front().since;
}

void WriteQueue::restart_clock(Instant now) {
  if (!issued_.empty()) issued_[0].since = std::max(issued_[0].since, now);
}

bool WriteQueue::operator==(const WriteQueue& other) const {
  return next_ == other.next_ && written_ == other.written_ && hard_state_write_ == other.hard_state_write_ &&
         pending_last_ == other.pending_last_ && issued_last_ == other.issued_last_ && issued_ == other.issued_;
}

}  // namespace keel
