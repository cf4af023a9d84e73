#pragma once

#include <cstdint>

#include "keel/base/ids.hpp"
#include "keel/raft/random.hpp"

namespace keel::multi {

// Interprets HostOptions::accept_results. Nobody could type an index for each of thousands of groups, so the number
// names one start of one directory instead. A variable that stays set, or is set on all hosts, accepts nothing else.
class Acceptance {
 public:
  Acceptance(std::uint64_t given, Incarnation directory, std::uint64_t start)
      : is_given_(given == number_of(directory, start)), next_number_(number_of(directory, start + 1)) {}

  [[nodiscard]] bool is_given() const { return is_given_; }
  [[nodiscard]] std::uint64_t next_number() const { return next_number_; }

 private:
  static std::uint64_t number_of(Incarnation directory, std::uint64_t start) {
    return 1 + (Random(directory.value() + start).next() % 999'999'999);
  }

  bool is_given_;
  std::uint64_t next_number_;
};

}  // namespace keel::multi
