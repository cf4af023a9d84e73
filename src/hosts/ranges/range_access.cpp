#include "hosts/ranges/range_access.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "hosts/ranges/command_threads.hpp"
#include "hosts/ranges/page_builder.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t bytes_per_write = 64;  // see `max_written_bytes`
// A span with fewer keys and bytes is erased key by key.
constexpr std::size_t many_erased_keys = 256;
constexpr std::size_t many_erased_bytes = 1u << 20;

}  // namespace

Result<std::optional<std::string>> RangeAccess::read_key(std::string_view key) const {
  return table_.database().get(key);
}

Result<void> RangeAccess::read_span(const Span& span, RangeDatabase::Order order,
                                    const RangeDatabase::Visit& visit) const {
  RangeDatabase& database = table_.database();
  return order == RangeDatabase::Order::ascending ? database.scan(span, visit)
                                                  : database.view()->read(span, order, visit);
}

// A range that was merged also refuses a call that uses no key, because the caller would take its bounds for real.
Result<void> RangeAccess::status() const {
  if (!range_.is_empty()) return status_;
  return fail(ErrorCode::wrong_range, "this range was empty, and was merged into another; nothing has changed");
}

bool RangeAccess::may_use(std::string_view key) const {
  if (status_ && !range_.contains(key)) refuse_outside(key);
  return status_.has_value();
}

void RangeAccess::refuse_outside(std::string_view key) const {
  status_ =
      fail(ErrorCode::wrong_range, fmt::format("the key '{}' is outside this group's range, {}; nothing has changed",
                                               excerpt(key), describe(range_)));
}

std::optional<std::string> RangeAccess::get(std::string_view key) const {
  if (!may_use(key)) return std::nullopt;
  const std::string stored = stored_key(RangeTag::data, space_.value(), key);
  if (const auto written = writes_.find(stored); written != writes_.end()) return written->second;
  if (is_in_erased_span(stored)) return std::nullopt;
  const CommandThreads::Running marked(CommandThreads::Running::Code::keel);
  auto found = read_key(stored);
  if (found) return std::move(*found);
  status_ = table_.fail_with(std::move(found).error());
  return std::nullopt;
}

bool RangeAccess::is_in_erased_span(std::string_view key) const {
  const auto after = erased_.upper_bound(key);
  return after != erased_.begin() && key < std::prev(after)->second;
}

// Empty if there is nothing to do, also after an error.
std::optional<KeyRange> RangeAccess::keys_between(std::string_view from, std::string_view end) const {
  if (!may_use(from) || (!end.empty() && end <= from)) return std::nullopt;
  if (!range_.end.empty() && end > range_.end) return refuse_outside(end), std::nullopt;
  return KeyRange{std::string(from), end.empty() ? range_.end : std::string(end)};
}

// Cuts the next part that the batch has not erased from one end of `left`. So a scan never walks through such keys.
std::optional<RangeDatabase::Span> RangeAccess::take_unerased(Span& left, bool is_reverse) const {
  Span part = left;
  if (is_reverse) {
    auto span = std::make_reverse_iterator(erased_.lower_bound(left.end));
    if (span != erased_.rend() && span->second >= left.end) part.end = (span++)->first;
    if (span != erased_.rend()) part.begin = std::max(part.begin, span->second);
    left.end = part.begin;
  } else {
    const auto span = erased_.upper_bound(left.begin);
    if (span != erased_.begin()) part.begin = std::max(part.begin, std::prev(span)->second);
    if (span != erased_.end()) part.end = std::min(part.end, span->first);
    left.begin = part.end;
  }
  return part.begin < part.end ? std::optional(std::move(part)) : std::nullopt;
}

// `written` and `last` are the batch's writes in the span, in the order of the scan.
template <class Iterator>
Result<void> RangeAccess::merge(Span left, bool is_reverse, Iterator written, Iterator last, PageBuilder& page) const {
  const auto add_written_before = [&](std::string_view key) {
    for (; written != last && (is_reverse ? written->first > key : written->first < key) && !page.is_full();
         ++written) {
      if (written->second) page.add(std::string_view(written->first).substr(range_prefix_bytes), *written->second);
    }
  };
  const RangeDatabase::Visit add_stored = [&](std::string_view key, std::string_view value) {
    add_written_before(key);
    if (written == last || written->first != key) page.add(key.substr(range_prefix_bytes), value);
    return !page.is_full();
  };
  const Span whole = left;
  while (!page.is_full()) {
    const std::optional<Span> part = take_unerased(left, is_reverse);
    if (!part) break;
    KEEL_TRY(
        read_span(*part, is_reverse ? RangeDatabase::Order::descending : RangeDatabase::Order::ascending, add_stored));
  }
  add_written_before(is_reverse ? std::string_view() : whole.end);
  return {};
}

ScanPage RangeAccess::read_page(std::string_view from, std::string_view end, const ScanOptions& limits) const {
  std::optional<KeyRange> keys = keys_between(from, end);
  if (!keys) return {};
  const Span span = span_of(RangeTag::data, space_.value(), *keys);
  const auto first = writes_.lower_bound(span.begin);
  const auto last = writes_.lower_bound(span.end);
  PageBuilder page(std::move(*keys), limits);
  const CommandThreads::Running marked(CommandThreads::Running::Code::keel);
  auto scanned = limits.reverse
                     ? merge(span, true, std::make_reverse_iterator(last), std::make_reverse_iterator(first), page)
                     : merge(span, false, first, last, page);
  if (!scanned) return status_ = table_.fail_with(std::move(scanned).error()), ScanPage();
  return page.finish();
}

RangeReader::Pairs RangeAccess::scan(std::string_view from, std::string_view end, std::size_t max) const {
  if (!may_use(from) || max == 0) return {};
  return read_page(from, end, {.max_keys = max, .max_bytes = std::numeric_limits<std::size_t>::max()}).pairs;
}

ScanPage RangeAccess::scan_page(const ScanOptions& options) const {
  return read_page(options.keys.begin.empty() ? range_.begin : options.keys.begin, options.keys.end, options);
}

bool RangeAccess::may_write(std::size_t bytes) {
  written_bytes_ += bytes_per_write + bytes;
  if (written_bytes_ <= max_written_bytes) return true;
  status_ =
      fail(ErrorCode::rejected, fmt::format("the command writes more than {} MiB: divide it", max_written_bytes >> 20));
  return false;
}

void RangeAccess::change(std::string_view key, std::optional<std::string_view> value) {
  if (!may_use(key)) return;
  if (key.size() > max_key_bytes) {
    status_ = fail(ErrorCode::rejected, fmt::format("a key has {} bytes; the limit is {}", key.size(), max_key_bytes));
  } else if (may_write(key.size() + value.value_or("").size())) {
    const auto [write, is_new] = writes_.try_emplace(stored_key(RangeTag::data, space_.value(), key));
    Undo& undo = undo_.emplace_back(Undo{&*write});
    if (!is_new) undo.before.emplace(std::move(write->second));
    write->second = value;
  }
}

// No key is longer than `max_key_bytes`, so one more byte of a bound decides as much as all of it.
void RangeAccess::erase_range(std::string_view from, std::string_view end) {
  std::optional<KeyRange> keys = keys_between(from, end);
  if (!keys) return;
  for (std::string* const bound : {&keys->begin, &keys->end})
    bound->resize(std::min(bound->size(), max_key_bytes + 1));
  if (keys->is_empty() || !may_write(keys->begin.size() + keys->end.size())) return;
  Span span = span_of(RangeTag::data, space_.value(), *keys);
  for (auto write = writes_.lower_bound(span.begin); write != writes_.end() && write->first < span.end;)
    undo_.push_back({.removed = writes_.extract(write++)});

  SpanUndo& undo = span_undo_.emplace_back();
  auto other = erased_.lower_bound(span.begin);
  if (other != erased_.begin() && std::prev(other)->second >= span.begin) --other;
  while (other != erased_.end() && other->first <= span.end) {
    span = {std::min(span.begin, other->first), std::max(span.end, other->second)};
    undo.merged.push_back(erased_.extract(other++));
  }
  undo.added = span.begin;
  erased_.emplace(std::move(span.begin), std::move(span.end));
}

void RangeAccess::end_command(bool keeps_writes) {
  if (keeps_writes) undo_.clear();
  if (keeps_writes) span_undo_.clear();
  for (; !undo_.empty(); undo_.pop_back()) {
    auto& [write, before, removed] = undo_.back();
    if (removed) {
      writes_.insert(std::move(removed));
    } else if (before) {
      write->second = std::move(*before);
    } else {
      writes_.erase(writes_.find(write->first));
    }
  }
  for (; !span_undo_.empty(); span_undo_.pop_back()) {
    erased_.erase(span_undo_.back().added);
    for (Spans::node_type& span : span_undo_.back().merged)
      erased_.insert(std::move(span));
  }
  written_bytes_ = 0;
  status_ = {};
}

// In RocksDB, each tombstone of a span slows down all reads until it is compacted, and more so if they overlap. A queue
// that erased "all before the next job" would write one for each job. If the span cannot be read, it is erased as it
// is.
void RangeAccess::erase_stored(Span span, RangeDatabase::Changes& changes) const {
  using Kind = RangeDatabase::Change::Kind;
  std::vector<std::string> keys;
  std::size_t bytes = 0;
  const auto is_few = [&] { return keys.size() < many_erased_keys && bytes < many_erased_bytes; };
  const Result<void> read = table_.database().scan(span, [&](std::string_view key, std::string_view value) {
    keys.emplace_back(key);
    bytes += key.size() + value.size();
    return is_few();
  });
  if (!read || !is_few())
    return changes.push_back({Kind::erase_span, std::move(read ? keys.front() : span.begin), std::move(span.end)});
  for (std::string& key : keys)
    changes.push_back({Kind::erase, std::move(key)});
}

std::uint64_t RangeAccess::take_writes(RangeDatabase::Changes& changes) {
  using Kind = RangeDatabase::Change::Kind;
  std::uint64_t bytes = 0;
  changes.reserve(changes.size() + erased_.size() + writes_.size() + 1);
  for (auto& [begin, end] : std::exchange(erased_, {}))
    erase_stored({begin, std::move(end)}, changes);
  while (!writes_.empty()) {
    auto write = writes_.extract(writes_.begin());
    Value& value = write.mapped();
    if (value) bytes += write.key().size() - range_prefix_bytes + value->size();
    changes.push_back({value ? Kind::put : Kind::erase, std::move(write.key()), std::move(value).value_or("")});
  }
  return bytes;
}

}  // namespace keel::multi
