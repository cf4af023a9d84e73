// For programs of 0.1 and 0.2.
#pragma once

#include <concepts>
#include <optional>
#include <string>
#include <utility>

#include "keel/base/ids.hpp"

namespace keel::wire {
namespace detail {

// An Incarnation that lets both releases initialize a Hello:
//
//   0.1   {..., .incarnation = mine, .member_data = "data"}     so this field must come before `member_data`
//   0.2   {..., timeout, "data", "address"}                     so both texts arrive one field early
class HelloIncarnation : public Incarnation {
 public:
  HelloIncarnation(Incarnation value = Incarnation()) : Incarnation(value) {}
  HelloIncarnation(const std::convertible_to<std::string> auto& member_data) : early_text_(member_data) {}

  // If the texts came early, puts the first into `member_data` and returns the second, which is the address.
  std::string shift_texts(std::string& member_data) {
    return early_text_ ? std::exchange(member_data, *std::exchange(early_text_, std::nullopt)) : std::string();
  }

 private:
  std::optional<std::string> early_text_;
};

}  // namespace detail
}  // namespace keel::wire
