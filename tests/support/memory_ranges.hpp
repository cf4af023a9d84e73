// A RangeDatabase in memory, for hosts on real threads.
#pragma once

#include <map>
#include <memory>
#include <mutex>

#include "stores/storage/database/range_database.hpp"

namespace keel::test {

// Closing it loses all that was not flushed.
class MemoryRanges final : public RangeDatabase {
 public:
  using Keys = std::map<std::string, std::string, std::less<>>;

  // The result keeps one database for each directory. Open them from one thread.
  static OpenRangeDatabase opener() {
    using Flushed = std::map<std::filesystem::path, std::shared_ptr<Keys>>;
    return [all = std::make_shared<Flushed>()](
               const RangeDatabaseRequest& request) -> Result<std::shared_ptr<RangeDatabase>> {
      std::shared_ptr<Keys>& flushed = (*all)[request.directory];
      if (flushed == nullptr && !request.may_create) return fail(ErrorCode::not_found, "there is no database");
      if (flushed == nullptr) flushed = std::make_shared<Keys>();
      return std::make_shared<MemoryRanges>(flushed);
    };
  }
  explicit MemoryRanges(std::shared_ptr<Keys> flushed) : keys_(*flushed), flushed_(std::move(flushed)) {}

  Result<std::optional<std::string>> get(std::string_view key) const override {
    const std::scoped_lock lock(mutex_);
    const auto found = keys_.find(key);
    return found == keys_.end() ? std::nullopt : std::optional(found->second);
  }
  Result<void> scan(const Span& span, const Visit& visit) const override { return copy()->scan(span, visit); }
  std::unique_ptr<View> view() override { return copy(); }
  Result<void> write(const Changes& changes) override {
    const std::scoped_lock lock(mutex_);
    for (const auto& [kind, key, value] : changes) {
      if (kind == Change::Kind::put) keys_[key] = value;
      if (kind == Change::Kind::erase) keys_.erase(key);
      if (kind == Change::Kind::erase_span) keys_.erase(keys_.lower_bound(key), keys_.lower_bound(value));
    }
    return {};
  }
  Result<void> flush() override {
    const std::scoped_lock lock(mutex_);
    *flushed_ = keys_;
    return {};
  }
  Result<std::vector<Span>> reclaim(const std::vector<Span>& erased, bool /*is_short_of_space*/) override {
    return erased;
  }
  std::uint64_t bytes_in(const Span& span, Measure measure) const override {
    if (measure != Measure::space) return measure == Measure::files ? 0 : unknown_bytes;
    std::uint64_t bytes = 0;
    (void)scan(span,
               [&](std::string_view key, std::string_view value) { return bytes += key.size() + value.size(), true; });
    return bytes;
  }

 private:
  struct Copy final : View {
    explicit Copy(Keys all) : keys(std::move(all)) {}
    Result<void> scan(const Span& span, const Visit& visit) const override {
      auto each = keys.lower_bound(span.begin);
      while (each != keys.end() && each->first < span.end && visit(each->first, each->second))
        ++each;
      return {};
    }
    Result<void> read(const Span& span, Order order, const Visit& visit) const override {
      if (order == Order::ascending) return scan(span, visit);
      auto each = std::make_reverse_iterator(keys.lower_bound(span.end));
      while (each != keys.rend() && each->first >= span.begin && visit(each->first, each->second))
        ++each;
      return {};
    }
    Result<std::optional<std::string>> get(std::string_view key) const override {
      const auto found = keys.find(key);
      return found == keys.end() ? std::nullopt : std::optional(found->second);
    }

    const Keys keys;
  };

  [[nodiscard]] std::unique_ptr<Copy> copy() const {
    const std::scoped_lock lock(mutex_);
    return std::make_unique<Copy>(keys_);
  }

  mutable std::mutex mutex_;
  Keys keys_;
  const std::shared_ptr<Keys> flushed_;
};

}  // namespace keel::test
