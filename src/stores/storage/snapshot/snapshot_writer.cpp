#include "stores/storage/snapshot/snapshot_writer.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stores/storage/snapshot/source_piece.hpp"

namespace keel {

SnapshotWriter::SnapshotWriter(Disk& disk, Executor& executor, const FileSnapshotOptions& options,
                               StoredSnapshot snapshot, std::unique_ptr<SnapshotSource> source,
                               Completion<StoredSnapshot> done)
    : disk_(disk),
      executor_(executor),
      options_(options),
      snapshot_(std::move(snapshot)),
      source_(std::move(source)),
      done_(std::move(done)) {}

// Wraps a callback so that it gets values only, and does nothing once the writer has failed or is destroyed.
template <class F>
auto SnapshotWriter::guarded(F f) {
  return [self = weak_from_this(), f = std::move(f)]<class T>(Result<T> result) mutable {
    const auto writer = self.lock();
    if (writer == nullptr || writer->failed_) return;
    if (!result) return writer->fail_with(std::move(result.error()));
    f(*writer, std::move(result));
  };
}

// Starts everything that can go on now.
void SnapshotWriter::advance() {
  const auto part_is_complete = [this] {
    return filled_ == options_.part_bytes || (source_ == nullptr && filled_ > 0);
  };
  if (part_is_complete() && !writing_) write_part();
  if (source_ != nullptr && !reading_ && !part_is_complete()) read();
  if (source_ == nullptr && filled_ == 0 && !writing_) write_head();
}

void SnapshotWriter::read() {
  reading_ = true;
  const std::size_t size = std::min(options_.part_bytes - filled_, source_piece_bytes);
  read_piece(executor_, *source_, size, guarded([](SnapshotWriter& writer, Result<std::vector<std::byte>> piece) {
               writer.reading_ = false;
               writer.take(*piece);
               writer.advance();
             }));
}

void SnapshotWriter::take(const std::vector<std::byte>& piece) {
  if (piece.empty()) return source_.reset();
  if (filled_ == 0) {
    part_ = Payload::with_size(options_.part_bytes);
    part_checksum_ = {};
  }
  std::ranges::copy(piece, part_.mutable_bytes().subspan(filled_).begin());
  filled_ += piece.size();
  part_checksum_.add(piece);
  checksum_.add(piece);
}

void SnapshotWriter::write_part() {
  SnapshotHead& head = snapshot_.head;
  if (head.parts.size() == max_snapshot_parts) {
    return fail_with({ErrorCode::overloaded,
                      fmt::format("the state has more than the {} bytes that a snapshot can hold", head.info.bytes),
                      0});
  }
  head.parts.push_back(part_checksum_.value());
  head.info.bytes += filled_;
  create(snapshot_part_name(snapshot_.number, head.parts.size()), std::exchange(part_, {}), std::exchange(filled_, 0),
         guarded([](SnapshotWriter& writer, auto) {
           writer.writing_ = false;
           writer.advance();
         }));
}

void SnapshotWriter::write_head() {
  snapshot_.head.info.checksum = checksum_.value();
  const Payload bytes = Payload::copy_of(encode(snapshot_.head));
  create(unfinished_snapshot_name(snapshot_.number), bytes, bytes.size(),
         guarded([](SnapshotWriter& writer, Result<std::unique_ptr<File>> made) {
           File& file = **made;
           std::string name = snapshot_name(writer.snapshot_.number);
           writer.files_.push_back(name);
           writer.disk_.rename(file, std::move(name),
                               writer.guarded([file = std::move(*made)](SnapshotWriter& self, auto) {
                                 self.done_(std::move(self.snapshot_));
                               }));
         }));
}

// Creates a file with the first `size` bytes of `owner`, if that leaves enough free space.
void SnapshotWriter::create(std::string name, const Payload& owner, std::size_t size,
                            Completion<std::unique_ptr<File>> done) {
  writing_ = true;
  disk_.free_bytes(guarded([name = std::move(name), owner, size, done = std::move(done)](
                               SnapshotWriter& writer, Result<std::uint64_t> free) mutable {
    if (*free < size + writer.options_.reserve_bytes) {
      return writer.fail_with({ErrorCode::overloaded,
                               fmt::format("not enough disk space for a snapshot: {} bytes are free, and {} are kept "
                                           "for the log",
                                           *free, writer.options_.reserve_bytes),
                               0});
    }
    writer.files_.push_back(name);
    writer.disk_.create_with(std::move(name), {{owner.bytes().first(size), owner}}, std::move(done));
  }));
}

// Removes the newest file first: without a head, a crash in between leaves nothing that looks like a snapshot. A file
// that was being created is removed too, because the disk creates and removes files in order.
void SnapshotWriter::fail_with(Error error) {
  failed_ = true;
  source_.reset();
  part_ = {};
  if (error.code == ErrorCode::exists) error.code = ErrorCode::io;  // `exists` would mean a snapshot, not a file
  remove_files(disk_, std::move(files_), [self = shared_from_this(), error = std::move(error)]() mutable {
    self->done_(std::unexpected(std::move(error)));
  });
}

}  // namespace keel
