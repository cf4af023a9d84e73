#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

#include "keelkv/data/kv_store.hpp"
#include "keelkv/data/record_reader.hpp"

namespace keelkv {

// Records the changes of a store while it lives, so that they can be taken back. A store has at most one.
//
// Recording costs in proportion to the changes. A value that is replaced or removed is moved here. A collection that is
// changed in place gets the reader that a snapshot would use, which keeps the elements that change. Only undoing, which
// is rare, builds the old collection from that reader. So this class knows no type of collection.
class UndoLog {
 public:
  explicit UndoLog(KvStore& store);
  // The changes stay, unless they were undone.
  ~UndoLog();
  UndoLog(const UndoLog&) = delete;
  UndoLog& operator=(const UndoLog&) = delete;

  // Afterwards the store gives the same snapshot as before the changes, and their messages are withdrawn.
  void undo();

  // The store calls the following functions once the entry has been subtracted from its totals, and before it changes.
  void made(const KvStore::Entry& entry);
  void changing_expiry(const KvStore::Entry& entry);
  void editing(const KvStore::Entry& entry, ByteRange written);
  // These take the entry's value.
  void replacing(KvStore::Entry& entry);
  void erasing(KvStore::Entry& entry, Index last_removal);
  // The value of the entry that was just erased goes to the next one that is made or replaced.
  void renaming();

 private:
  enum class Kind : std::uint8_t { made, expiry, string_edit, collection_edit, replaced, erased, renamed };
  struct Change {
    Kind kind;
    std::string key;
    std::int64_t expiry;
    Index changed;
    std::size_t position = 0;  // of an erased key, or of `bytes` in a string
    std::size_t size = 0;      // of the string
    std::string bytes = {};    // of a string, or the record that begins a collection
    Index last_removal = {};
    KvValue value = {};
    std::unique_ptr<RecordReader> elements = {};
  };

  Change& add(Kind kind, const KvStore::Entry& entry);
  void bring_back(Change& change);
  void change_back(Change& change);

  KvStore& store_;
  std::size_t letters_;  // in the store's outbox at the start
  std::vector<Change> changes_;
  std::unordered_set<const void*> edited_;  // collections; none is freed while changes are recorded
  KvValue displaced_;                       // by the change that was undone last
};

}  // namespace keelkv
