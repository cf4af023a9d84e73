// Passes over all keys of a range: for its snapshot, its digest and its size. Each works in short steps, on the thread
// for scans. A snapshot is a record with the range, and then one for each key: docs/internals/formats-storage.md.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hosts/formats/range_head.hpp"
#include "hosts/ranges/range_table.hpp"
#include "stores/storage/database/database.hpp"

namespace keel::multi {

// The keys of a range, as they were at the construction.
class RangeWalk {
 public:
  using Visit = std::function<void(std::string_view key, std::string_view value)>;

  RangeWalk(std::shared_ptr<RangeTable> table, const RangeRecord& record);

  [[nodiscard]] const KeyRange& range() const { return range_; }
  // Valid until the last step.
  [[nodiscard]] const RangeDatabase::View& view() const { return **view_; }
  // For the keys that are left.
  [[nodiscard]] std::uint64_t estimate() const {
    return table_->database().bytes_in(left_, RangeDatabase::Measure::content);
  }
  [[nodiscard]] Result<bool> has_key() const;
  // Visits the next keys, for about a millisecond. Returns whether there are more.
  [[nodiscard]] Result<bool> step(const Visit& visit);

 private:
  const std::shared_ptr<RangeTable> table_;
  const KeyRange range_;
  RangeTable::View view_;  // null at the end
  RangeDatabase::Span left_;
};

class RangeDump final : public Dump {
 public:
  explicit RangeDump(std::unique_ptr<RangeWalk> walk);

 private:
  bool write_more() override;
  [[nodiscard]] Result<void> status() const override { return status_; }

  const std::unique_ptr<RangeWalk> walk_;
  Result<void> status_;
};

// Loads a snapshot into a new space.
class RangeLoad final : public Load {
 public:
  explicit RangeLoad(std::shared_ptr<RangeTable> table) : table_(std::move(table)) {}

  Result<void> begin() override;
  Result<void> take(ByteView piece) override;
  Result<void> end() override;

  // These three are valid after `end`.
  [[nodiscard]] RangeTable::Staging& staging() const { return *staging_; }
  [[nodiscard]] const KeyRange& range() const { return *range_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  Result<void> run(ByteView record) override;

  const std::shared_ptr<RangeTable> table_;
  std::shared_ptr<RangeTable::Staging> staging_;
  std::optional<KeyRange> range_;
  RangeDatabase::Changes changes_;
  std::uint64_t bytes_ = 0;
};

// A chain of checksums over the two bounds, and then each key and value. Each has the one before, plus its own size, as
// the seed; the first has only its size.
class RangeDigest {
 public:
  explicit RangeDigest(std::unique_ptr<RangeWalk> walk);
  // Returns the digest after the last step.
  [[nodiscard]] Result<std::optional<StateDigest>> step();

 private:
  void add(std::string_view key, std::string_view value);

  const std::unique_ptr<RangeWalk> walk_;
  StateDigest digest_;
};

// Finds out whether a range has any key.
class RangeProbe {
 public:
  explicit RangeProbe(std::unique_ptr<RangeWalk> walk) : walk_(std::move(walk)) {}
  [[nodiscard]] Result<std::optional<bool>> step();

 private:
  const std::unique_ptr<RangeWalk> walk_;
};

struct RangeSize {
  std::uint64_t bytes = 0;
  std::string middle = {};  // about half of the bytes are before this key; empty if the range cannot be split
};

class RangeMeasure {
 public:
  // A range that the database estimates at less than `small_bytes` is not read. Its size is that estimate.
  explicit RangeMeasure(std::unique_ptr<RangeWalk> walk, decltype(RangeOptions::prefix_bytes) prefix_bytes = {},
                        std::uint64_t small_bytes = 0)
      : walk_(std::move(walk)), prefix_bytes_(std::move(prefix_bytes)), small_bytes_(small_bytes) {}
  // Returns the size after the last step.
  [[nodiscard]] Result<std::optional<RangeSize>> step();

 private:
  static constexpr std::size_t max_samples = 64;

  void add(std::string_view key, std::size_t bytes);

  const std::unique_ptr<RangeWalk> walk_;
  const decltype(RangeOptions::prefix_bytes) prefix_bytes_;
  std::uint64_t small_bytes_;       // 0 after the first step
  std::string last_key_;            // only with `prefix_bytes_`
  std::vector<RangeSize> samples_;  // keys at even distances, each with the bytes before it
  std::uint64_t distance_ = 1;
  std::uint64_t bytes_ = 0;
};

}  // namespace keel::multi
