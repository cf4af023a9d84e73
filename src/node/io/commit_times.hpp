#pragma once

#include <cstddef>

#include "keel/base/ids.hpp"
#include "keel/base/latency.hpp"
#include "keel/raft/ring.hpp"

namespace keel {

// Measures how long a leader's entries take from its log to their commit, with one mark for all entries of a turn.
class CommitTimes {
 public:
  // This leader adds the entries `first` to `last` to its log.
  void appended(Index first, Index last, Instant now) {
    if (marks_.empty()) counted_ = first.previous();
    if (marks_.size() == max_marks) {  // the newest mark covers these entries too, so they seem a little older
      marks_.back().last = last;
    } else {
      marks_.push_back({last, now});
    }
  }
  void committed(Index commit, Instant now) {
    while (!marks_.empty() && counted_ < commit) {
      const Mark& oldest = marks_.front();
      const Index reached = std::min(oldest.last, commit);
      times_.add(now - oldest.at, reached - counted_);
      counted_ = reached;
      if (reached < oldest.last) return;
      marks_.pop_front();
    }
  }
  // Drops the marks when this node stops leading: another leader decides whether those entries commit.
  void forget() { marks_.clear(); }

  [[nodiscard]] const LatencyHistogram& times() const { return times_; }

 private:
  struct Mark {
    Index last;
    Instant at;
  };
  static constexpr std::size_t max_marks = 256;

  Ring<Mark> marks_;  // oldest first
  Index counted_;     // the last entry that has been counted, or that came before the first mark
  LatencyHistogram times_;
};

}  // namespace keel
