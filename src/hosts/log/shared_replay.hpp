#pragma once

#include <deque>
#include <functional>

#include "hosts/log/small_chunk_cache.hpp"
#include "hosts/log/stored_group.hpp"
#include "keel/port/log_store.hpp"

namespace keel::shared {

// The bytes of a shared log's batches, in stretches that are cleaned one at a time.
class Stretches {
 public:
  explicit Stretches(std::uint64_t size) : size_(size) {}

  void add_batch(Index last, std::uint64_t bytes) {
    if (stretches_.empty() || stretches_.back().bytes >= size_) stretches_.emplace_back();
    stretches_.back() = {last, stretches_.back().bytes + bytes};
    bytes_ += bytes;
  }
  // Unused space somewhere in the log's files. It counts until the newest stretch is cleaned.
  void add_gaps(std::uint64_t bytes) {
    if (stretches_.empty()) return;
    stretches_.back().bytes += bytes;
    bytes_ += bytes;
  }
  // The last entry of the oldest stretch; empty while that stretch is the only one.
  [[nodiscard]] std::optional<Index> oldest_end() const {
    return stretches_.size() > 1 ? std::optional(stretches_.front().last) : std::nullopt;
  }
  void drop_oldest() {
    bytes_ -= stretches_.front().bytes;
    stretches_.pop_front();
  }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  struct Stretch {
    Index last;
    std::uint64_t bytes = 0;
  };

  std::uint64_t size_;
  std::deque<Stretch> stretches_;
  std::uint64_t bytes_ = 0;
};

// The state that results from replaying the batches of a shared log.
struct Replayed {
  StoredGroups groups;
  Stretches stretches;
  Index end;               // the last entry of the last batch; later entries were never acknowledged
  Payload lone_head = {};  // the last head, if its second copy is not written yet; the log then ends before `end`
};

// Reads `entries` of an open log, which begin with a batch. The log must not be destroyed while it is open. `small`
// keeps the chunks, which the groups read next. `restore` is called once if there is damage, and may repair the
// damage.
// Errors: `corrupt` if both copies of a head are damaged, `wrong_version`, `io`.
void replay(LogStore& log, IndexRange entries, std::uint64_t stretch_bytes, SmallChunkCache& small,
            std::function<Result<void>()> restore, Completion<Replayed> done);

}  // namespace keel::shared
