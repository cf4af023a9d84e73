#include "keel/typed/state_saver.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <stdexcept>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/typed/message.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::detail {
namespace {

// No snapshot has the version 0.
std::string placeholder() { return begin_snapshot(0); }

std::string bytes_for_version(DraftPiece piece, std::uint32_t version) {
  std::string& bytes = piece.bytes;
  std::size_t kept = 0;
  std::size_t next = 0;
  for (const TentativeField& field : piece.tentative) {
    if (field.version <= version || field.offset < next) continue;
    std::string::traits_type::move(bytes.data() + kept, bytes.data() + next, field.offset - next);
    kept += field.offset - next;
    next = field.offset + field.size;
  }
  return std::move(bytes.erase(kept, next - kept));
}

// Turns a draft into a snapshot. That begins with the highest version among the fields in use, so the pieces are held
// back until the newest version has turned up, or the draft has ended. Its functions throw if the state is unfit.
class DraftReader {
 public:
  DraftReader(std::uint32_t newest_version, const StateSaver::Write& write) {
    totals_->newest_version = newest_version;
    draft_.tail().bytes = placeholder();
    write(draft_, totals_);
  }

  [[nodiscard]] bool has_maps() const { return draft_.has_maps(); }
  [[nodiscard]] bool knows_version() const {
    return draft_.empty() || totals_->version_needed >= totals_->newest_version;
  }
  void read_ahead() { held_.push_back(draft_.take_piece()); }

  // Empty at the end.
  std::string next() {
    while (!knows_version())
      read_ahead();
    std::string bytes;
    while (bytes.empty() && !has_ended()) {
      if (held_.empty()) read_ahead();
      bytes = bytes_for_version(std::move(held_.front()), totals_->version_needed);
      held_.pop_front();
    }
    check_state_version(totals_->version_needed, totals_->newest_version);
    if (size_ == 0) std::ranges::copy(begin_snapshot(totals_->version_needed), bytes.begin());
    size_ += bytes.size();
    if (has_ended() && totals_->elements > size_ - placeholder().size())
      throw std::logic_error("the elements of a container need a field");
    return bytes;
  }

 private:
  [[nodiscard]] bool has_ended() const { return draft_.empty() && held_.empty(); }

  std::shared_ptr<DraftTotals> totals_ = std::make_shared<DraftTotals>();
  SnapshotDraft draft_;
  std::deque<DraftPiece> held_;
  std::uint64_t size_ = 0;  // of all that `next` has returned
};

// A read must return bytes. So while the version is unknown, the first one goes on in tasks, between which commands
// run. Without an executor it blocks instead.
class DraftSource final : public SnapshotSource {
 public:
  DraftSource(DraftReader reader, Executor* executor)
      : reading_(std::make_shared<Reading>(std::move(reader), executor)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    reading_->read(max_bytes, std::move(done));
  }

 private:
  class Reading : public std::enable_shared_from_this<Reading> {
   public:
    Reading(DraftReader reader, Executor* executor) : reader_(std::move(reader)), executor_(executor) {}

    void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) {
      if (must_read_ahead()) outcome_ = catching([this] { reader_.read_ahead(); });
      if (!must_read_ahead()) return pieces_->read(max_bytes, std::move(done));
      executor_->post([weak = weak_from_this(), max_bytes, done = std::move(done)]() mutable {
        if (const auto self = weak.lock()) self->read(max_bytes, std::move(done));
      });
    }

   private:
    [[nodiscard]] bool must_read_ahead() const { return outcome_ && executor_ != nullptr && !reader_.knows_version(); }
    Result<std::string> next() {
      std::string bytes;
      if (outcome_) outcome_ = catching([&] { bytes = reader_.next(); });
      if (!outcome_) return std::unexpected(outcome_.error());
      return bytes;
    }

    DraftReader reader_;
    Executor* const executor_;
    Result<void> outcome_;
    const std::unique_ptr<SnapshotSource> pieces_ = make_snapshot_source([this] { return next(); });
  };

  const std::shared_ptr<Reading> reading_;
};

}  // namespace

void check_state_version(std::uint32_t needed, std::uint32_t newest) {
  if (needed <= newest) return;
  throw std::logic_error("the state has a field of version " + std::to_string(needed) + ": raise that of the TypedApi");
}

Result<std::unique_ptr<SnapshotSource>> StateSaver::snapshot_of(SimpleMachine& machine) {
  std::unique_ptr<SnapshotSource> drafted;
  std::optional<std::string> bytes;
  drafted_ = &drafted;
  try {
    bytes = machine.save();
  } catch (...) {
    drafted_ = nullptr;
    if (drafted == nullptr) throw;  // otherwise a subclass may have refused the placeholder
  }
  drafted_ = nullptr;
  if (drafted != nullptr) {
    if (bytes == placeholder()) return drafted;
    drafted.reset();
    bytes = machine.save();
  }
  if (!bytes) return fail(ErrorCode::unsupported, "this state machine has no snapshots");
  return make_snapshot_source([bytes = std::move(*bytes)]() mutable { return std::exchange(bytes, {}); });
}

// If the draft fails, the plain encoding either works or throws what is wrong with the state.
std::optional<std::string> StateSaver::try_draft(std::uint32_t newest_version, const Write& write) const {
  std::optional<std::string> bytes;
  if (drafted_ == nullptr || *drafted_ != nullptr) return bytes;
  (void)catching([&] {
    DraftReader reader(newest_version, write);
    if (reader.has_maps()) {
      *drafted_ = std::make_unique<DraftSource>(std::move(reader), executor_);
      bytes = placeholder();
    } else {
      bytes = reader.next();
    }
  });
  return bytes;
}

}  // namespace keel::detail
