#include "c/pieces.hpp"

#include <string>

#include "c/callbacks.hpp"
#include "c/errors.hpp"
#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/port/snapshot_source.hpp"
#include "runtime/machine/catching.hpp"

namespace keel::c {
namespace {

// One snapshot from `save_piece`, until `save_end`.
class Saving {
 public:
  Saving(const keel_machine& machine, LentThread* thread) : machine_(machine), thread_(thread) {}
  // A node that stops destroys the snapshot on its own thread.
  ~Saving() {
    const auto end = [end = machine_.save_end, user = machine_.user] { notify(end, user); };
    keel_error_free(guarded([&] { thread_ == nullptr || thread_->is_running_here() ? end() : thread_->post(end); }));
  }
  Saving(const Saving&) = delete;
  Saving& operator=(const Saving&) = delete;

  std::string next() {
    if (has_ended_) return {};
    std::string piece = bytes_from("save", machine_.save_piece, machine_.user, offset_);
    offset_ += piece.size();
    has_ended_ = piece.empty();
    return piece;
  }

 private:
  const keel_machine& machine_;
  LentThread* const thread_;
  std::uint64_t offset_ = 0;
  bool has_ended_ = false;
};

// One snapshot for `load_piece`.
class Loading {
 public:
  explicit Loading(const keel_machine& machine) : machine_(machine) {}

  // An empty piece is the end.
  Result<void> take(std::string_view piece) {
    return catching([&] {
      bytes_from("load", machine_.load_piece, machine_.user, offset_, piece.data(), piece.size());
      offset_ += piece.size();
    });
  }

 private:
  const keel_machine& machine_;
  std::uint64_t offset_ = 0;
};

}  // namespace

std::unique_ptr<SnapshotSource> save_in_pieces(const keel_machine& machine, LentThread* thread) {
  auto saving = std::make_unique<Saving>(machine, thread);
  std::string first = saving->next();
  return make_snapshot_source([saving = std::move(saving), first = std::move(first)]() mutable -> Result<std::string> {
    std::string piece = std::exchange(first, {});
    if (!piece.empty()) return piece;
    KEEL_TRY(catching([&] { piece = saving->next(); }));
    return piece;
  });
}

void load_in_pieces(const keel_machine& machine, std::unique_ptr<SnapshotSource> source, Completion<void> done) {
  const auto loading = std::make_shared<Loading>(machine);
  read_snapshot(
      std::move(source), [loading](std::string_view piece) { return loading->take(piece); },
      [loading, done = std::move(done)](Result<void> read) mutable {
        done(read ? loading->take("") : std::move(read));
      });
}

}  // namespace keel::c
