#pragma once

#include <array>
#include <cstddef>

#include "keel/base/ids.hpp"
#include "keel/base/latency.hpp"

namespace keel {

// Measures how long a leader's entries take from its log to their commit, with one mark for all entries of a turn.
class CommitTimes {
 public:
  // This leader adds the entries `first` to `last` to its log.
  void appended(Index first, Index last, Instant now) {
    if (size_ == 0) counted_ = first.previous();
    if (size_ == marks_.size()) {  // the newest mark stands for these too, which makes them seem a little older
      at(size_ - 1).last = last;
    } else {
      at(size_++) = {last, now};
    }
  }
  void committed(Index commit, Instant now) {
    while (size_ > 0 && counted_ < commit) {
      const Mark& oldest = at(0);
      const Index reached = std::min(oldest.last, commit);
      times_.add(now - oldest.at, reached - counted_);
      counted_ = reached;
      if (reached < oldest.last) return;
      begin_ = (begin_ + 1) % marks_.size();
      --size_;
    }
  }
  // This node does not lead any more: what becomes of its entries is for others to decide.
  void forget() { size_ = 0; }

  [[nodiscard]] const LatencyHistogram& times() const { return times_; }

 private:
  struct Mark {
    Index last;
    Instant at;
  };
  [[nodiscard]] Mark& at(std::size_t i) { return marks_[(begin_ + i) % marks_.size()]; }

  std::array<Mark, 256> marks_{};  // oldest first, from `begin_`
  std::size_t begin_ = 0;
  std::size_t size_ = 0;
  Index counted_;  // the last entry that has been counted, or that came before the first mark
  LatencyHistogram times_;
};

}  // namespace keel
