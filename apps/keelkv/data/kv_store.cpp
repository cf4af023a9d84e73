#include "keelkv/data/kv_store.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "keelkv/data/fields.hpp"
#include "keelkv/data/undo_log.hpp"

namespace keelkv {

namespace {

constexpr Duration freeing_turn = std::chrono::milliseconds(2);
constexpr std::size_t freed_at_once = 256;  // between two checks of the clock

}  // namespace

bool ClearedKeys::free_some(std::size_t most) {
  for (; most > 0 && !expiries.empty(); --most)
    expiries.erase(expiries.begin());
  for (; most > 0 && !keys.empty(); --most)
    keys.pop_back();
  return !expiries.empty() || !keys.empty();
}

void free_in_steps(std::unique_ptr<ClearedKeys> cleared, Executor& executor) {
  executor.post([cleared = std::move(cleared), &executor]() mutable {
    const Instant end = executor.now() + freeing_turn;
    while (cleared->free_some(freed_at_once)) {
      if (executor.now() >= end) return free_in_steps(std::move(cleared), executor);
    }
  });
}

namespace {

// The maximum number of expired keys removed to free memory for one entry. Removing them takes about 20 ms.
constexpr std::size_t max_expired_removed = 1u << 14;
constexpr std::size_t expired_removed_for_memory = 1u << 10;  // per call
// The memory for each key, in addition to its bytes: its element, its slots in the table, and one among the expiries.
// See memory_of.
constexpr std::uint64_t key_overhead = 180;
constexpr std::uint64_t expiry_overhead = 80;
// If the log's time goes back by this much, the log was repaired (NodeOptions::let_time_go_back).
constexpr std::int64_t repaired_by = 10'000;
// Clearing a database of up to this size remembers each of its keys as removed, which takes a millisecond. More keys
// would fill most places of KvStore::removed_ anyway. It must never change, because it decides which EXEC fails.
constexpr std::size_t max_remembered_at_clear = 1u << 14;

}  // namespace

void KvStore::begin(Index index, std::int64_t now) {
  index_ = index;
  if (now < now_ - repaired_by) {
    now_ = now;
    times_.clear();  // the recorded times must ascend
  }
  now_ = std::max(now_, now);
  if (times_.empty() || times_.back().first < now_) times_.emplace_back(now_, index_);
  if (times_.size() > times_kept) times_.pop_front();
  random_ = mix(index.value());
  begin_next_write();
}

void KvStore::begin_next_write() {
  may_remove_ = max_expired_removed;
  remove_expired_keys(expired_removed_at_once);
}

// Removes expired keys in the order of their databases and expiries, so that every node removes the same keys.
std::size_t KvStore::remove_expired_keys(std::size_t most) {
  std::size_t removed = 0;
  for (DatabaseNumber number = 0; number < used_; ++number) {
    Database& database = (*databases_)[number];
    for (; removed < most && !database.expiries.empty(); ++removed) {
      const auto [expiry, key] = *database.expiries.begin();
      if (expiry > now_) break;
      const Selection selection(*this, number);
      const HashedKey hashed(key);
      remove(hashed.hash, *database.keys.find(hashed));
    }
  }
  return removed;
}

bool KvStore::remove_more_expired() {
  const std::size_t removed = remove_expired_keys(std::min(expired_removed_for_memory, may_remove_));
  may_remove_ -= removed;
  return removed > 0;
}

void KvStore::prefetch(std::span<const std::uint64_t> table_hashes) const {
  static constexpr std::size_t at_most = 512;  // bytes; the processor itself prefetches the rest of a longer value
  selected_->keys.prefetch(table_hashes, [](const KvEntry& entry) {
    const auto* const string = value_as<StringValue>(entry.value);
    if (string != nullptr) prefetch_bytes(string->text().data(), std::min(string->bytes(), at_most));
  });
}

void KvStore::prefetch_removal(std::string_view key) const {
  if (!removed_.empty()) prefetch_bytes(&removed_[removal_place(hash_bytes(key))], 1);
}

KvStore::Entry* KvStore::find(const HashedKey& key) {
  Entry* const entry = selected_->keys.find(key);
  if (entry == nullptr || !is_expired_key(*entry)) return entry;
  remove(key.hash, *entry);
  return nullptr;
}

std::uint64_t KvStore::share(std::uint64_t key_hash, const KvEntry& entry) const {
  return mix(key_hash + salt() + mix(hash_of(entry.value) + static_cast<std::uint64_t>(entry.expiry)));
}

// Subtracts an entry from the store's hash and memory count. Called before each change of an entry.
void KvStore::subtract_from_totals(std::uint64_t key_hash, const Entry& entry) {
  selected_->keys.before_change(entry);
  if (key_observer_ != nullptr) key_observer_->key_changed(key_hash);
  selected_->hash -= share(key_hash, entry.second.value);
  selected_->contents -= entry.first.size() + memory_of(entry.second.value.value);
  if (const auto* stream = value_as<StreamValue>(entry.second.value.value))
    selected_->consumer_memory -= stream->consumer_memory();
}

void KvStore::add_to_totals(std::uint64_t key_hash, const Entry& entry) {
  if (key_observer_ != nullptr) key_observer_->key_changed(key_hash);
  used_ = std::max(used_, selected_number_ + 1);
  selected_->hash += share(key_hash, entry.second.value);
  selected_->contents += entry.first.size() + memory_of(entry.second.value.value);
  if (const auto* stream = value_as<StreamValue>(entry.second.value.value))
    selected_->consumer_memory += stream->consumer_memory();
}

void KvStore::record_made(const Entry& entry) { undo_->made(entry); }
void KvStore::record_edit(const Entry& entry, ByteRange written) { undo_->editing_string(entry, written); }
Journal* KvStore::journal_for(const Entry& entry) { return undo_->editing_collection(entry); }

// Finds or creates the key's entry, leaves it out of the store's hash and memory count, and marks it as changed now.
// The entry may still have its old value.
KvStore::Entry& KvStore::replace(const HashedKey& key) {
  const auto [entry, is_new] = selected_->keys.make(key);
  if (!is_new) subtract_from_totals(key.hash, *entry);
  if (undo_ != nullptr) is_new ? undo_->made(*entry) : undo_->replacing(*entry);
  if (!is_new) forget_expiry(*entry);
  entry->second.value.changed = index_;
  return *entry;
}

KvStore::Entry& KvStore::replace_by_text(const HashedKey& key, std::string_view text) {
  Entry& entry = replace(key);
  KvValue& value = entry.second.value.value;
  if (!std::holds_alternative<StringValue>(value)) value = StringValue();
  std::get<StringValue>(value).assign(text);
  return entry;
}

KvStore::Entry& KvStore::set(const HashedKey& key, std::string_view text) {
  Entry& entry = replace_by_text(key, text);
  add_to_totals(key.hash, entry);
  return entry;
}

void KvStore::set(const HashedKey& key, std::string_view text, std::int64_t expiry) {
  Entry& entry = replace_by_text(key, text);
  if (expiry <= now_) return drop(key.hash, entry);
  entry.second.value.expiry = expiry;
  if (expiry != never) selected_->expiries.insert(Expiry(expiry, entry.first));
  add_to_totals(key.hash, entry);
}

KvStore::Entry& KvStore::put(const HashedKey& key, KvValue value, std::int64_t expiry) {
  Entry& entry = replace(key);
  // Moves the old value out first: a string keeps its buffer when a short one is assigned to it.
  std::ignore = std::exchange(entry.second.value.value, std::move(value));
  entry.second.value.expiry = expiry;
  if (expiry != never) selected_->expiries.insert(Expiry(expiry, entry.first));
  add_to_totals(key.hash, entry);
  return entry;
}

void KvStore::set_expiry(Entry& entry, std::int64_t expiry) {
  const std::uint64_t key_hash = hash_bytes(entry.first);
  if (expiry <= now_) return remove(key_hash, entry);
  subtract_from_totals(key_hash, entry);
  if (undo_ != nullptr) undo_->changing_expiry(entry);
  forget_expiry(entry);
  entry.second.value.expiry = expiry;
  if (expiry != never) selected_->expiries.insert(Expiry(expiry, entry.first));
  entry.second.value.changed = index_;
  add_to_totals(key_hash, entry);
}

void KvStore::forget_expiry(Entry& entry) {
  std::int64_t& expiry = entry.second.value.expiry;
  if (expiry == never) return;
  selected_->expiries.erase(Expiry(expiry, entry.first));
  expiry = never;
}

void KvStore::move(Entry& from, DatabaseNumber database, const HashedKey& to) {
  const std::uint64_t key_hash = hash_bytes(from.first);
  subtract_from_totals(key_hash, from);
  const std::int64_t expiry = from.second.value.expiry;
  KvValue value = std::move(from.second.value.value);
  drop(key_hash, from);
  if (undo_ != nullptr) undo_->renaming();
  const Selection selection(*this, database);
  put(to, std::move(value), expiry);
}

void KvStore::erase(Entry& entry) { remove(hash_bytes(entry.first), entry); }

void KvStore::remove(std::uint64_t key_hash, Entry& entry) {
  subtract_from_totals(key_hash, entry);
  drop(key_hash, entry);
}

Index KvStore::index_at(std::int64_t expiry) const {
  return std::ranges::lower_bound(times_, expiry, {}, [](const auto& time) { return time.first; })->second;
}

// An expired key counts as removed when it expired, not now. Returns what the key's place has held before.
Index KvStore::note_removal(std::uint64_t key_hash, const Entry& entry) {
  const Index gone = is_expired_key(entry) ? index_at(entry.second.value.expiry) : index_;
  if (removed_.empty()) removed_.resize(removal_places);
  Index& last_gone = removed_[removal_place(key_hash)];
  return std::exchange(last_gone, std::max(last_gone, gone));
}

// Removes an entry that `subtract_from_totals` has already subtracted.
void KvStore::drop(std::uint64_t key_hash, Entry& entry) {
  const Index last_gone = note_removal(key_hash, entry);
  if (undo_ != nullptr) undo_->erasing(entry, last_gone);
  forget_expiry(entry);
  selected_->keys.erase(entry);
}

void KvStore::clear() {
  for (DatabaseNumber number = 0; number < used_; ++number) {
    const Selection selection(*this, number);
    clear_selected();
  }
}

void KvStore::clear_selected() {
  Database& database = *selected_;
  if (undo_ != nullptr) {
    for (; !database.keys.empty(); count_work())
      erase(database.keys.at(database.keys.size() - 1));
    return;
  }
  // Before there were databases, every watched key counted as changed, even one that has never existed.
  if (!has_databases() || database.keys.size() > max_remembered_at_clear) {
    database.cleared = index_;
  } else {
    for (std::size_t i = 0; i < database.keys.size(); ++i)
      note_removal(hash_bytes(database.keys.at(i).first), database.keys.at(i));
  }
  if (database.keys.empty()) return;
  if (key_observer_ != nullptr) key_observer_->all_keys_changed();
  auto cleared = std::make_unique<ClearedKeys>();
  cleared->expiries.swap(database.expiries);
  cleared->keys = database.keys.clear();
  // After an earlier `clear` in the same batch there are only a few new keys, which are freed at once.
  if (database.cleared_keys == nullptr) database.cleared_keys = std::move(cleared);
  database.hash = 0;
  database.contents = 0;
  database.consumer_memory = 0;
}

std::vector<std::unique_ptr<ClearedKeys>> KvStore::take_cleared_keys() {
  std::vector<std::unique_ptr<ClearedKeys>> all;
  for (Database& database : used_databases()) {
    if (database.cleared_keys != nullptr) all.push_back(std::move(database.cleared_keys));
  }
  return all;
}

std::size_t KvStore::total_keys() const {
  std::size_t sum = 0;
  for (const Database& database : used_databases())
    sum += database.keys.size();
  return sum;
}

std::size_t KvStore::count_expired(std::int64_t time) const {
  std::size_t sum = 0;
  for (const Database& database : used_databases())
    sum += database.count_expired(time);
  return sum;
}

std::uint64_t KvStore::hash() const {
  std::uint64_t sum = subscribers_.hash() + scripts_.hash();
  for (const Database& database : used_databases())
    sum += database.hash;
  return sum;
}

std::uint64_t KvStore::memory() const {
  std::uint64_t sum = scripts_.memory();
  for (const Database& database : used_databases())
    sum += database.contents + database.keys.size() * key_overhead + database.expiries.size() * expiry_overhead;
  return sum;
}

std::uint64_t KvStore::consumer_memory() const {
  std::uint64_t sum = 0;
  for (const Database& database : used_databases())
    sum += database.consumer_memory;
  return sum;
}

bool KvStore::depends_on_time() const {
  return std::ranges::any_of(used_databases(), [](const Database& database) {
    return !database.expiries.empty() || database.consumer_memory > 0;
  });
}

bool KvStore::changed_since(const HashedKey& key, Index index) const {
  const Entry* const entry = look(key);
  if (entry != nullptr) {
    const KvEntry& value = entry->second.value;
    return value.changed > index || (is_expired_key(*entry) && index_at(value.expiry) > index);
  }
  return cleared() > index || (!removed_.empty() && removed_[removal_place(key.hash)] > index);
}

// What a snapshot contains of a store besides its keys.

namespace {

// Ascending numbers are stored as differences.
void append_step(std::string& out, std::uint64_t& last, std::uint64_t next) {
  append_number(out, next - last);
  last = next;
}

bool take_step(std::string_view& bytes, std::uint64_t& last) {
  const auto step = take_number(bytes);
  last += step.value_or(0);
  return step.has_value();
}

}  // namespace

void KvStore::append_history(std::string& out) const {
  append_number(out, index_.value());
  append_number(out, databases_->front().cleared.value());
  append_number(out, times_.size());
  std::uint64_t last_time = 0;
  std::uint64_t last_index = 0;
  for (const auto& [time, index] : times_) {
    append_step(out, last_time, static_cast<std::uint64_t>(time));
    append_step(out, last_index, index.value());
  }
  append_number(out,
                static_cast<std::uint64_t>(std::ranges::count_if(removed_, [](Index at) { return at > Index(); })));
  std::uint64_t last_place = 0;
  for (std::size_t place = 0; place < removed_.size(); ++place) {
    if (removed_[place] == Index()) continue;
    append_step(out, last_place, place);
    append_number(out, removed_[place].value());
  }
}

bool KvStore::restore_history(std::string_view& bytes) {
  const auto index = take_number(bytes);
  const auto cleared = take_number(bytes);
  if (!index || !cleared) return false;
  index_ = Index(*index);
  for (Database& database : *databases_)
    database.cleared = Index();
  databases_->front().cleared = Index(*cleared);
  return restore_times(bytes) && restore_removed(bytes);
}

// The last of the times is the log's current time.
bool KvStore::restore_times(std::string_view& bytes) {
  times_.clear();
  now_ = 0;
  const auto count = take_count(bytes);
  if (!count || *count > times_kept) return false;
  std::uint64_t time = 0;
  std::uint64_t index = 0;
  for (std::size_t i = 0; i < *count; ++i) {
    if (!take_step(bytes, time) || !take_step(bytes, index)) return false;
    const auto next = static_cast<std::int64_t>(time);
    if (i > 0 && next <= now_) return false;
    now_ = next;
    times_.emplace_back(now_, Index(index));
  }
  return true;
}

bool KvStore::restore_removed(std::string_view& bytes) {
  removed_.clear();
  const auto count = take_count(bytes);
  if (!count) return false;
  if (*count > 0) removed_.resize(removal_places);
  std::uint64_t place = 0;
  for (std::size_t i = 0; i < *count; ++i) {
    const bool has_place = take_step(bytes, place);
    const auto index = take_number(bytes);
    if (!has_place || !index || place >= removal_places) return false;
    removed_[place] = Index(*index);
  }
  return true;
}

bool KvStore::restore(const HashedKey& key, KvValue value, std::int64_t expiry, Index changed) {
  const auto [entry, is_new] = selected_->keys.make(key);
  if (!is_new) return false;
  entry->second.value.value = std::move(value);
  entry->second.value.expiry = expiry;
  entry->second.value.changed = changed;
  if (expiry != never) selected_->expiries.insert(Expiry(expiry, entry->first));
  add_to_totals(key.hash, *entry);
  return true;
}

}  // namespace keelkv
