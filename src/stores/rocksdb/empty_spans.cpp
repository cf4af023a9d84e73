#include "stores/rocksdb/empty_spans.hpp"

#include <algorithm>

namespace keel {

EmptySpans::Write::Write(EmptySpans& spans, const Changes& changes) : spans_(spans), changes_(changes) {
  const std::scoped_lock lock(spans_.mutex_);
  spans_.writes_.push_back(&changes_);
  if (spans_.spans_.empty() && spans_.searches_.empty()) return;
  for (const RangeDatabase::Change& change : changes_) {
    if (change.kind != RangeDatabase::Change::Kind::put) continue;
    spans_.end_span_at(change.key);
    for (Search* const search : spans_.searches_)
      search->note_put(change.key);
  }
}

EmptySpans::Write::~Write() {
  const std::scoped_lock lock(spans_.mutex_);
  spans_.writes_.erase(std::ranges::find(spans_.writes_, &changes_));
}

// The caller holds `mutex_`.
void EmptySpans::end_span_at(const std::string& key) {
  auto span = spans_.upper_bound(key);
  if (span == spans_.begin() || key >= (--span)->second.end) return;
  span->second.end = key;
  if (span->first == key) spans_.erase(span);
}

EmptySpans::Search::Search(EmptySpans& spans, const RangeDatabase::Span& span)
    : spans_(spans), begin_(span.begin), end_(span.end) {
  const std::scoped_lock lock(spans_.mutex_);
  spans_.searches_.push_back(this);
  for (const Changes* const changes : spans_.writes_) {
    for (const RangeDatabase::Change& change : *changes) {
      if (change.kind == RangeDatabase::Change::Kind::put) note_put(change.key);
    }
  }
}

EmptySpans::Search::~Search() {
  const std::scoped_lock lock(spans_.mutex_);
  std::erase(spans_.searches_, this);
}

void EmptySpans::Search::note_put(const std::string& key) {
  if (key >= begin_ && key < end_) end_ = key;
}

std::string EmptySpans::Search::begin_for(std::uint64_t sequence) const {
  const auto span = spans_.find(begin_, sequence);
  return span ? span->end : begin_;
}

std::optional<RangeDatabase::Span> EmptySpans::find(std::string_view key, std::uint64_t sequence) {
  const std::scoped_lock lock(mutex_);
  auto span = spans_.upper_bound(key);
  if (span == spans_.begin() || (--span)->second.sequence > sequence || key >= span->second.end) return std::nullopt;
  return RangeDatabase::Span{span->first, span->second.end};
}

void EmptySpans::Search::found_empty(std::string_view end, std::uint64_t sequence) {
  const std::scoped_lock lock(spans_.mutex_);
  end = std::min<std::string_view>(end, end_);
  if (end <= begin_) return;
  auto& all = spans_.spans_;
  spans_.end_span_at(begin_);
  all.erase(all.lower_bound(begin_), all.lower_bound(end));
  if (all.size() == max_spans)
    all.erase(std::ranges::min_element(all, {}, [](const auto& each) { return each.second.sequence; }));
  all.emplace(begin_, Empty{std::string(end), sequence});
}

}  // namespace keel
