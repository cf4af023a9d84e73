#include "stores/storage/snapshot/snapshot_reader.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"

namespace keel {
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
  for (auto at = requests_.begin(); at != requests_.end();) {
    const Slot* slot = find(at->place);
    if (slot == nullptr || slot->loading) {
      ++at;
      continue;
    }
    const ByteView bytes = ByteView(slot->bytes->data(), slot->bytes->size()).subspan(at->begin);
    const ByteView wanted = bytes.first(std::min(bytes.size(), at->max_bytes));
    answered = at->place;
    answer(std::move(*at), std::vector(wanted.begin(), wanted.end()));
    at = requests_.erase(at);
  }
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
                    if (const auto reader = self.lock()) reader->loaded(slot, std::move(bytes));
                  });
}

void SnapshotReader::loaded(Slot& slot, Result<BlockPtr> bytes) {
  const Place place = slot.place;
  bytes = checked(std::move(bytes), *place.snapshot, place.part);
  if (bytes) {
    slot = {place, std::move(*bytes), false};
    return work();
  }
  slot = {};
  for (auto at = requests_.begin(); at != requests_.end();) {
    if (at->place != place) {
      ++at;
      continue;
    }
    answer(std::move(*at), std::unexpected(bytes.error()));
    at = requests_.erase(at);
  }
  work();
}

void SnapshotReader::answer(Request request, Result<std::vector<std::byte>> result) {
  executor_.post([self = weak_from_this(), done = std::move(request.done), result = std::move(result)]() mutable {
    if (const auto alive = self.lock()) done(std::move(result));
  });
}

}  // namespace keel
