#include "hosts/log/shared_replay.hpp"

#include <memory>

#include <fmt/format.h>

#include "core/base/try.hpp"

namespace keel::shared {
namespace {

constexpr std::size_t replayed_at_once = 1u << 20;

class Replay : public std::enable_shared_from_this<Replay> {
 public:
  Replay(LogStore& log, IndexRange entries, std::uint64_t stretch_bytes, SmallChunkCache& small,
         std::function<Result<void>()> restore, Completion<Replayed> done)
      : log_(log),
        small_(small),
        restore_(std::move(restore)),
        left_(entries),
        found_{.groups = {}, .stretches = Stretches(stretch_bytes), .end = entries.first.previous()},
        done_(std::move(done)) {}

  // A read of many entries does not say which one is damaged, so a failed read is repeated with a single entry.
  void read(bool only_one) {
    if (left_.empty()) return finish();
    log_.read(only_one ? left_.first_few(1) : left_, replayed_at_once,
              [self = shared_from_this(), only_one](const Result<std::vector<Entry>>& entries) {
                const bool is_damaged = !entries && entries.error().code == ErrorCode::corrupt;
                if (is_damaged && !only_one) return self->read(true);
                const Result<void> taken = is_damaged ? self->skip_damaged() : self->take_all(entries);
                taken ? self->read(false) : self->done_(std::unexpected(taken.error()));
              });
  }

 private:
  Result<void> skip_damaged() {
    if (restore_) return std::exchange(restore_, nullptr)();  // the entry is then read again
    const Index index = std::exchange(left_.first, left_.first.next());
    if (index <= found_.end) {  // the second copy of a head
      found_.lone_head = {};
      return {};
    }
    may_lack_head_ = may_lack_head_ || last_damaged_.next() == index;
    last_damaged_ = index;
    return {};
  }

  Result<void> take_all(const Result<std::vector<Entry>>& entries) {
    if (!entries) return std::unexpected(entries.error());
    small_.keep(*entries);
    for (const Entry& entry : *entries) {
      left_.first = entry.index.next();
      found_.lone_head = {};
      if (entry.index <= found_.end) continue;
      batch_bytes_ += entry.payload.frame().size();
      if (entry.kind != head_kind) continue;
      if (auto taken = take_head(entry); !taken) return taken;
    }
    return {};
  }

  Result<void> take_head(const Entry& entry) {
    KEEL_ASSIGN(const auto head, decode_head(entry.payload.bytes()));
    if (head.first != found_.end.next() || entry.index - head.at > 1) return lost_head();
    if (head.casts_doubt) {
      for (auto& [id, group] : found_.groups)
        group.cast_doubt();
    }
    for (const Change& change : head.changes) {
      encoded_.clear();
      if (change.is_summary) encode(change, encoded_);
      found_.groups[change.group].apply(change, head.first, encoded_.size());
    }
    found_.end = head.at.next();
    found_.stretches.add_batch(found_.end, std::exchange(batch_bytes_, 0) + entry.payload.frame().size());
    if (entry.index == head.at) found_.lone_head = entry.payload;
    may_lack_head_ = false;
    return {};
  }

  void finish() {
    if (may_lack_head_) return done_(lost_head());
    for (auto& [id, group] : found_.groups) {
      if (group.summarized_at() == Index())
        return done_(
            fail(ErrorCode::corrupt, fmt::format("the log of the groups lacks the beginning of group {}", id.value())));
      group.drop_unfinished();
    }
    done_(std::move(found_));
  }

  [[nodiscard]] std::unexpected<Error> lost_head() const {
    return fail(ErrorCode::corrupt, fmt::format("the log of the groups is damaged after its entry {}, and votes may be "
                                                "lost",
                                                found_.end.value()));
  }

  LogStore& log_;
  SmallChunkCache& small_;
  std::function<Result<void>()> restore_;  // empty once it was called
  IndexRange left_;
  Replayed found_;
  Completion<Replayed> done_;
  std::uint64_t batch_bytes_ = 0;
  Index last_damaged_;
  bool may_lack_head_ = false;  // two consecutive entries after the last head are damaged
  std::vector<std::byte> encoded_;
};

}  // namespace

void replay(LogStore& log, IndexRange entries, std::uint64_t stretch_bytes, SmallChunkCache& small,
            std::function<Result<void>()> restore, Completion<Replayed> done) {
  std::make_shared<Replay>(log, entries, stretch_bytes, small, std::move(restore), std::move(done))->read(false);
}

}  // namespace keel::shared
