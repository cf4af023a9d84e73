#include "hosts/log/small_chunk_cache.hpp"

#include <iterator>
#include <ranges>
#include <utility>

#include "hosts/log/shared_format.hpp"

namespace keel::shared {

void SmallChunkCache::keep(std::span<const Entry> entries) {
  if (entries.empty()) return;
  const auto kept_of = [](const Entry& entry) {
    return entry.kind == chunk_kind && entry.payload.size() <= max_chunk_bytes ? entry.payload.bytes() : ByteView();
  };
  Part part{entries.front().index};
  part.ends.reserve(entries.size());
  std::size_t size = 0;
  for (const Entry& entry : entries)
    part.ends.push_back(static_cast<std::uint32_t>(size += kept_of(entry).size()));
  if (size == 0) return;
  part.bytes.reserve(size);
  for (const ByteView bytes : entries | std::views::transform(kept_of))
    part.bytes.insert(part.bytes.end(), bytes.data(), bytes.data() + bytes.size());
  if (const auto same = parts_.find(part.first); same != parts_.end()) forget(same);
  bytes_ += part.cost();
  parts_.emplace(entries.front().index, by_use_.insert(by_use_.end(), std::move(part)));
  while (bytes_ > max_bytes_)
    forget(parts_.find(by_use_.front().first));
  if (expiry_ == TimerId()) expiry_ = executor_.at(executor_.now() + lifetime, [this] { expire(); });
}

void SmallChunkCache::forget(Parts::iterator part) {
  bytes_ -= part->second->cost();
  by_use_.erase(part->second);
  parts_.erase(part);
}

void SmallChunkCache::forget_from(Index first) {
  while (!parts_.empty() && parts_.rbegin()->first + parts_.rbegin()->second->ends.size() > first)
    forget(std::prev(parts_.end()));
}

void SmallChunkCache::expire() {
  expiry_ = TimerId();
  if (std::exchange(was_used_, false)) expiry_ = executor_.at(executor_.now() + lifetime, [this] { expire(); });
  while (expiry_ == TimerId() && !parts_.empty())
    forget(parts_.begin());
}

ByteView SmallChunkCache::find(Index chunk) {
  const auto after = parts_.upper_bound(chunk);
  if (after == parts_.begin()) return {};
  const auto part = std::prev(after)->second;
  const std::size_t place = chunk - part->first;
  if (place >= part->ends.size()) return {};
  const std::size_t begin = place == 0 ? 0 : part->ends[place - 1];
  if (begin == part->ends[place]) return {};
  by_use_.splice(by_use_.end(), by_use_, part);
  was_used_ = true;
  return ByteView(part->bytes).subspan(begin, part->ends[place] - begin);
}

void SmallChunkCache::read(Index chunk, Completion<std::vector<Entry>> done) {
  if (const ByteView found = find(chunk); !found.empty()) {
    Entry entry{chunk, Term(), chunk_kind, Payload::copy_of(found)};
    return executor_.post([entry = std::move(entry), done = std::move(done)]() mutable { done(std::vector{entry}); });
  }
  waiting_.emplace(chunk, std::move(done));
  read_next();
}

// After the last wanted chunk, reading wraps around to the first, so that every reader gets its turn.
void SmallChunkCache::read_next() {
  if (waiting_.empty() || std::exchange(is_reading_, true)) return;
  const auto ahead = waiting_.upper_bound(read_until_);
  const Index first = (ahead == waiting_.end() ? waiting_.begin() : ahead)->first;
  const auto kept = parts_.upper_bound(first);
  const Index last = kept == parts_.end() ? unknown_end.index : kept->first.previous();
  log_.read({first, last}, read_at_once,
            [this, first](const Result<std::vector<Entry>>& entries) { took(first, entries); });
}

// A completion may close or destroy this object, so each runs in a task of its own. The next read is chosen after those
// tasks, when their groups have asked for more: otherwise the read would serve other groups, and each set of groups
// would go through the log by itself.
void SmallChunkCache::took(Index first, const Result<std::vector<Entry>>& entries) {
  read_until_ = entries ? entries->back().index : first;
  if (entries) keep(*entries);
  for (auto each = waiting_.lower_bound(first); each != waiting_.end() && each->first <= read_until_;) {
    Result<std::vector<Entry>> own = entries ? std::vector{(*entries)[each->first - first]} : entries;
    executor_.post([own = std::move(own), done = std::move(each->second)]() mutable { done(std::move(own)); });
    each = waiting_.erase(each);
  }
  executor_.post([this, is_open = is_open_] {
    if (!*is_open) return;
    is_reading_ = false;
    read_next();
  });
}

}  // namespace keel::shared
