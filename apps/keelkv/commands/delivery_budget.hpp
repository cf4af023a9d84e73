#pragma once

#include <cstddef>

namespace keelkv {

// Limits what one command hands to a consumer, so that the reply stays within the usual max-client-output. The rest is
// left for the consumer's next call. All replicas must stop at the same element, so these numbers never change.
class DeliveryBudget {
 public:
  // `shares` is the number of budgets of the same command.
  explicit DeliveryBudget(std::size_t shares = 1) : most_(most_bytes / shares) {}

  // False at first, so the first element is delivered whatever its size.
  [[nodiscard]] bool is_spent() const { return used_ > most_; }
  void count(std::size_t bytes) { used_ += bytes + bytes_around_element; }

 private:
  static constexpr std::size_t most_bytes = 8u << 20;
  static constexpr std::size_t bytes_around_element = 16;

  std::size_t most_;
  std::size_t used_ = 0;
};

}  // namespace keelkv
