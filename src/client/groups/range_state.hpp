#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/key_range.hpp"

namespace keel::client {

// Reads the snapshot of a range, piece by piece: docs/internals/formats-storage.md.
class RangeStateReader {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  // Returns the pairs that this piece completes. Error: `corrupt`.
  [[nodiscard]] Result<Pairs> take(std::string_view piece, bool is_last);
  // The keys of the range; empty until the first record is complete.
  [[nodiscard]] const std::optional<KeyRange>& bounds() const { return bounds_; }

 private:
  [[nodiscard]] bool take_record(std::string_view record, Pairs& pairs);

  std::optional<KeyRange> bounds_;
  std::string rest_;  // the beginning of a record
};

}  // namespace keel::client
