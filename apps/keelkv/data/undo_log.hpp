#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory_resource>
#include <string>
#include <utility>

#include "keelkv/data/journal.hpp"
#include "keelkv/data/kv_store.hpp"

namespace keelkv {

// Records the changes of a store while it lives, so that they can be taken back. A store has at most one.
//
// Recording and undoing cost in proportion to the changes, whatever the size of the values, because ordinary scripts
// are undone all the time at the memory limit. A value that is replaced or removed is moved here, so a collection stays
// at its address for its journals.
class UndoLog {
 public:
  // `offer_break` is called now and then during long work, also in the middle of a change.
  explicit UndoLog(KvStore& store, std::function<void()> offer_break = {});
  // The changes stay, unless they were undone.
  ~UndoLog();
  UndoLog(const UndoLog&) = delete;
  UndoLog& operator=(const UndoLog&) = delete;

  // Afterwards the store gives the same snapshot as before the changes, and their messages are withdrawn.
  void undo();
  // Frees the records, as the destructor would, but with breaks.
  void keep();
  // What the journals have counted since the last call.
  [[nodiscard]] std::uint64_t take_steps() { return std::exchange(work_.steps, 0); }

  // The store calls the following functions once the entry has been subtracted from its totals, and before it changes.
  void made(const KvStore::Entry& entry);
  void changing_expiry(const KvStore::Entry& entry);
  void editing_string(const KvStore::Entry& entry, ByteRange written);
  // The journal for the changes of one Edit. Null if none is needed.
  [[nodiscard]] Journal* editing_collection(const KvStore::Entry& entry);
  // These take the entry's value.
  void replacing(KvStore::Entry& entry);
  void erasing(KvStore::Entry& entry, Index last_removal);
  // The value of the entry that was just erased goes to the next one that is made or replaced.
  void renaming();

 private:
  enum class Kind : std::uint8_t { made, expiry, string_edit, collection_edit, replaced, erased, renamed };
  struct Change {
    Change(Kind kind, const KvStore::Entry& entry, std::pmr::memory_resource* memory, JournalWork& work)
        : kind(kind),
          key(entry.first, memory),
          expiry(entry.second.value.expiry),
          changed(entry.second.value.changed),
          journal(work) {}

    Kind kind;
    DatabaseNumber database = 0;
    std::pmr::string key;
    std::int64_t expiry;
    Index changed;
    std::size_t position = 0;  // of an erased key, or of `bytes` in a string
    std::size_t size = 0;      // of the string
    std::string bytes;         // of the string
    Index last_removal;
    KvValue value;
    Journal journal;
  };

  Change& add(Kind kind, const KvStore::Entry& entry);
  void bring_back(Change& change);
  void change_back(Change& change);

  KvStore& store_;
  JournalWork work_;
  std::size_t letters_;                       // in the store's outbox at the start
  std::array<std::byte, 2048> first_memory_;  // enough for the changes of a short script
  std::pmr::monotonic_buffer_resource memory_{first_memory_.data(), first_memory_.size()};
  std::pmr::list<Change> changes_{&memory_};  // they do not move, because a command may have two Edits at once
  KvValue displaced_;                         // by the change that was undone last
};

}  // namespace keelkv
