#include "stores/storage/snapshot/snapshot_files.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/wire/checksum.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/snapshot/source_piece.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {
namespace {

// Says what is wrong with a snapshot, or nothing if it is complete.
using Damage = std::string;

Result<SnapshotHead> read_head(Disk& disk, const std::string& name) {
  KEEL_ASSIGN(auto file, disk.open(name));
  KEEL_ASSIGN(auto bytes, read_past_bad_sectors(disk, *file, 0, max_snapshot_head));
  auto head = decode_snapshot_head(bytes);
  if (!head) return wrong(name, head.error());
  return head;
}

Result<Damage> check_parts(Disk& disk, const StoredSnapshot& snapshot) {
  const std::vector<std::string> names = snapshot.part_names();
  for (std::size_t part = 0; part < names.size(); ++part) {
    auto file = disk.open(names[part]);
    if (!file && file.error().code == ErrorCode::not_found) return names[part] + ": this part is missing";
    if (!file) return std::unexpected(std::move(file.error()));
    KEEL_ASSIGN(const auto size, disk.size(**file));
    if (size != snapshot.head.part_size(part)) {
      return fmt::format("{}: {} bytes instead of {}", names[part], size, snapshot.head.part_size(part));
    }
  }
  return Damage{};
}

// Loads a snapshot that has a head. Damage is no error.
Result<Damage> load(Disk& disk, const LogIdentity& identity, StoredSnapshot& snapshot) {
  auto head = read_head(disk, snapshot_name(snapshot.number));
  if (!head && head.error().code == ErrorCode::corrupt) return std::move(head.error().message);
  if (!head) return std::unexpected(std::move(head.error()));
  KEEL_TRY(check_owner(snapshot_name(snapshot.number), head->identity, identity));
  snapshot.head = std::move(*head);
  return check_parts(disk, snapshot);
}

// A store that was closed may still have been dropping the snapshot when the directory was listed.
bool has_lost_head(Disk& disk, std::uint64_t number) {
  const auto head = disk.open(snapshot_name(number));
  return !head && head.error().code == ErrorCode::not_found;
}

}  // namespace

std::vector<std::string> StoredSnapshot::part_names() const {
  std::vector<std::string> names;
  for (std::size_t part = 1; part <= head.parts.size(); ++part) {
    names.push_back(snapshot_part_name(number, part));
  }
  return names;
}

Result<SnapshotsOnDisk> find_snapshots(Disk& disk, const LogIdentity& identity) {
  KEEL_ASSIGN(const auto names, disk.list());
  std::map<std::uint64_t, std::vector<std::string>> files;
  for (const std::string& name : names) {
    if (const auto number = snapshot_number(name)) files[*number].push_back(name);
  }
  SnapshotsOnDisk found;
  for (auto& [number, own] : files) {
    found.last_number = number;
    if (std::ranges::find(own, snapshot_name(number)) == own.end()) {
      std::ranges::move(own, std::back_inserter(found.unfinished));
      continue;
    }
    auto snapshot = std::make_shared<StoredSnapshot>(StoredSnapshot{.number = number});
    auto damage = load(disk, identity, *snapshot);
    if ((!damage || !damage->empty()) && has_lost_head(disk, number)) {
      std::ranges::move(own, std::back_inserter(found.unfinished));
    } else if (!damage) {
      return std::unexpected(std::move(damage.error()));
    } else if (damage->empty()) {
      found.snapshots.insert_or_assign(snapshot->head.info.base.position.index, std::move(snapshot));
    } else {
      found.damaged.push_back(std::move(*damage));
      std::ranges::move(own, std::back_inserter(found.damaged_files));
    }
  }
  return found;
}

void remove_files(Disk& disk, std::vector<std::string> names, Task done) {
  if (names.empty()) return done();
  std::string name = std::move(names.back());
  names.pop_back();
  disk.remove(std::move(name), [&disk, names = std::move(names), done = std::move(done)](auto) mutable {
    remove_files(disk, std::move(names), std::move(done));
  });
}

namespace {

// Returns the bytes if they have the part's size and checksum, and an error otherwise.
Result<BlockPtr> checked(Result<BlockPtr> bytes, const StoredSnapshot& snapshot, std::size_t part) {
  if (snapshot.dropped) {
    return fail(ErrorCode::not_found,
                fmt::format("the snapshot at {} was dropped", snapshot.head.info.base.position.index.value()));
  }
  const std::string name = snapshot_part_name(snapshot.number, part + 1);
  if (!bytes && bytes.error().code == ErrorCode::not_found) {
    return fail(ErrorCode::corrupt, name + ": this part of a snapshot is missing");
  }
  if (!bytes) return bytes;
  const ByteView contents((*bytes)->data(), (*bytes)->size());
  if (contents.size() != snapshot.head.part_size(part) || wire::checksum_of(contents) != snapshot.head.parts[part]) {
    return fail(ErrorCode::corrupt, name + ": checksum mismatch in this part of a snapshot");
  }
  return bytes;
}

}  // namespace

void SnapshotReader::read(std::shared_ptr<const StoredSnapshot> snapshot, std::uint64_t offset, std::size_t max_bytes,
                          Completion<std::vector<std::byte>> done) {
  const SnapshotHead& head = snapshot->head;
  Request request{{}, offset % head.part_bytes, max_bytes, std::move(done)};
  if (offset >= head.info.bytes) {  // a sequential reader has finished with this snapshot
    forget(*snapshot);
    return answer(std::move(request), std::vector<std::byte>{});
  }
  request.place = {std::move(snapshot), static_cast<std::size_t>(offset / head.part_bytes)};
  requests_.push_back(std::move(request));
  work();
}

void SnapshotReader::forget(const StoredSnapshot& snapshot) {
  for (Slot& slot : slots_) {
    if (slot.place.snapshot.get() == &snapshot && !slot.loading) slot = {};
  }
}

SnapshotReader::Slot* SnapshotReader::find(const Place& place) {
  const auto found = std::ranges::find(slots_, place, &Slot::place);
  return found == slots_.end() ? nullptr : &*found;
}

SnapshotReader::Slot* SnapshotReader::free_slot() {
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = slots_[std::exchange(next_, (next_ + 1) % slots_.size())];
    if (!slot.loading) return &slot;
  }
  return nullptr;
}

// Answers the requests for cached parts first, because loading other parts evicts them.
void SnapshotReader::work() {
  std::optional<Place> answered;
  requests_.remove_if([&](Request& request) {
    const Slot* slot = find(request.place);
    if (slot == nullptr || slot->loading) return false;
    const ByteView bytes = ByteView(slot->bytes->data(), slot->bytes->size()).subspan(request.begin);
    const ByteView wanted = bytes.first(std::min(bytes.size(), request.max_bytes));
    answered = request.place;
    answer(std::move(request), std::vector(wanted.begin(), wanted.end()));
    return true;
  });
  for (const Request& request : requests_) {
    if (find(request.place) != nullptr) continue;
    Slot* slot = free_slot();
    if (slot == nullptr) return;
    load(*slot, request.place);
  }
  if (answered && requests_.empty()) read_ahead(*answered);
}

// Reading ahead evicts only a part that precedes `place`, because other readers may still need the other parts.
void SnapshotReader::read_ahead(const Place& place) {
  const Place next{place.snapshot, place.part + 1};
  if (next.part == place.snapshot->head.parts.size() || find(next) != nullptr) return;
  Slot* unused = nullptr;
  for (Slot& slot : slots_) {
    const bool is_empty = slot.place.snapshot == nullptr;
    const bool is_passed = slot.place.snapshot == place.snapshot && slot.place.part < place.part;
    if (slot.loading || (!is_empty && !is_passed)) continue;
    if (unused == nullptr || is_empty || slot.place.part < unused->place.part) unused = &slot;
    if (is_empty) break;
  }
  if (unused != nullptr) load(*unused, next);
}

void SnapshotReader::load(Slot& slot, const Place& place) {
  slot = {place, nullptr, true};
  disk_.read_file(snapshot_part_name(place.snapshot->number, place.part + 1),
                  place.snapshot->head.part_size(place.part), [self = weak_from_this(), &slot](Result<BlockPtr> bytes) {
                    const auto reader = self.lock();
                    if (reader == nullptr) return;
                    if (!bytes && may_be_bad_sector(bytes.error().message))
                      return reader->probe(slot, bytes.error(), 0);
                    reader->loaded(slot, std::move(bytes));
                  });
}

// As a SectorProbe, with the snapshot's head as the witness: steps 0 and 2 read the head, and step 1 the part again.
void SnapshotReader::probe(Slot& slot, Error why, int step) {
  const StoredSnapshot& snapshot = *slot.place.snapshot;
  auto next = [self = weak_from_this(), &slot, why = std::move(why), step](const Result<BlockPtr>& bytes) {
    const auto reader = self.lock();
    if (reader == nullptr) return;
    if (bytes.has_value() == (step == 1)) return reader->loaded(slot, std::unexpected(why));
    if (step < 2) return reader->probe(slot, why, step + 1);
    reader->loaded(slot, fail(ErrorCode::corrupt, why.message + ": this part of a snapshot has a bad sector"));
  };
  if (step != 1) return disk_.read_file(snapshot_name(snapshot.number), 1, std::move(next));
  disk_.read_file(snapshot_part_name(snapshot.number, slot.place.part + 1), snapshot.head.part_size(slot.place.part),
                  std::move(next));
}

void SnapshotReader::loaded(Slot& slot, Result<BlockPtr> bytes) {
  const Place place = slot.place;
  bytes = checked(std::move(bytes), *place.snapshot, place.part);
  if (bytes) {
    slot = {place, std::move(*bytes), false};
    return work();
  }
  slot = {};
  requests_.remove_if([&](Request& request) {
    if (request.place != place) return false;
    answer(std::move(request), std::unexpected(bytes.error()));
    return true;
  });
  work();
}

void SnapshotReader::answer(Request request, Result<std::vector<std::byte>> result) {
  executor_.post([self = weak_from_this(), done = std::move(request.done), result = std::move(result)]() mutable {
    if (const auto alive = self.lock()) done(std::move(result));
  });
}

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
