#pragma once

#include <cstdint>
#include <vector>

#include "keel/raft/entry.hpp"

namespace keel {

// About how many bytes a leader has appended in its term that its own state machine has not applied.
class Backlog {
 public:
  void appended(LogPosition entry, std::uint64_t bytes) {
    if (entry.term != term_) *this = Backlog();
    term_ = entry.term;
    if (runs_.empty() || runs_.back().bytes >= bytes_per_run) runs_.emplace_back();
    runs_.back() = {entry.index, runs_.back().bytes + bytes};
    bytes_ += bytes;
  }
  [[nodiscard]] std::uint64_t bytes_after(Term term, Index applied) {
    for (; !runs_.empty() && runs_.front().last <= applied; runs_.erase(runs_.begin()))
      bytes_ -= runs_.front().bytes;
    return term == term_ ? bytes_ : 0;
  }

 private:
  struct Run {
    Index last;
    std::uint64_t bytes = 0;
  };
  static constexpr std::uint64_t bytes_per_run = 1u << 20;

  Term term_;
  std::vector<Run> runs_;  // runs of consecutive entries, oldest first
  std::uint64_t bytes_ = 0;
};

}  // namespace keel
