#pragma once

#include <algorithm>
#include <cstdint>

#include "keelkv/data/glob.hpp"
#include "keelkv/data/kv_store.hpp"

namespace keelkv {

// The store as seen by one read: without expired keys.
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
  [[nodiscard]] std::size_t size() {
    const std::size_t dead = store_.count_dead(store_.now());
    found_due_ = found_due_ || store_.count_dead(now_) > dead;
    return store_.keys().size() - dead;
  }
  [[nodiscard]] std::int64_t now() const { return now_; }
  [[nodiscard]] std::uint64_t random() { return mix(random_++); }
  // Shared by all commands that read through this view.
  [[nodiscard]] GlobSteps& pattern_steps() { return pattern_steps_; }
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
  std::size_t repeating_ = 0;
  bool found_due_ = false;
};

}  // namespace keelkv
