#include "hosts/ranges/erased_keys.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

constexpr std::uint64_t weight_of_erased_key = 256;
constexpr std::uint64_t weight_of_erased_span = 4u << 10;  // each slows down all reads of the database
constexpr std::uint64_t least_weight = 256u << 10;
constexpr std::uint64_t rewritten_per_weight = 4;
// A compaction rewrites whole files, so one serves all spans that lie within so many bytes.
constexpr std::uint64_t bytes_per_compaction = 128u << 20;
// The distance between two samples of a tally grows by one after so many keys.
constexpr std::uint64_t keys_per_distance = 256;
constexpr std::size_t max_key_samples = 2048;
constexpr std::size_t max_span_samples = 2 * max_key_samples;
constexpr RangeDatabase::Measure in_files = RangeDatabase::Measure::files;

}  // namespace

void ErasedKeys::note(GroupId group, const RangeDatabase::Changes& changes) {
  using Kind = RangeDatabase::Change::Kind;
  for (const auto& [kind, key, end] : changes) {
    if (kind == Kind::put || !key.starts_with(std::to_underlying(RangeTag::data))) continue;
    const bool is_span = kind == Kind::erase_span;
    Span span{key, is_span ? end : key + '\0'};
    const std::scoped_lock lock(mutex_);
    Tally& tally = tallies_[group];
    tally.span = tally.span.joined(span);
    tally.weight += is_span ? weight_of_erased_span : weight_of_erased_key;
    tally.is_weighed = false;
    if (is_span) {
      if (samples_.size() < max_span_samples) samples_.push_back({group, std::move(span), 1});
    } else if (++tally.unsampled > ++tally.count / keys_per_distance && samples_.size() < max_key_samples) {
      samples_.push_back({group, std::move(span), std::exchange(tally.unsampled, 0)});
    }
  }
}

void ErasedKeys::forget(GroupId group) {
  const std::scoped_lock lock(mutex_);
  tallies_.erase(group);
}

// The scrub jumps between files, so a tally that outlasted live keys would soon span the whole database.
bool ErasedKeys::note(const RangeDatabase::Scrubbed& scrubbed) {
  const std::scoped_lock lock(mutex_);
  const bool is_much = scrubbed.erased_bytes > 0 && scrubbed.erased_bytes >= scrubbed.bytes / rewritten_per_weight;
  const auto earlier = tallies_.find(GroupId());
  if (is_much) {
    Tally& tally = tallies_[GroupId()];
    tally = {tally.span.joined(scrubbed.erased), tally.weight + scrubbed.erased_bytes};
  } else if (earlier != tallies_.end() && earlier->second.is_weighed &&
             earlier->second.weight < earlier->second.stored / rewritten_per_weight && scrubbed.bytes >= least_weight) {
    tallies_.erase(earlier);
  }
  return is_much;
}

// The database knows sizes only by blocks. It gives most small keys no bytes, and a few a whole block, which is right
// on average.
void ErasedKeys::weigh(const RangeDatabase& database) {
  std::unique_lock lock(mutex_);
  const std::vector<Sample> samples = std::exchange(samples_, {});
  std::map<GroupId, Tally> changed;
  for (auto& [group, tally] : tallies_) {
    if (!std::exchange(tally.is_weighed, true)) changed.emplace(group, Tally{tally.span});
  }
  lock.unlock();
  for (const Sample& sample : samples) {
    if (const auto tally = changed.find(sample.group); tally != changed.end())
      tally->second.weight += sample.count * database.bytes_in(sample.span, in_files);
  }
  for (auto& [group, tally] : changed)
    tally.stored = database.bytes_in(tally.span, in_files);
  lock.lock();
  for (const auto& [group, found] : changed) {
    const auto tally = tallies_.find(group);
    if (tally == tallies_.end()) continue;
    tally->second.weight += found.weight;
    tally->second.stored = found.stored;
  }
}

// Ascending. Tallies that are too light alone count if together they are a good part of the database.
std::vector<std::pair<GroupId, RangeDatabase::Span>> ErasedKeys::due(std::uint64_t database_bytes) const {
  const auto is_dense = [](const Tally& tally) { return tally.weight >= tally.stored / rewritten_per_weight; };
  const std::scoped_lock lock(mutex_);
  std::uint64_t all = 0;
  for (const auto& [group, tally] : tallies_)
    all += is_dense(tally) ? tally.weight : 0;
  const bool takes_light = all >= std::max(least_weight, database_bytes / (2 * rewritten_per_weight));
  std::vector<std::pair<GroupId, Span>> found;
  for (const auto& [group, tally] : tallies_) {
    if (is_dense(tally) && (takes_light || tally.weight >= least_weight)) found.emplace_back(group, tally.span);
  }
  std::ranges::sort(found, {}, [](const auto& each) { return std::tie(each.second.begin, each.first); });
  return found;
}

Result<ErasedKeys::Progress> ErasedKeys::compact_next(RangeDatabase& database) {
  const auto spans = due(database.sizes().files);
  if (spans.empty()) return Progress::nothing_due;
  std::size_t taken = 1;
  Span span = spans.front().second;
  while (taken < spans.size() && database.bytes_in(span.joined(spans[taken].second), in_files) <= bytes_per_compaction)
    span = span.joined(spans[taken++].second);

  // Keys that are erased during the compaction begin new tallies.
  std::map<GroupId, Tally> compacted;
  std::unique_lock lock(mutex_);
  for (std::size_t each = 0; each < taken; ++each)
    compacted.insert(tallies_.extract(spans[each].first));
  std::erase_if(samples_, [&](const Sample& sample) { return compacted.contains(sample.group); });
  lock.unlock();
  for (const auto& [group, tally] : compacted)
    span = span.joined(tally.span);

  const Result<bool> is_complete = database.compact_span(span);
  if (is_complete == true) return taken < spans.size() ? Progress::more_due : Progress::done;
  lock.lock();
  for (const auto& [group, old] : compacted) {
    Tally& tally = tallies_[group];
    tally = {tally.span.joined(old.span), tally.weight + old.weight};
  }
  if (!is_complete) return std::unexpected(is_complete.error());
  return Progress::done;
}

}  // namespace keel::multi
