#include "storage/shared/small_carriers.hpp"

#include <iterator>
#include <utility>

#include "storage/shared/shared_format.hpp"

namespace keel::shared {

void SmallCarriers::keep(std::span<const Entry> entries) {
  if (entries.empty()) return;
  Part part{entries.front().index};
  part.ends.reserve(entries.size());
  for (const Entry& entry : entries) {
    const ByteView bytes = entry.payload.bytes();
    if (entry.kind == carrier_kind && bytes.size() <= max_carrier_bytes)
      part.bytes.insert(part.bytes.end(), bytes.begin(), bytes.end());
    part.ends.push_back(static_cast<std::uint32_t>(part.bytes.size()));
  }
  if (part.bytes.empty()) return;
  part.bytes.shrink_to_fit();
  if (const auto same = parts_.find(part.first); same != parts_.end()) forget(same);
  bytes_ += part.cost();
  parts_.emplace(entries.front().index, by_use_.insert(by_use_.end(), std::move(part)));
  while (bytes_ > max_bytes)
    forget(parts_.find(by_use_.front().first));
  if (expiry_ == TimerId()) expiry_ = executor_.at(executor_.now() + lifetime, [this] { expire(); });
}

void SmallCarriers::forget(Parts::iterator part) {
  bytes_ -= part->second->cost();
  by_use_.erase(part->second);
  parts_.erase(part);
}

void SmallCarriers::forget_from(Index first) {
  while (!parts_.empty() && parts_.rbegin()->first + parts_.rbegin()->second->ends.size() > first)
    forget(std::prev(parts_.end()));
}

void SmallCarriers::expire() {
  expiry_ = TimerId();
  if (std::exchange(was_used_, false)) expiry_ = executor_.at(executor_.now() + lifetime, [this] { expire(); });
  while (expiry_ == TimerId() && !parts_.empty())
    forget(parts_.begin());
}

std::optional<Entry> SmallCarriers::find(Index carrier) {
  const auto after = parts_.upper_bound(carrier);
  if (after == parts_.begin()) return std::nullopt;
  const auto part = std::prev(after)->second;
  const std::size_t place = carrier - part->first;
  if (place >= part->ends.size()) return std::nullopt;
  const std::size_t begin = place == 0 ? 0 : part->ends[place - 1];
  if (begin == part->ends[place]) return std::nullopt;
  by_use_.splice(by_use_.end(), by_use_, part);
  was_used_ = true;
  const ByteView bytes = ByteView(part->bytes).subspan(begin, part->ends[place] - begin);
  return Entry{carrier, Term(), carrier_kind, Payload::copy_of(bytes)};
}

void SmallCarriers::read(Index carrier, Completion<std::vector<Entry>> done) {
  if (auto found = find(carrier)) {
    return executor_.post([entry = std::move(*found), done = std::move(done)]() mutable { done(std::vector{entry}); });
  }
  waiting_.emplace(carrier, std::move(done));
  read_next();
}

// After the last carrier that is wanted it begins again with the first, so that every reader gets its turn.
void SmallCarriers::read_next() {
  if (waiting_.empty() || std::exchange(is_reading_, true)) return;
  const auto ahead = waiting_.upper_bound(read_until_);
  const Index first = (ahead == waiting_.end() ? waiting_.begin() : ahead)->first;
  const auto kept = parts_.upper_bound(first);
  const Index last = kept == parts_.end() ? unknown_end.index : kept->first.previous();
  log_.read({first, last}, read_at_once,
            [this, first](const Result<std::vector<Entry>>& entries) { took(first, entries); });
}

// A completion may close or destroy this object, so each runs in a task of its own.
void SmallCarriers::took(Index first, const Result<std::vector<Entry>>& entries) {
  is_reading_ = false;
  read_until_ = entries ? entries->back().index : first;
  if (entries) keep(*entries);
  for (auto each = waiting_.lower_bound(first); each != waiting_.end() && each->first <= read_until_;) {
    Result<std::vector<Entry>> own = entries ? std::vector{(*entries)[each->first - first]} : entries;
    executor_.post([own = std::move(own), done = std::move(each->second)]() mutable { done(std::move(own)); });
    each = waiting_.erase(each);
  }
  read_next();
}

}  // namespace keel::shared
