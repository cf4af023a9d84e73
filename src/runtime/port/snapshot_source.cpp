#include "keel/port/snapshot_source.hpp"

#include <algorithm>
#include <cstdint>

#include "core/base/byte_text.hpp"
#include "runtime/port/snapshot_beginning.hpp"

namespace keel {
namespace {

constexpr std::size_t read_bytes = 256u << 10;  // per read

class PieceSource final : public SnapshotSource {
 public:
  explicit PieceSource(std::move_only_function<Result<std::string>()> next) : next_(std::move(next)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    if (given_ == piece_.size()) {
      auto next = next_();
      if (!next) return done(std::unexpected(std::move(next).error()));
      piece_ = std::move(*next);
      given_ = 0;
    }
    const auto left = as_bytes(piece_).subspan(given_);
    const auto bytes = left.first(std::min(left.size(), max_bytes));
    given_ += bytes.size();
    done(std::vector<std::byte>(bytes.begin(), bytes.end()));
  }

 private:
  std::move_only_function<Result<std::string>()> next_;
  std::string piece_;
  std::size_t given_ = 0;  // bytes of the piece that were returned
};

class Reading : public std::enable_shared_from_this<Reading> {
 public:
  Reading(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
          std::move_only_function<Result<void>(std::string_view)> take, Completion<void> done)
      : source_(std::move(source)), left_(size), take_(std::move(take)), done_(std::move(done)) {}

  // Many sources answer before `read` returns. Then the next piece is read here and not in the completion, which would
  // need more stack for each piece.
  void run() {
    do {
      if (left_ == 0) return done_({});
      is_asking_ = true;
      was_answered_ = false;
      source_->read(
          std::min<std::uint64_t>(read_bytes, left_),
          [self = shared_from_this()](Result<std::vector<std::byte>> piece) { self->received(std::move(piece)); });
      is_asking_ = false;
    } while (was_answered_);
  }

 private:
  void received(Result<std::vector<std::byte>> piece) {
    if (!piece) return done_(std::unexpected(std::move(piece).error()));
    if (piece->empty()) return done_({});
    left_ -= piece->size();
    if (auto taken = take_(as_text(*piece)); !taken) {
      return done_(std::move(taken));
    }
    was_answered_ = is_asking_;
    if (!is_asking_) run();
  }

  std::shared_ptr<SnapshotSource> source_;
  std::uint64_t left_;  // bytes to read, unless the source ends earlier
  std::move_only_function<Result<void>(std::string_view)> take_;
  Completion<void> done_;
  bool is_asking_ = false;     // the source's `read` has not returned
  bool was_answered_ = false;  // the source answered before its `read` returned
};

class PrefixedSource final : public SnapshotSource {
 public:
  using Piece = std::vector<std::byte>;

  PrefixedSource(Piece prefix, std::shared_ptr<SnapshotSource> rest, bool fills_reads)
      : prefix_(std::move(prefix)), rest_(std::move(rest)), fills_reads_(fills_reads) {}

  void read(std::size_t max_bytes, Completion<Piece> done) override {
    if (unread_.empty()) return rest_->read(max_bytes, std::move(done));
    const ByteView taken = unread_.first(std::min(max_bytes, unread_.size()));
    unread_ = unread_.subspan(taken.size());
    Piece first(taken.begin(), taken.end());
    if (!fills_reads_ || taken.size() == max_bytes) return done(std::move(first));
    rest_->read(max_bytes - taken.size(),
                [first = std::move(first), done = std::move(done)](Result<Piece> piece) mutable {
                  if (piece) piece->insert(piece->begin(), first.begin(), first.end());
                  done(std::move(piece));
                });
  }

 private:
  const Piece prefix_;
  ByteView unread_ = prefix_;
  const std::shared_ptr<SnapshotSource> rest_;
  const bool fills_reads_;
};

}  // namespace

std::unique_ptr<SnapshotSource> prepend(std::vector<std::byte> bytes, std::shared_ptr<SnapshotSource> rest) {
  return std::make_unique<PrefixedSource>(std::move(bytes), std::move(rest), false);
}

std::unique_ptr<SnapshotSource> put_back(std::vector<std::byte> bytes, std::shared_ptr<SnapshotSource> rest) {
  return std::make_unique<PrefixedSource>(std::move(bytes), std::move(rest), true);
}

std::unique_ptr<SnapshotSource> make_snapshot_source(std::move_only_function<Result<std::string>()> next) {
  return std::make_unique<PieceSource>(std::move(next));
}

void read_snapshot(std::unique_ptr<SnapshotSource> source, std::move_only_function<Result<void>(std::string_view)> take,
                   Completion<void> done) {
  read_up_to(std::move(source), UINT64_MAX, std::move(take), std::move(done));
}

void read_up_to(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                std::move_only_function<Result<void>(std::string_view)> take, Completion<void> done) {
  std::make_shared<Reading>(std::move(source), size, std::move(take), std::move(done))->run();
}

void read_at_most(std::shared_ptr<SnapshotSource> source, std::uint64_t size, Completion<std::vector<std::byte>> done) {
  const auto bytes = std::make_shared<std::vector<std::byte>>();
  const auto take = [bytes](std::string_view piece) -> Result<void> {
    const ByteView more = as_bytes(piece);
    bytes->insert(bytes->end(), more.begin(), more.end());
    return {};
  };
  read_up_to(std::move(source), size, take, [bytes, done = std::move(done)](Result<void> read) mutable {
    done(read ? Result<std::vector<std::byte>>(std::move(*bytes)) : std::unexpected(std::move(read).error()));
  });
}

void read_beginning(std::shared_ptr<SnapshotSource> source, std::uint64_t size,
                    Completion<std::vector<std::byte>> done) {
  read_at_most(std::move(source), size, [size, done = std::move(done)](Result<std::vector<std::byte>> bytes) mutable {
    if (bytes && bytes->size() < size) return done(fail(ErrorCode::corrupt, "the snapshot ends too early"));
    done(std::move(bytes));
  });
}

}  // namespace keel
