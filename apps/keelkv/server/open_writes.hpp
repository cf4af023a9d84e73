#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/resp/pending_replies.hpp"

namespace keelkv {

// The writes of one connection that have no reply yet, with copies to submit them again if a change of the leader has
// voided them. Few libraries retry after TRYAGAIN, and a worker that gets it may drop the job that it has taken.
//
// The writes must keep their order. So a void write is set aside until all others have an outcome, and is repeated only
// if no later one may have taken effect.
//
//   Of five writes, 1 and 3 are applied, and 2, 4 and 5 are void. 2 gets its error, and 4 and 5 are repeated.
class OpenWrites {
 public:
  using Place = ReplyQueue::Place;

  // What has allowed a write to be submitted.
  struct Admission {
    std::size_t bytes = 0;  // in the WriteWindow
    Instant deadline;
    std::uint64_t list_version = 0;  // of the access list
    std::size_t writes = 1;          // more in a pipeline entry, whose writes share a place and an outcome
  };
  struct Void {
    Place place;
    Error error;
  };

  // Whether a new write may be submitted in this term. In a later term than the others, it would overtake them.
  [[nodiscard]] bool may_add_in(Term term) const { return writes_.empty() || (set_aside_ == 0 && term == term_); }
  // Places ascend. The write gets no copy if all copies would have more than `most_copied` bytes.
  void add(Place place, std::string_view entry, Admission admission, Term term, std::size_t most_copied);
  Admission remove(Place place, bool may_have_effect);

  [[nodiscard]] bool may_repeat(Place place, ErrorCode code, Instant now, std::uint64_t list_version) const;
  // Whether a later write may have taken effect.
  [[nodiscard]] bool is_overtaken(Place place) const { return writes_[position_of(place)].is_overtaken; }
  void set_aside(Place place, Error error);
  // True if there are writes, and none is in flight.
  [[nodiscard]] bool are_all_set_aside() const { return set_aside_ > 0 && set_aside_ == writes_.size(); }
  // When the first write must be answered, and how long to wait before it is repeated: not at all the first time.
  [[nodiscard]] Instant deadline() const { return writes_.front().admission.deadline; }
  [[nodiscard]] Duration pause() const { return std::chrono::milliseconds(writes_.front().is_repeated ? 20 : 0); }
  // All writes must be set aside. The caller must then remove each, or submit its `entry` in this term.
  [[nodiscard]] std::vector<Void> take_up(Term term);
  [[nodiscard]] std::string_view entry(Place place) const;

  // The entries that have copies, and deadlines up to `latest`.
  [[nodiscard]] std::vector<std::string_view> entries_due_by(Instant latest) const;

  [[nodiscard]] std::size_t memory() const { return copies_.capacity() + writes_.size() * sizeof(Write); }

 private:
  static constexpr std::size_t usual_copies = 16u << 10;  // a larger buffer is freed when it is empty

  struct Write {
    Place place;
    bool is_repeated;
    bool is_overtaken;
    Admission admission;
    std::uint64_t offset;          // of the copy in `copies_`, plus `dropped_`
    std::size_t size;              // 0 if there was no room for the copy
    std::unique_ptr<Error> error;  // set while the write is set aside
  };

  [[nodiscard]] std::size_t position_of(Place place) const;

  std::deque<Write> writes_;
  Term term_;  // in which they were submitted
  std::size_t set_aside_ = 0;
  std::string copies_;         // one buffer, because a pipeline would notice an allocation for each
  std::uint64_t dropped_ = 0;  // bytes that were removed from its front
};

}  // namespace keelkv
