#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/executor.hpp"
#include "keelkv/data/database_number.hpp"
#include "keelkv/data/glob.hpp"
#include "keelkv/data/journal.hpp"
#include "keelkv/data/kv_value.hpp"
#include "keelkv/data/ordered_set.hpp"
#include "keelkv/data/outbox.hpp"
#include "keelkv/data/script_cache.hpp"
#include "keelkv/data/store_observer.hpp"
#include "keelkv/data/subscriber_table.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

class UndoLog;

// The part of a string that an Edit may change. It may reach beyond the end. In a script, that part is copied first.
struct ByteRange {
  std::size_t first = 0;
  std::size_t size = std::string::npos;
};

// What a cleared database contained. Freeing millions of keys takes seconds, so it is done in steps.
struct ClearedKeys {
  Keys::Row keys;
  OrderedSet<std::pair<std::int64_t, std::string_view>> expiries;  // the strings belong to `keys`

  // Frees up to `most` keys or expiries. False if nothing is left.
  bool free_some(std::size_t most);
};

// Frees `cleared` in tasks of a few milliseconds each. Only a collection with very many elements, which is freed as a
// whole, takes longer. The executor must outlive the tasks.
void free_in_steps(std::unique_ptr<ClearedKeys> cleared, Executor& executor);

// The keys and their values. Everything here depends only on the log, including its time, so that all nodes do the
// same.
//
// Only its own functions change it, so the hash of the whole state, a sum over keys, values and expiries, is always up
// to date. The cost of a change depends on the size of the change, not on the size of the existing data.
//
// Functions that take a key or an entry work in the selected database, so commands need not know about databases.
class KvStore {
 public:
  using Entry = Keys::Element;

  // Selects a database while it lives. Without one, database 0 is selected. The selection is not part of the state.
  class Selection {
   public:
    Selection(const KvStore& store, DatabaseNumber number) : store_(store), before_(store.selected()) {
      store.point_at(number);
    }
    ~Selection() { store_.point_at(before_); }
    Selection(const Selection&) = delete;
    Selection& operator=(const Selection&) = delete;

   private:
    const KvStore& store_;
    DatabaseNumber before_;
  };
  // Changes the database of the innermost Selection, which must exist.
  void select(DatabaseNumber number) { point_at(number); }
  [[nodiscard]] DatabaseNumber selected() const { return selected_number_; }
  [[nodiscard]] bool has_databases() const { return version_ >= first_version_with_databases; }
  // The number of databases that the entry being applied may name.
  [[nodiscard]] DatabaseNumber databases() const { return has_databases() ? database_count : 1; }

  // Call this before each entry is applied, with its index and the log's time. Removes a few expired keys, so that no
  // command is delayed for long; the others stay until later, but count as expired.
  void begin(Index index, std::int64_t now);
  // Call this between two writes of a pipeline. Each removes as many expired keys as an entry of its own would.
  void begin_next_write();
  // Selects the rules of version 0.1 for the entry being applied: see `has_rules_of_0_1`. The flag is not part of the
  // state.
  void use_rules_of_0_1(bool uses) { uses_rules_of_0_1_ = uses; }
  [[nodiscard]] bool uses_rules_of_0_1() const { return uses_rules_of_0_1_; }
  // The machine version of the entry being applied, or of the last one. It is not part of the state either.
  void use_version(std::uint32_t version) { version_ = version; }
  [[nodiscard]] std::uint32_t version() const { return version_; }
  static constexpr std::size_t expired_removed_at_once = 64;
  // Removes more expired keys to free memory. False if there are none, or if this entry has reached its limit.
  bool remove_more_expired();

  // The log's time, in milliseconds since 1970.
  [[nodiscard]] std::int64_t now() const { return now_; }
  // The number of entries since the first that had this time. `begin` must have been called.
  [[nodiscard]] std::uint64_t entries_at_this_time() const { return index_ - times_.back().second; }
  [[nodiscard]] bool is_expired_key(const Entry& entry) const { return entry.second.value.expiry <= now_; }

  // The keys of the selected database, including expired ones that are not removed yet.
  [[nodiscard]] const Keys& keys() const { return selected_->keys; }
  // The number of such keys in all databases.
  [[nodiscard]] std::size_t total_keys() const;
  [[nodiscard]] const Entry* look(const HashedKey& key) const { return keys().find(key); }
  // Prefetches the keys with these table hashes, which the next commands use.
  void prefetch(std::span<const std::uint64_t> table_hashes) const;
  // Prefetches what removing this key will touch besides the key itself.
  void prefetch_removal(std::string_view key) const;
  // The number of keys with an expiry in the selected database.
  [[nodiscard]] std::size_t expiring() const { return selected_->expiries.size(); }
  // The number of keys that will have expired at `time`: in all databases, or in the selected one.
  [[nodiscard]] std::size_t count_expired(std::int64_t time) const;
  [[nodiscard]] std::size_t count_expired_in_selected(std::int64_t time) const {
    return selected_->count_expired(time);
  }

  // Looks up a key for a write. Pointers to entries are valid until the entry is removed. Looking up an expired key
  // removes it.
  [[nodiscard]] Entry* find(const HashedKey& key);
  // The key must hold a T or not exist. In the latter case it gets an empty T, which must then be filled by an Edit.
  template <class T>
  [[nodiscard]] Entry& make(const HashedKey& key);
  // Replaces any previous value and expiry.
  Entry& set(const HashedKey& key, std::string_view text);
  // The same as `set` and then `set_expiry`, with half the bookkeeping.
  void set(const HashedKey& key, std::string_view text, std::int64_t expiry);
  Entry& put(const HashedKey& key, KvValue value, std::int64_t expiry);
  // `never` removes the expiry. A key whose expiry has passed is removed.
  void set_expiry(Entry& entry, std::int64_t expiry);
  // Moves the value from `from` to `to`, whose old value is lost.
  void rename(Entry& from, const HashedKey& to) { move(from, selected(), to); }
  void move(Entry& from, DatabaseNumber database, const HashedKey& to);
  void erase(Entry& entry);
  // Removes the keys of all databases, or of the selected one.
  void clear();
  void clear_selected();
  // What those two have removed but not freed.
  [[nodiscard]] std::vector<std::unique_ptr<ClearedKeys>> take_cleared_keys();
  // A different number at each call. It depends only on the log, like everything else here.
  [[nodiscard]] std::uint64_t random() { return mix(random_++); }

  // Whether the key may have changed after `index`. Never false if it has. Removed keys are remembered in limited
  // space, so the result may be true because of another key.
  [[nodiscard]] bool changed_since(const HashedKey& key, Index index) const;

  // The last entry for which `begin` was called.
  [[nodiscard]] Index index() const { return index_; }
  // Appends the store's history for a snapshot: the state other than the keys that depends on past commands and affects
  // later ones.
  void append_history(std::string& out) const;
  // Reads and removes the history from the front of `bytes`. False if the history is invalid; then the store must be
  // cleared.
  [[nodiscard]] bool restore_history(std::string_view& bytes);
  // The last entry that has cleared the selected database without remembering each key, if any. The history has it only
  // for database 0.
  [[nodiscard]] Index cleared() const { return selected_->cleared; }
  void restore_cleared(Index index) { selected_->cleared = index; }
  // Adds a key from a snapshot. False if the key already exists.
  [[nodiscard]] bool restore(const HashedKey& key, KvValue value, std::int64_t expiry, Index changed);

  // The subscribers are part of the state, but `clear` keeps them and `memory` does not count them.
  [[nodiscard]] SubscriberTable& subscribers() { return subscribers_; }
  [[nodiscard]] const SubscriberTable& subscribers() const { return subscribers_; }
  // Likewise the cached scripts, but `memory` counts them.
  [[nodiscard]] ScriptCache& scripts() { return scripts_; }
  [[nodiscard]] const ScriptCache& scripts() const { return scripts_; }
  [[nodiscard]] Outbox& outbox() { return outbox_; }
  // Null: none.
  void observe_keys(KeyObserver* observer) { key_observer_ = observer; }
  // For a command that builds or removes many elements, to call after each. It may take a break, and it may throw.
  void count_work() { work_.count_change(); }
  void offer_breaks_with(std::function<void()> offer_break) { work_.offer_break = std::move(offer_break); }

  [[nodiscard]] std::uint64_t hash() const;
  // Estimated memory use in bytes. It depends only on the current contents, so it is the same on every node.
  [[nodiscard]] std::uint64_t memory() const;
  // The share of the streams' consumers and their pending entries in `memory`.
  [[nodiscard]] std::uint64_t consumer_memory() const;
  // Whether a read can depend on the time: through an expiry, or a consumer's idle time.
  [[nodiscard]] bool depends_on_time() const;

 private:
  template <class T>
  friend class Edit;
  friend class UndoLog;
  using Expiry = std::pair<std::int64_t, std::string_view>;  // the string belongs to the database's keys

  struct Database {
    Keys keys;
    OrderedSet<Expiry> expiries;  // in the same order on all nodes
    std::uint64_t hash = 0;
    std::uint64_t contents = 0;  // bytes of keys and values in memory
    std::uint64_t consumer_memory = 0;
    Index cleared;
    std::unique_ptr<ClearedKeys> cleared_keys;

    [[nodiscard]] std::size_t count_expired(std::int64_t time) const {
      return expiries.order_of_key(Expiry(time + 1, {}));
    }
  };

  void point_at(DatabaseNumber number) const {
    selected_ = &databases_->at(number);
    selected_number_ = number;
  }
  [[nodiscard]] std::span<Database> used_databases() const { return {databases_->data(), used_}; }
  // Makes the hashes of equal keys in different databases differ, also in their last bits. 0 for database 0.
  [[nodiscard]] std::uint64_t salt() const { return selected_number_ * std::uint64_t{0x9e3779b97f4a7c15}; }
  [[nodiscard]] std::size_t removal_place(std::uint64_t key_hash) const { return (key_hash + salt()) % removal_places; }
  Index note_removal(std::uint64_t key_hash, const Entry& entry);

  // The first log entry whose time is not before `expiry`, which has passed; or a later entry.
  [[nodiscard]] Index index_at(std::int64_t expiry) const;
  [[nodiscard]] std::uint64_t share(std::uint64_t key_hash, const KvEntry& entry) const;
  void subtract_from_totals(std::uint64_t key_hash, const Entry& entry);
  void add_to_totals(std::uint64_t key_hash, const Entry& entry);
  void record_made(const Entry& entry);
  void record_edit(const Entry& entry, ByteRange written);
  [[nodiscard]] Journal* journal_for(const Entry& entry);
  Entry& replace(const HashedKey& key);
  Entry& replace_by_text(const HashedKey& key, std::string_view text);
  void forget_expiry(Entry& entry);
  void remove(std::uint64_t key_hash, Entry& entry);
  void drop(std::uint64_t key_hash, Entry& entry);
  std::size_t remove_expired_keys(std::size_t most);
  bool restore_times(std::string_view& bytes);
  bool restore_removed(std::string_view& bytes);

  using Databases = std::array<Database, database_count>;
  const std::unique_ptr<Databases> databases_ = std::make_unique<Databases>();  // too large for a stack
  DatabaseNumber used_ = 1;  // the databases from this one on have never had a key, so sums skip them
  mutable Database* selected_ = databases_->data();
  mutable DatabaseNumber selected_number_ = 0;
  std::uint32_t version_ = 1;
  std::int64_t now_ = 0;  // also the last of `times_`, if there are any
  Index index_;
  std::deque<std::pair<std::int64_t, Index>> times_;  // recent times of the log, each with the first entry that had it
  static constexpr std::size_t times_kept = 4096;
  std::uint64_t random_ = 0;
  std::size_t may_remove_ = 0;  // expired keys that may still be removed for the current entry
  bool uses_rules_of_0_1_ = false;
  // For each hash slot, the index at which a key was last removed. Empty until the first removal.
  // A list of removed keys would have to drop old ones, and then refuse every older WATCH.
  static constexpr std::size_t removal_places = 1u << 16;
  std::vector<Index> removed_;
  KeyObserver* key_observer_ = nullptr;
  JournalWork work_;
  Outbox outbox_;
  SubscriberTable subscribers_;
  ScriptCache scripts_;
  UndoLog* undo_ = nullptr;  // set while a script runs
};

// A value that a command is changing. The destructor updates the store's hash and memory count, and removes a
// collection that has become empty.
template <class T>
class Edit {
 public:
  Edit(KvStore& store, KvStore::Entry& entry, [[maybe_unused]] ByteRange written = {})
      : store_(store),
        entry_(entry),
        value_(*value_as<T>(entry.second.value.value)),
        key_hash_(hash_bytes(entry.first)) {
    store_.subtract_from_totals(key_hash_, entry_);
    if constexpr (is_collection) {
      if (store_.undo_ != nullptr) value_.record_in(store_.journal_for(entry_));
    } else {
      will_write(written);
    }
  }
  ~Edit() {
    if constexpr (is_collection) value_.record_in(nullptr);
    if (changed_) entry_.second.value.changed = store_.index_;
    store_.add_to_totals(key_hash_, entry_);
    if (is_empty(entry_.second.value.value)) store_.remove(key_hash_, entry_);
  }
  Edit(const Edit&) = delete;
  Edit& operator=(const Edit&) = delete;

  T* operator->() { return &value_; }
  T& operator*() { return value_; }
  // Must be called before a string is changed outside the range that the constructor was given.
  void will_write(ByteRange written) {
    if (store_.undo_ != nullptr) store_.record_edit(entry_, written);
  }
  // Must be called if the value was changed.
  void changed() { changed_ = true; }

 private:
  static constexpr bool is_collection = !std::is_same_v<T, StringValue>;

  KvStore& store_;
  KvStore::Entry& entry_;
  T& value_;
  std::uint64_t key_hash_;
  bool changed_ = false;
};

template <class T>
KvStore::Entry& KvStore::make(const HashedKey& key) {
  const auto [entry, is_new] = selected_->keys.make(key);
  if (is_new) {
    if (undo_ != nullptr) record_made(*entry);
    entry->second.value.value = empty_value<T>();
    add_to_totals(key.hash, *entry);
  }
  return *entry;
}

// The store's selected database as seen by one read: without expired keys.
//
// Keys expire by the log's time, which does not advance while nothing is written. A key whose expiry lies between the
// log's time and `wall`, this node's clock, is still visible, but `found_due` then returns true: the log's time should
// be advanced and the read repeated. If `wall` is the log's own time, no key is ever due.
class KvView {
 public:
  using Entry = KvStore::Entry;

  // `seed` is for RANDOMKEY and similar commands.
  KvView(const KvStore& store, std::int64_t wall, std::uint64_t seed, GlobSteps pattern_steps = {})
      : store_(store), now_(std::max(store.now(), wall)), random_(mix(seed)), pattern_steps_(pattern_steps) {}

  [[nodiscard]] const Entry* find(const HashedKey& key) {
    const Entry* const entry = store_.look(key);
    return entry != nullptr && sees(*entry) ? entry : nullptr;
  }
  // Whether an entry of `keys` is visible.
  [[nodiscard]] bool sees(const Entry& entry) {
    const std::int64_t expiry = entry.second.value.expiry;
    found_due_ = found_due_ || (expiry <= now_ && expiry > store_.now());
    return expiry > store_.now();
  }
  // All keys, including expired ones.
  [[nodiscard]] const Keys& keys() const { return store_.keys(); }
  [[nodiscard]] const SubscriberTable& subscribers() const { return store_.subscribers(); }
  [[nodiscard]] const ScriptCache& scripts() const { return store_.scripts(); }
  [[nodiscard]] std::size_t size() {
    const std::size_t dead = store_.count_expired_in_selected(store_.now());
    found_due_ = found_due_ || store_.count_expired_in_selected(now_) > dead;
    return store_.keys().size() - dead;
  }
  [[nodiscard]] std::int64_t now() const { return now_; }
  [[nodiscard]] std::uint64_t random() { return mix(random_++); }
  // Shared by all commands that read through this view.
  [[nodiscard]] GlobSteps& pattern_steps() { return pattern_steps_; }
  // Work that shows only while a command runs, in the steps of cost.hpp. A script takes it, and pays for it.
  void count_steps(std::uint64_t steps) { steps_ += steps; }
  [[nodiscard]] std::uint64_t take_steps() { return std::exchange(steps_, 0); }
  // Counts random elements that may repeat, whose number no stored value limits. False if all commands that read
  // through this view would have more than `max_repeating`.
  [[nodiscard]] bool take_repeating(std::size_t count) {
    if (count > max_repeating - repeating_) return false;
    repeating_ += count;
    return true;
  }
  static constexpr std::size_t max_repeating = 100'000;
  [[nodiscard]] bool found_due() const { return found_due_; }

 private:
  const KvStore& store_;
  std::int64_t now_;
  std::uint64_t random_;
  GlobSteps pattern_steps_;
  std::uint64_t steps_ = 0;
  std::size_t repeating_ = 0;
  bool found_due_ = false;
};

}  // namespace keelkv
