#include "hosts/ranges/range_snapshot.hpp"

#include <algorithm>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::multi {
namespace {

constexpr std::size_t bytes_per_step = 512u << 10;
constexpr std::size_t cost_of_a_key = 128;  // beyond its bytes

}  // namespace

RangeWalk::RangeWalk(std::shared_ptr<RangeTable> table, const RangeRecord& record)
    : table_(std::move(table)),
      range_(record.range),
      view_(table_->view()),
      left_(span_of(RangeTag::data, record.space.value(), range_)) {}

Result<bool> RangeWalk::has_key() const {
  bool found = false;
  auto scanned = view().scan(left_, [&](std::string_view, std::string_view) { return found = true, false; });
  if (!scanned) return table_->fail_with(std::move(scanned).error());
  return found;
}

Result<bool> RangeWalk::step(const Visit& visit) {
  if (view_ == nullptr) return false;
  std::optional<std::string> next;
  std::size_t bytes = 0;
  auto scanned = (*view_)->scan(left_, [&](std::string_view key, std::string_view value) {
    if (bytes >= bytes_per_step) return next = key, false;
    visit(key.substr(range_prefix_bytes), value);
    bytes += key.size() + value.size() + cost_of_a_key;
    return true;
  });
  if (!scanned) return table_->fail_with(std::move(scanned).error());
  if (next) {
    left_.begin = std::move(*next);
  } else {
    view_.reset();
  }
  return view_ != nullptr;
}

RangeDump::RangeDump(std::unique_ptr<RangeWalk> walk) : walk_(std::move(walk)) {
  add_record([this](FieldWriter& out) { put_range_head(out, walk_->range()); });
}

bool RangeDump::write_more() {
  if (!status_) return false;
  const auto has_more = walk_->step([this](std::string_view key, std::string_view value) {
    add_record([&](FieldWriter& out) {
      out.sized_text(key);
      out.bytes(as_bytes(value));
    });
  });
  if (!has_more) status_ = std::unexpected(has_more.error());
  return has_more.value_or(false);
}

Result<void> RangeLoad::begin() {
  KEEL_ASSIGN(staging_, RangeTable::stage(table_));
  return {};
}

Result<void> RangeLoad::take(ByteView piece) {
  KEEL_TRY(Load::take(piece));
  return changes_.empty() ? Result<void>() : table_->write(std::exchange(changes_, {}));
}

Result<void> RangeLoad::end() {
  KEEL_TRY(Load::end());
  return range_ ? Result<void>() : fail(ErrorCode::corrupt, "the snapshot of a range is empty");
}

Result<void> RangeLoad::run(ByteView record) {
  if (!range_) {
    range_ = decode_range_head(record);
    return range_ ? Result<void>() : fail(ErrorCode::corrupt, "this is not the snapshot of a range");
  }
  FieldReader in(record);
  const std::string_view key = take_sized_text(in);
  const std::string_view value = as_text(in.bytes(in.left()));
  if (!in.ok() || key.size() > max_key_bytes || !range_->contains(key))
    return fail(ErrorCode::corrupt, "the snapshot has a malformed key, or one outside its range");
  bytes_ += key.size() + value.size();
  changes_.push_back({RangeDatabase::Change::Kind::put, stored_key(RangeTag::data, staging_->space().value(), key),
                      std::string(value)});
  return {};
}

RangeDigest::RangeDigest(std::unique_ptr<RangeWalk> walk) : walk_(std::move(walk)) {
  add(walk_->range().begin, walk_->range().end);
}

void RangeDigest::add(std::string_view key, std::string_view value) {
  for (const std::string_view part : {key, value})
    digest_.value = wire::checksum_of(as_bytes(part), digest_.value + part.size());
}

Result<std::optional<StateDigest>> RangeDigest::step() {
  KEEL_ASSIGN(const bool has_more, walk_->step(std::bind_front(&RangeDigest::add, this)));
  return has_more ? std::nullopt : std::optional(digest_);
}

Result<std::optional<bool>> RangeProbe::step() {
  KEEL_ASSIGN(const bool has_key, walk_->has_key());
  return std::optional(has_key);
}

// Whenever the samples are too many, every other one is dropped and their distance doubles.
void RangeMeasure::add(std::string_view key, std::size_t bytes) {
  const std::uint64_t before = std::exchange(bytes_, bytes_ + std::max<std::size_t>(bytes, 1));
  const bool is_due = before >= (samples_.empty() ? 1 : samples_.back().bytes + distance_);
  const std::size_t prefix = is_due && prefix_bytes_ ? prefix_bytes_(key) : 0;
  const std::string_view boundary = prefix == 0 ? key : key.substr(0, prefix);
  const bool is_boundary = is_due && boundary > last_key_;
  if (prefix_bytes_) last_key_ = key;
  if (!is_boundary) return;
  samples_.push_back({before, std::string(boundary)});
  if (samples_.size() < max_samples) return;
  distance_ = 2 * before / max_samples;
  for (std::size_t kept = 0; kept < max_samples / 2; ++kept)
    samples_[kept] = std::move(samples_[(2 * kept) + 1]);
  samples_.resize(max_samples / 2);
}

Result<std::optional<RangeSize>> RangeMeasure::step() {
  if (const std::uint64_t small = std::exchange(small_bytes_, 0); small > 0) {
    if (const std::uint64_t estimate = walk_->estimate(); estimate < std::min(small, RangeDatabase::unknown_bytes))
      return RangeSize{estimate};
  }
  Result<void> added;
  KEEL_ASSIGN(const bool has_more, walk_->step([&](std::string_view key, std::string_view value) {
    if (added) added = catching([&] { add(key, key.size() + value.size()); });
  }));
  KEEL_TRY(added);
  if (has_more) return std::nullopt;
  if (samples_.empty()) return RangeSize{bytes_};
  const auto distance_to_middle = [half = bytes_ / 2](const RangeSize& sample) {
    return std::max(sample.bytes, half) - std::min(sample.bytes, half);
  };
  return RangeSize{bytes_, std::ranges::min_element(samples_, {}, distance_to_middle)->middle};
}

}  // namespace keel::multi
