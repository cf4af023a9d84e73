#include "keelkv/data/undo_log.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"

namespace keelkv {

UndoLog::UndoLog(KvStore& store, std::function<void()> offer_break)
    : store_(store), work_{std::move(offer_break)}, letters_(store.outbox().size()) {
  KEEL_ASSERT(store_.undo_ == nullptr, "a store has one UndoLog at a time");
  store_.undo_ = this;
}

UndoLog::~UndoLog() { store_.undo_ = nullptr; }

UndoLog::Change& UndoLog::add(Kind kind, const KvStore::Entry& entry) {
  Change& change = changes_.emplace_back(kind, entry, &memory_, work_);
  change.database = store_.selected();
  return change;
}

void UndoLog::made(const KvStore::Entry& entry) { add(Kind::made, entry); }

void UndoLog::changing_expiry(const KvStore::Entry& entry) { add(Kind::expiry, entry); }

void UndoLog::editing_string(const KvStore::Entry& entry, ByteRange written) {
  const auto& string = std::get<StringValue>(entry.second.value.value);
  Change& change = add(Kind::string_edit, entry);
  change.size = string.bytes();
  change.position = std::min(written.first, change.size);
  change.bytes = string.text().substr(change.position, written.size);
}

// An empty collection has just been made, and undoing that is enough.
Journal* UndoLog::editing_collection(const KvStore::Entry& entry) {
  return is_empty(entry.second.value.value) ? nullptr : &add(Kind::collection_edit, entry).journal;
}

void UndoLog::replacing(KvStore::Entry& entry) {
  add(Kind::replaced, entry).value = std::move(entry.second.value.value);
}

void UndoLog::erasing(KvStore::Entry& entry, Index last_removal) {
  Change& change = add(Kind::erased, entry);
  change.position = entry.second.position;
  change.last_removal = last_removal;
  change.value = std::move(entry.second.value.value);
}

void UndoLog::renaming() { changes_.back().kind = Kind::renamed; }

void UndoLog::undo() {
  for (; !changes_.empty(); changes_.pop_back()) {
    Change& change = changes_.back();
    const KvStore::Selection selection(store_, change.database);
    change.kind == Kind::erased || change.kind == Kind::renamed ? bring_back(change) : change_back(change);
    work_.count_change();
  }
  store_.outbox().cut_back(letters_);
}

void UndoLog::keep() {
  for (; !changes_.empty(); changes_.pop_front())
    work_.count_change();
}

// The key returns to its position, or a scan that is in progress could miss it.
void UndoLog::bring_back(Change& change) {
  const HashedKey key{std::string_view(change.key)};
  KvValue& value = change.kind == Kind::renamed ? displaced_ : change.value;
  const bool is_new = store_.restore(key, std::move(value), change.expiry, change.changed);
  KEEL_ASSERT(is_new, "changes are undone in reverse order");
  store_.selected_->keys.swap_with_last(change.position);
  store_.removed_[store_.removal_place(key.hash)] = change.last_removal;
}

void UndoLog::change_back(Change& change) {
  const HashedKey key{std::string_view(change.key)};
  KvStore::Entry& entry = *store_.selected_->keys.find(key);
  KvEntry& now = entry.second.value;
  store_.subtract_from_totals(key.hash, entry);
  store_.forget_expiry(entry);
  if (change.kind == Kind::made) {
    displaced_ = std::move(now.value);
    return store_.selected_->keys.erase(entry);
  }
  if (change.kind == Kind::replaced) {
    displaced_ = std::exchange(now.value, std::move(change.value));
  } else if (change.kind == Kind::string_edit) {
    auto& string = std::get<StringValue>(now.value);
    string.write(change.position, change.bytes);
    string.truncate(change.size);
  } else if (change.kind == Kind::collection_edit) {
    change.journal.undo();
  }
  now.expiry = change.expiry;
  now.changed = change.changed;
  if (now.expiry != never) store_.selected_->expiries.insert(KvStore::Expiry(now.expiry, entry.first));
  store_.add_to_totals(key.hash, entry);
}

}  // namespace keelkv
