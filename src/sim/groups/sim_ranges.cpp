#include "sim/groups/sim_ranges.hpp"

#include <algorithm>
#include <utility>

#include "core/base/try.hpp"

namespace keel::sim {
namespace {

void apply_to(SimRanges::Keys& keys, const RangeDatabase::Changes& changes) {
  using Kind = RangeDatabase::Change::Kind;
  for (const auto& [kind, key, value] : changes) {
    if (kind == Kind::put) keys[key] = value;
    if (kind == Kind::erase) keys.erase(key);
    if (kind == Kind::erase_span) keys.erase(keys.lower_bound(key), keys.lower_bound(value));
  }
}

Result<void> scan_keys(const SimRanges::Keys& keys, const RangeDatabase::Span& span,
                       const RangeDatabase::Visit& visit) {
  auto each = keys.lower_bound(span.begin);
  while (each != keys.end() && each->first < span.end && visit(each->first, each->second))
    ++each;
  return {};
}

std::uint64_t bytes_of(const SimRanges::Keys& keys, const RangeDatabase::Span& span) {
  std::uint64_t bytes = 0;
  for (auto each = keys.lower_bound(span.begin); each != keys.end() && each->first < span.end; ++each)
    bytes += each->first.size() + each->second.size();
  return bytes;
}

RangeDatabase::Span only(std::string_view key) { return {std::string(key), std::string(key) + '\0'}; }

constexpr const char* checksum_mismatch = "checksum mismatch in a simulated file";

class SimRangeView final : public RangeDatabase::View {
 public:
  SimRangeView(SimRanges& files, std::shared_ptr<const SimRanges::Keys> keys, const std::function<void()>& cold_read)
      : files_(files), keys_(std::move(keys)), cold_read_(cold_read) {}
  Result<void> scan(const RangeDatabase::Span& span, const RangeDatabase::Visit& visit) const override {
    KEEL_TRY(files_.check(span));
    return scan_keys(*keys_, span, visit);
  }
  Result<void> read(const RangeDatabase::Span& span, RangeDatabase::Order order,
                    const RangeDatabase::Visit& visit) const override {
    if (order == RangeDatabase::Order::ascending) return scan(span, visit);
    KEEL_TRY(files_.check(span));
    auto each = std::make_reverse_iterator(keys_->lower_bound(span.end));
    while (each != keys_->rend() && each->first >= span.begin && visit(each->first, each->second))
      ++each;
    return {};
  }
  Result<std::optional<std::string>> get(std::string_view key) const override {
    if (const std::function<void()> wait = cold_read_) wait();  // a copy, because it may replace itself
    KEEL_TRY(files_.check(only(key)));
    const auto found = keys_->find(key);
    return found == keys_->end() ? std::nullopt : std::optional(found->second);
  }

 private:
  SimRanges& files_;
  const std::shared_ptr<const SimRanges::Keys> keys_;
  const std::function<void()>& cold_read_;
};

}  // namespace

class SimRanges::Database final : public RangeDatabase {
 public:
  Database(SimRanges& files, SimMedia* disk, std::uint64_t reserve_bytes)
      : files_(files), disk_(disk), reserve_bytes_(reserve_bytes) {
    take_space();
    Database::watch_disk();
  }

  Result<std::optional<std::string>> get(std::string_view key) const override {
    KEEL_TRY(files_.check(only(key)));
    const auto found = files_.current_->find(key);
    return found == files_.current_->end() ? std::nullopt : std::optional(found->second);
  }
  Result<void> scan(const Span& span, const Visit& visit) const override {
    KEEL_TRY(files_.check(span));
    return scan_keys(*files_.current_, span, visit);
  }
  std::unique_ptr<View> view() override {
    return std::make_unique<SimRangeView>(files_, files_.current_, files_.cold_read_);
  }
  Result<void> write(const Changes& changes) override {
    KEEL_TRY(begin_operation());
    files_.write(changes);
    return {};
  }
  Result<void> flush() override {
    KEEL_TRY(begin_operation());
    if (!has_free(0)) return fail(ErrorCode::overloaded, "no space left for a flush");
    for (const Changes& changes : std::exchange(files_.unflushed_, {}))
      apply_to(files_.durable_, changes);
    take_space();
    return {};
  }
  // Like a real database, it frees the space at once, whatever was flushed.
  Result<std::vector<Span>> reclaim(const std::vector<Span>& erased, bool /*is_short_of_space*/) override {
    KEEL_TRY(begin_operation());
    for (const Span& span : erased)
      apply_to(files_.durable_, {{Change::Kind::erase_span, span.begin, span.end}});
    take_space();
    return erased;
  }
  void watch_disk() override { has_space_to_flush_ = has_free(2 * reserve_bytes_); }
  bool has_space_to_flush() const override { return has_space_to_flush_; }
  Sizes sizes() const override { return {.files = stored_bytes_, .unflushed = unflushed_bytes()}; }
  // As in RocksDB, this reads no file, and so meets no damage.
  std::uint64_t bytes_in(const Span& span, Measure measure) const override {
    const std::uint64_t stored = measure == Measure::space ? 0 : bytes_of(files_.durable_, span);
    return measure == Measure::files ? stored : std::max(stored, bytes_of(*files_.current_, span));
  }
  Result<bool> compact_span(const Span& span) override {
    if (!has_free(0)) return false;
    KEEL_TRY(files_.check(span));
    KEEL_TRY(flush());
    ++files_.compactions_;
    return true;
  }
  Scrubbed scrub(std::uint64_t /*bytes*/) override {
    (void)files_.check({"", "\xff"});
    return {};
  }
  std::vector<Damage> watch_damage() override {
    std::vector<Damage> found;
    found.reserve(files_.found_damaged_.size());
    for (const std::uint64_t file : files_.found_damaged_)
      found.push_back({file, {"", "\xff"}, checksum_mismatch});
    return found;
  }
  Result<void> check_file(std::uint64_t file, const Span& span) override {
    return span.overlaps(only(files_.damaged_.at(file))) ? fail(ErrorCode::corrupt, checksum_mismatch) : Result<void>();
  }
  // Like `reclaim`, it acts at once, whatever was flushed. A record survives, because the table writes those again.
  Result<void> discard_damage(std::uint64_t file, const std::vector<Span>& kept) override {
    KEEL_TRY(begin_operation());
    for (const Span& span : kept)
      KEEL_TRY(check_file(file, span));
    const std::string key = files_.damaged_.extract(file).mapped();
    files_.found_damaged_.erase(file);
    if (key.starts_with('k') && files_.durable_.erase(key) != 0) files_.write({{Change::Kind::erase, key}});
    return {};
  }

 private:
  Result<void> begin_operation() {
    if (files_.failure_) return std::unexpected(*files_.failure_);
    ++files_.operations_;
    return {};
  }
  // Whether so many bytes would be free after a flush.
  [[nodiscard]] bool has_free(std::uint64_t bytes) const {
    return disk_ == nullptr || unflushed_bytes() + bytes <= disk_->free_bytes();
  }
  // A flush writes each key once.
  [[nodiscard]] std::uint64_t unflushed_bytes() const {
    if (disk_ == nullptr) return 0;
    std::uint64_t bytes = 0;
    std::map<std::string_view, std::size_t> sizes;
    for (const Changes& changes : files_.unflushed_) {
      for (const Change& change : changes)
        sizes[change.key] = change.value.size();
    }
    for (const auto& [key, size] : sizes)
      bytes += key.size() + size;
    return bytes;
  }
  void take_space() {
    if (disk_ == nullptr) return;
    stored_bytes_ = 0;
    for (const auto& [key, value] : files_.durable_)
      stored_bytes_ += key.size() + value.size();
    disk_->put(file_name, std::vector<std::byte>(stored_bytes_));
  }

  SimRanges& files_;
  SimMedia* const disk_;
  const std::uint64_t reserve_bytes_;
  std::uint64_t stored_bytes_ = 0;
  bool has_space_to_flush_ = true;
};

OpenRangeDatabase SimRanges::opener(SimMedia* disk) {
  return [this, disk](const RangeDatabaseRequest& request) -> Result<std::shared_ptr<RangeDatabase>> {
    if (!exists_ && !request.may_create) return fail(ErrorCode::not_found, "there is no database");
    exists_ = true;
    recover();
    return std::make_shared<Database>(*this, disk, request.reserve_bytes);
  };
}

Result<void> SimRanges::check(const RangeDatabase::Span& span) {
  Result<void> read;
  for (const auto& [file, key] : damaged_) {
    if (!span.overlaps(only(key))) continue;
    found_damaged_.insert(file);
    read = fail(ErrorCode::corrupt, checksum_mismatch);
  }
  return read;
}

void SimRanges::damage(const std::string& key) {
  for (const RangeDatabase::Changes& changes : std::exchange(unflushed_, {}))
    apply_to(durable_, changes);
  damaged_.emplace(++last_file_, key);
}

void SimRanges::recover() {
  found_damaged_.clear();
  const std::uint64_t drawn = random_.next() % (unflushed_.size() + 1);
  unflushed_.resize(!keeps_unflushed_ ? drawn : *keeps_unflushed_ ? unflushed_.size() : 0);
  for (const RangeDatabase::Changes& changes : std::exchange(unflushed_, {}))
    apply_to(durable_, changes);
  current_ = std::make_shared<Keys>(durable_);
}

void SimRanges::write(const RangeDatabase::Changes& changes) {
  if (current_.use_count() > 1) current_ = std::make_shared<Keys>(*current_);
  apply_to(*current_, changes);
  unflushed_.push_back(changes);
}

void SimRanges::overwrite(const std::string& key, const std::string& value) {
  write({{RangeDatabase::Change::Kind::put, key, value}});
}

void SimRanges::erase() { *this = SimRanges(random_.next()); }

}  // namespace keel::sim
