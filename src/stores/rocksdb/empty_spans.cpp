#include "stores/rocksdb/empty_spans.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace keel {

EmptySpans::Write::Write(EmptySpans& spans, const Changes& changes) : spans_(spans), changes_(changes) {
  const std::scoped_lock lock(spans_.mutex_);
  spans_.writes_.push_back(&changes_);
  if (spans_.spans_.empty() && spans_.searches_.empty()) return;
  for (const RangeDatabase::Change& change : changes_) {
    if (change.kind != RangeDatabase::Change::Kind::put) continue;
    spans_.split_at(change.key);
    for (Search* const search : spans_.searches_)
      search->note_put(change.key);
  }
}

EmptySpans::Write::~Write() {
  const std::scoped_lock lock(spans_.mutex_);
  spans_.writes_.erase(std::ranges::find(spans_.writes_, &changes_));
}

// The caller of this function and the next two holds `mutex_`.
EmptySpans::Spans::iterator EmptySpans::first_from(std::string_view key) {
  const auto next = spans_.upper_bound(key);
  return next != spans_.begin() && key < std::prev(next)->second.end ? std::prev(next) : next;
}

void EmptySpans::split_at(const std::string& key) {
  const auto span = first_from(key);
  if (span == spans_.end() || key < span->first) return;
  Empty rest{std::exchange(span->second.end, key), span->second.sequence, span->second.hides_keys};
  if (span->first == key) spans_.erase(span);
  if (rest.hides_keys && key + '\0' < rest.end) limit_parts(spans_.emplace(key + '\0', std::move(rest)).first);
}

// The parts of a span are neighbours with the same sequence number. The one whose bounds have the longest common prefix
// probably hides the fewest keys.
void EmptySpans::limit_parts(Spans::iterator part) {
  const auto is_other = [&](const auto& each) { return each.second.sequence != part->second.sequence; };
  const auto first = std::find_if(std::make_reverse_iterator(part), spans_.rend(), is_other).base();
  const auto last = std::find_if(part, spans_.end(), is_other);
  if (std::distance(first, last) <= max_parts && spans_.size() <= max_spans) return;
  const auto common_prefix = [](const auto& each) {
    return std::ranges::mismatch(each.first, each.second.end).in1 - each.first.begin();
  };
  spans_.erase(std::ranges::max_element(first, last, {}, common_prefix));
}

EmptySpans::Search::Search(EmptySpans& spans, const RangeDatabase::Span& span) : spans_(spans), span_(span) {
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
  if (key >= span_.begin && key < span_.end) puts_.push_back(key);
}

std::string EmptySpans::Search::begin_for(std::uint64_t sequence) const {
  const std::scoped_lock lock(spans_.mutex_);
  const auto span = spans_.first_from(span_.begin);
  const bool is_inside = span != spans_.spans_.end() && span->first <= span_.begin;
  return is_inside && span->second.sequence <= sequence ? span->second.end : span_.begin;
}

std::optional<RangeDatabase::Span> EmptySpans::find_next(std::string_view key, bool is_forward,
                                                         std::uint64_t sequence) {
  const auto first_of = [sequence](auto begin, auto end) -> std::optional<RangeDatabase::Span> {
    const auto span = std::find_if(begin, end, [&](const auto& each) { return each.second.sequence <= sequence; });
    if (span == end) return std::nullopt;
    return RangeDatabase::Span{span->first, span->second.end};
  };
  const std::scoped_lock lock(mutex_);
  return is_forward ? first_of(first_from(key), spans_.end())
                    : first_of(std::make_reverse_iterator(spans_.upper_bound(key)), spans_.rend());
}

// The new span replaces what it overlaps of the others.
void EmptySpans::Search::record(std::string_view end, std::uint64_t sequence, bool hides_keys) {
  if (end <= span_.begin) return;
  const std::scoped_lock lock(spans_.mutex_);
  Spans& all = spans_.spans_;
  for (auto old = spans_.first_from(span_.begin); old != all.end() && old->first < end;) {
    hides_keys = hides_keys || old->second.hides_keys;
    if (old->second.end > end) all.emplace(end, old->second);
    old->second.end = span_.begin;
    old = old->first < span_.begin ? std::next(old) : all.erase(old);
  }
  while (all.size() >= max_spans)
    all.erase(std::ranges::min_element(all, {}, [](const auto& each) { return each.second.sequence; }));
  all.emplace(span_.begin, Empty{std::string(end), sequence, hides_keys});
  for (const std::string& key : puts_)
    spans_.split_at(key);
}

}  // namespace keel
