#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "keel/replica/ranges.hpp"

namespace keel::multi {

// Collects the pairs of a scan until a limit is reached.
class PageBuilder {
 public:
  // `keys` replace ScanOptions::keys. `limits` must outlive this object.
  PageBuilder(KeyRange keys, const ScanOptions& limits)
      : keys_(std::move(keys)), limits_(limits), is_full_(limits.max_keys == 0) {}

  [[nodiscard]] bool is_full() const { return is_full_; }
  // Call this in the order of the scan. Ignores a pair that does not fit, and all later ones.
  void add(std::string_view key, std::string_view value);
  [[nodiscard]] ScanPage finish();

 private:
  KeyRange keys_;
  const ScanOptions& limits_;
  RangeReader::Pairs pairs_;
  std::size_t bytes_ = 0;
  bool is_full_;
};

}  // namespace keel::multi
