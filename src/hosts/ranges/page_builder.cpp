#include "hosts/ranges/page_builder.hpp"

#include <utility>

namespace keel::multi {

// After `max_keys` it does not look for a further key, which could mean skipping many erased ones.
void PageBuilder::add(std::string_view key, std::string_view value) {
  bytes_ += key.size() + value.size();
  is_full_ = is_full_ || (bytes_ > limits_.max_bytes && !pairs_.empty());
  if (is_full_) return;
  pairs_.emplace_back(key, value);
  is_full_ = pairs_.size() >= limits_.max_keys;
}

ScanPage PageBuilder::finish() {
  bool has_rest = is_full_;
  if (is_full_ && !pairs_.empty()) {
    const std::string& last = pairs_.back().first;
    if (limits_.reverse) keys_.end = last;
    if (!limits_.reverse) keys_.begin = last + '\0';
    has_rest = keys_.begin != keys_.end;
  }
  return {std::move(pairs_), has_rest ? std::optional(std::move(keys_)) : std::nullopt};
}

}  // namespace keel::multi
