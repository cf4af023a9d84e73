#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace keel {

// Decides whether a follower that has started after its leader, and gets other results, lets a rolling update go on.
//
// Nothing shows which of two releases is right. But a bug fix leaves most results as they were, or answers where the
// leader's release has crashed. A release that changes most results, or crashes where the leader answers, counts as bad.
// Either way callers get only the leader's results, so a wrong verdict costs no data.
class ReleaseVerdict {
 public:
  enum class Difference : std::uint8_t { other_result, own_crash, leaders_crash };

  // Only the first difference after each reload counts, because all later ones may follow from it.
  void differed(Difference difference) {
    has_crashed_ = has_crashed_ || difference == Difference::own_crash;
    credit_ = difference == Difference::leaders_crash ? std::max(credit_, credit_of_a_fix)
                                                      : credit_ - std::min<std::size_t>(credit_, 1);
    is_fix_ = !has_crashed_ && credit_ >= (is_fix_ ? 1 : credit_of_a_fix);
  }
  void agreed(std::size_t results) { credit_ = std::min(credit_ + results, most_credit); }

  [[nodiscard]] bool is_fix() const { return is_fix_; }

 private:
  static constexpr std::size_t credit_of_a_fix = 4;
  static constexpr std::size_t most_credit = 16;

  std::size_t credit_ = 0;  // equal results, less the differences
  bool has_crashed_ = false;
  bool is_fix_ = false;
};

}  // namespace keel
