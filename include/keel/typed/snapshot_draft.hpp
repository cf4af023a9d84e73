// A part of keel/typed/snapshot_map.hpp: a snapshot whose maps are not encoded yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace keel::detail {

inline constexpr std::size_t draft_piece_bytes = 128u << 10;

// The bytes of a field of a later version that has its default. A snapshot has them only if another field, perhaps in
// the last entry of a map, needs that version.
struct TentativeField {
  std::size_t offset;
  std::size_t size;
  std::uint32_t version;
};

// Encoded bytes, some of which may still be left out.
struct DraftPiece {
  std::string bytes;
  std::vector<TentativeField> tentative;  // by offset; one may lie within the one before it

  void append(const DraftPiece& more) {
    for (const TentativeField& field : more.tentative)
      tentative.push_back({bytes.size() + field.offset, field.size, field.version});
    bytes += more.bytes;
  }
};

class SnapshotDraft;

// The entries that a map had at one moment.
class FrozenEntries {
 public:
  virtual ~FrozenEntries() = default;
  // Appends the next few entries. False if those were the last ones.
  virtual bool write_some(SnapshotDraft& out) = 0;
};

// A sequence of bytes and frozen maps. The entries of those may have frozen maps again.
class SnapshotDraft {
 public:
  // Where further bytes go, until the next call of `append`.
  [[nodiscard]] DraftPiece& tail() {
    if (parts_.empty() || parts_.back().then != nullptr) parts_.emplace_back();
    return parts_.back().piece;
  }
  void append(std::shared_ptr<FrozenEntries> entries) {
    (void)tail();
    parts_.back().then = std::move(entries);
  }
  void append(const SnapshotDraft& more) {
    for (const Part& part : more.parts_) {
      tail().append(part.piece);
      parts_.back().then = part.then;
    }
  }

  [[nodiscard]] bool empty() const { return parts_.empty(); }
  [[nodiscard]] bool has_maps() const { return !parts_.empty() && parts_.front().then != nullptr; }

  // Removes the next bytes; none only at the end. Throws what the encoding of an entry has thrown.
  [[nodiscard]] DraftPiece take_piece() {
    DraftPiece piece;
    while (!parts_.empty() && piece.bytes.size() < draft_piece_bytes) {
      Part& first = parts_.front();
      if (piece.bytes.empty()) {
        piece = std::exchange(first.piece, {});
      } else {
        piece.append(std::exchange(first.piece, {}));
      }
      SnapshotDraft entries;
      if (first.then == nullptr || !first.then->write_some(entries)) parts_.pop_front();
      parts_.splice(parts_.begin(), entries.parts_);
    }
    return piece;
  }

 private:
  struct Part {
    DraftPiece piece;
    std::shared_ptr<FrozenEntries> then;  // may be null
  };

  std::list<Part> parts_;
};

// Walks through a std::map that commands go on changing. The map's owner reports each change, so that an entry which
// the walk has not reached is encoded before it changes.
//
//   frozen with a=1 b=2 d=4, and a is written     `earlier_` is empty
//   a=5, b=6, c=7, erase d                        `earlier_` has the bytes of b=2 and d=4, and none for c
template <class Map>
class FrozenMap final : public FrozenEntries {
 public:
  using Key = Map::key_type;
  using Entry = Map::value_type;
  using Encode = std::function<void(const Entry&, SnapshotDraft&)>;

  // `entries` is not empty.
  FrozenMap(const Map& entries, Encode encode)
      : entries_(&entries), encode_(std::move(encode)), last_(entries.rbegin()->first), earlier_(entries.key_comp()) {}

  void before_change(const Entry& entry) noexcept {
    if_unwritten(entry.first, [&] { keep(entry); });
  }
  void before_erase(const Entry& entry) noexcept {
    if_unwritten(entry.first, [&] {
      if (const auto kept = keep(entry); kept->second.empty()) earlier_.erase(kept);
    });
  }
  void after_insert(const Key& key) noexcept {
    if_unwritten(key, [&] { earlier_.try_emplace(key); });
  }
  // Takes the entries of a map that is cleared or destroyed. No more changes may be reported.
  void inherit(Map& entries) { entries_ = &inherited_.emplace(std::move(entries)); }

  bool write_some(SnapshotDraft& out) override {
    constexpr int max_entries = 128;
    if (failure_) std::rethrow_exception(failure_);
    const auto less = earlier_.key_comp();
    auto live = next_ ? entries_->lower_bound(*next_) : entries_->begin();
    const auto end = entries_->upper_bound(last_);
    for (int count = 0; live != end || !earlier_.empty(); ++count) {
      const auto kept = earlier_.begin();
      const bool is_unchanged = earlier_.empty() || (live != end && less(live->first, kept->first));
      if (count == max_entries || out.tail().bytes.size() >= draft_piece_bytes) {
        next_.emplace(is_unchanged ? live->first : kept->first);
        return true;
      }
      if (is_unchanged) {
        encode_(*live++, out);
        continue;
      }
      if (live != end && !less(kept->first, live->first)) ++live;
      out.append(kept->second);
      earlier_.erase(kept);
    }
    return false;
  }

 private:
  using Drafts = std::map<Key, SnapshotDraft, typename Map::key_compare>;

  // An exception fails the snapshot and not the command, which other replicas execute without a snapshot.
  void if_unwritten(const Key& key, auto note) noexcept {
    try {
      const auto less = earlier_.key_comp();
      if (!failure_ && !less(last_, key) && !(next_ && less(key, *next_))) note();
    } catch (...) {
      failure_ = std::current_exception();
    }
  }
  Drafts::iterator keep(const Entry& entry) {
    const auto [kept, is_first_change] = earlier_.try_emplace(entry.first);
    if (is_first_change) encode_(entry, kept->second);
    return kept;
  }

  const Map* entries_;
  std::optional<Map> inherited_;
  Encode encode_;
  std::optional<Key> next_;  // the keys before it are written
  Key last_;
  Drafts earlier_;  // what the unwritten keys that have changed had; empty for those that are new
  std::exception_ptr failure_;
};

// What the encoding of a typed machine's state has found so far.
struct DraftTotals {
  std::uint32_t newest_version = 1;  // of the TypedApi
  std::uint32_t version_needed = 1;
  std::uint64_t elements = 0;  // of all containers
};

// Specialized for a codec that can write drafts. It is no member of the codec, because a derived one may have other
// bytes.
template <class Codec>
struct Drafter {};

}  // namespace keel::detail
