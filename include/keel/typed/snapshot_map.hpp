// A map for the large parts of a TypedMachine's state. See docs/guide/typed-commands.md.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>
#include <memory>
#include <stdexcept>
#include <utility>

#include "keel/typed/entry_index.hpp"
#include "keel/typed/snapshot_draft.hpp"

namespace keel {
namespace detail {

// The parameter of a lookup: any type with a transparent comparison, and otherwise the key's.
template <bool IsTransparent>
struct Lookup {
  template <class Given, class Key>
  using Type = Key;
};
template <>
struct Lookup<true> {
  template <class Given, class Key>
  using Type = Given;
};

template <class Less>
concept Transparent = requires { typename Less::is_transparent; };

}  // namespace detail

// A std::map that a TypedMachine with the CerealCodec saves and compares in pieces, while commands go on. It has the
// same bytes and the same schema as a std::map, so a release may replace one by the other, at any depth of the state.
//
// While a snapshot is written, an entry that it has not reached is encoded as soon as a command gets a non-const
// reference to that entry. So the map must see each change:
// - Change no entry through a pointer, reference or iterator that an earlier command has obtained. Keep its key.
// - Change no entry through a const map or a const_iterator, as a `mutable` member or a unique_ptr would allow.
// - An entry's `serialize` must read only that entry. One that archives a shared_ptr does not compile.
//
// Keys must be copyable. A loop that only reads should use std::as_const, or it may encode the whole map.
//
// A large map whose keys are integers or std::string, in the default order, also keeps a hash table of its entries to
// find them sooner. That takes 20 to 45 bytes per entry, and at most 32 MiB.
//
// This is no persistent tree, because that copies the nodes which a snapshot shares. Whether a reference survives the
// next change would then depend on whether this replica is saving, and code that is right for a std::map could make
// replicas differ. A library of such trees would also become a dependency of every user's build.
template <class Key, class Value, class Less = std::less<Key>>
class SnapshotMap {
  using Map = std::map<Key, Value, Less>;
  using Frozen = detail::FrozenMap<Map>;
  template <class Given>
  using Sought = detail::Lookup<detail::Transparent<Less>>::template Type<Given, Key>;

  // On the heap, so that iterators and snapshots follow a map that is moved.
  struct Body {
    Map entries;
    std::weak_ptr<Frozen> frozen = {};  // a draft owns it, and may be destroyed on another thread
    detail::EntryIndex<Map> index = {};
  };

 public:
  using key_type = Key;
  using mapped_type = Value;
  using value_type = Map::value_type;
  using key_compare = Less;
  using size_type = std::size_t;
  using difference_type = std::ptrdiff_t;
  using reference = value_type&;
  using const_reference = const value_type&;
  using node_type = Map::node_type;
  using const_iterator = Map::const_iterator;
  using const_reverse_iterator = Map::const_reverse_iterator;

  // Stays valid as long as the iterator of a std::map does.
  class Iterator {
   public:
    using iterator_category = std::bidirectional_iterator_tag;
    using value_type = Map::value_type;
    using difference_type = std::ptrdiff_t;
    using pointer = value_type*;
    using reference = value_type&;

    Iterator() = default;
    operator const_iterator() const { return place_; }

    reference operator*() const {
      if (const auto frozen = body_->frozen.lock()) frozen->before_change(*place_);
      return *place_;
    }
    pointer operator->() const { return std::addressof(**this); }
    Iterator& operator++() { return ++place_, *this; }
    Iterator& operator--() { return --place_, *this; }
    Iterator operator++(int) { return {body_, place_++}; }
    Iterator operator--(int) { return {body_, place_--}; }
    bool operator==(const Iterator& other) const { return place_ == other.place_; }

   private:
    friend SnapshotMap;
    Iterator(Body* body, Map::iterator place) : body_(body), place_(place) {}

    Body* body_ = nullptr;
    Map::iterator place_;
  };
  using iterator = Iterator;
  using reverse_iterator = std::reverse_iterator<Iterator>;

  // What the insertion of a node returns.
  struct InsertedNode {
    iterator position;
    bool inserted;
    node_type node;
  };
  using insert_return_type = InsertedNode;

  SnapshotMap() : SnapshotMap(Map()) {}
  explicit SnapshotMap(const Less& less) : SnapshotMap(Map(less)) {}
  SnapshotMap(Map entries) : body_(std::make_unique<Body>(Body{std::move(entries)})) {
    body_->index.add_all(body_->entries);
  }
  SnapshotMap(std::initializer_list<value_type> entries, const Less& less = Less()) : SnapshotMap(Map(entries, less)) {}
  template <std::input_iterator Input>
  SnapshotMap(Input first, Input last, const Less& less = Less()) : SnapshotMap(Map(first, last, less)) {}
  SnapshotMap(const SnapshotMap& other) : SnapshotMap(other.entries()) {}
  SnapshotMap(SnapshotMap&& other) noexcept : SnapshotMap(other.key_comp()) { swap(other); }
  SnapshotMap& operator=(SnapshotMap other) noexcept { return swap(other), *this; }
  ~SnapshotMap() { clear(); }

  // For results and functions that still have a std::map.
  operator const std::map<Key, Value, Less>&() const { return entries(); }

  [[nodiscard]] bool empty() const { return entries().empty(); }
  [[nodiscard]] size_type size() const { return entries().size(); }
  [[nodiscard]] Less key_comp() const { return entries().key_comp(); }

  [[nodiscard]] iterator begin() { return wrap(body_->entries.begin()); }
  [[nodiscard]] iterator end() { return wrap(body_->entries.end()); }
  [[nodiscard]] const_iterator begin() const { return entries().begin(); }
  [[nodiscard]] const_iterator end() const { return entries().end(); }
  [[nodiscard]] const_iterator cbegin() const { return begin(); }
  [[nodiscard]] const_iterator cend() const { return end(); }
  [[nodiscard]] reverse_iterator rbegin() { return reverse_iterator(end()); }
  [[nodiscard]] reverse_iterator rend() { return reverse_iterator(begin()); }
  [[nodiscard]] const_reverse_iterator rbegin() const { return entries().rbegin(); }
  [[nodiscard]] const_reverse_iterator rend() const { return entries().rend(); }
  [[nodiscard]] const_reverse_iterator crbegin() const { return rbegin(); }
  [[nodiscard]] const_reverse_iterator crend() const { return rend(); }

  template <class Given = Key>
  [[nodiscard]] bool contains(const Sought<Given>& key) const {
    return place_of(key) != body_->entries.end();
  }
  template <class Given = Key>
  [[nodiscard]] size_type count(const Sought<Given>& key) const {
    return entries().count(key);
  }
  template <class Given = Key>
  [[nodiscard]] iterator find(const Sought<Given>& key) {
    return wrap(place_of(key));
  }
  template <class Given = Key>
  [[nodiscard]] const_iterator find(const Sought<Given>& key) const {
    return place_of(key);
  }
  template <class Given = Key>
  [[nodiscard]] iterator lower_bound(const Sought<Given>& key) {
    return wrap(body_->entries.lower_bound(key));
  }
  template <class Given = Key>
  [[nodiscard]] const_iterator lower_bound(const Sought<Given>& key) const {
    return entries().lower_bound(key);
  }
  template <class Given = Key>
  [[nodiscard]] iterator upper_bound(const Sought<Given>& key) {
    return wrap(body_->entries.upper_bound(key));
  }
  template <class Given = Key>
  [[nodiscard]] const_iterator upper_bound(const Sought<Given>& key) const {
    return entries().upper_bound(key);
  }
  template <class Given = Key>
  [[nodiscard]] std::pair<iterator, iterator> equal_range(const Sought<Given>& key) {
    return {lower_bound(key), upper_bound(key)};
  }
  template <class Given = Key>
  [[nodiscard]] std::pair<const_iterator, const_iterator> equal_range(const Sought<Given>& key) const {
    return entries().equal_range(key);
  }

  const Value& at(const Key& key) const {
    const auto known = body_->index.find(key);
    return known ? (*known)->second : entries().at(key);
  }
  Value& at(const Key& key) {
    const iterator found = find(key);
    if (found == end()) throw std::out_of_range("SnapshotMap::at: no such key");
    return found->second;
  }
  Value& operator[](const Key& key) { return try_emplace(key).first->second; }
  Value& operator[](Key&& key) { return try_emplace(std::move(key)).first->second; }

  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(const Key& key, Arguments&&... arguments) {
    if (const auto known = body_->index.find(key)) return {wrap(*known), false};
    return note_insertion(body_->entries.try_emplace(key, std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  std::pair<iterator, bool> try_emplace(Key&& key, Arguments&&... arguments) {
    if (const auto known = body_->index.find(key)) return {wrap(*known), false};
    return note_insertion(body_->entries.try_emplace(std::move(key), std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  std::pair<iterator, bool> emplace(Arguments&&... arguments) {
    return note_insertion(body_->entries.emplace(std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  iterator emplace_hint(const_iterator hint, Arguments&&... arguments) {
    const size_type before = size();
    const auto place = body_->entries.emplace_hint(hint, std::forward<Arguments>(arguments)...);
    return note_insertion({place, size() > before}).first;
  }
  template <class Given = Value>
  std::pair<iterator, bool> insert_or_assign(const Key& key, Given&& value) {
    return assign(key, std::forward<Given>(value));
  }
  template <class Given = Value>
  std::pair<iterator, bool> insert_or_assign(Key&& key, Given&& value) {
    return assign(std::move(key), std::forward<Given>(value));
  }
  std::pair<iterator, bool> insert(const value_type& entry) { return try_emplace(entry.first, entry.second); }
  std::pair<iterator, bool> insert(value_type&& entry) { return try_emplace(entry.first, std::move(entry.second)); }
  iterator insert(const_iterator hint, value_type entry) { return emplace_hint(hint, std::move(entry)); }
  void insert(std::initializer_list<value_type> more) { insert(more.begin(), more.end()); }
  template <std::input_iterator Input>
  void insert(Input first, Input last) {
    for (; first != last; ++first)
      emplace_hint(cend(), *first);
  }
  InsertedNode insert(node_type&& node) {
    auto result = body_->entries.insert(std::move(node));
    return {note_insertion({result.position, result.inserted}).first, result.inserted, std::move(result.node)};
  }
  // Takes a SnapshotMap or a std::map.
  void merge(auto&& other) {
    for (auto next = other.cbegin(); next != other.cend();) {
      if (const auto place = next++; !contains(place->first)) insert(other.extract(place));
    }
  }

  node_type extract(const_iterator place) { return body_->entries.extract(before_erase(place)); }
  node_type extract(const Key& key) {
    const const_iterator found = place_of(key);
    return found == cend() ? node_type() : extract(found);
  }
  size_type erase(const Key& key) { return extract(key).empty() ? 0 : 1; }
  iterator erase(const_iterator place) { return wrap(body_->entries.erase(before_erase(place))); }
  iterator erase(const_iterator first, const_iterator last) {
    for (auto place = first; place != last; ++place)
      before_erase(place);
    return wrap(body_->entries.erase(first, last));
  }
  // Like std::erase_if, which no other library may overload. Call it without `std::`.
  friend size_type erase_if(SnapshotMap& map, auto condition) {
    const size_type before = map.size();
    for (auto next = map.cbegin(); next != map.cend();) {
      if (const auto place = next++; condition(*place)) map.erase(place);
    }
    return before - map.size();
  }
  void clear() noexcept {
    if (const auto frozen = std::exchange(body_->frozen, {}).lock()) frozen->inherit(body_->entries);
    body_->index.clear();
    body_->entries.clear();
  }
  void swap(SnapshotMap& other) noexcept { body_.swap(other.body_); }

  friend bool operator==(const SnapshotMap& left, const SnapshotMap& right) {
    return left.entries() == right.entries();
  }

  // Only Keel calls this. Appends the present entries to `draft`, which later calls `encode(entry, draft)` for each.
  // A map that another draft still has is encoded at once.
  void freeze_into(detail::SnapshotDraft& draft, auto encode) const {
    if (empty() || !body_->frozen.expired()) {
      for (const value_type& entry : entries())
        encode(entry, draft);
      return;
    }
    // With make_shared, the weak pointer would keep the object's memory.
    const std::shared_ptr<Frozen> frozen = std::make_unique<Frozen>(entries(), std::move(encode));
    body_->frozen = frozen;
    draft.append(frozen);
  }

 private:
  [[nodiscard]] const Map& entries() const { return body_->entries; }
  [[nodiscard]] iterator wrap(Map::iterator place) { return {body_.get(), place}; }

  template <class Given>
  [[nodiscard]] Map::iterator place_of(const Given& key) const {
    if constexpr (std::same_as<Given, Key>) {
      if (const auto known = body_->index.find(key)) return *known;
    }
    return body_->entries.find(key);
  }

  // `try_emplace` leaves the value alone if the map has the key.
  template <class GivenKey, class Given>
  std::pair<iterator, bool> assign(GivenKey&& key, Given&& value) {
    const auto result = try_emplace(std::forward<GivenKey>(key), std::forward<Given>(value));
    if (!result.second) result.first->second = std::forward<Given>(value);  // NOLINT(bugprone-use-after-move)
    return result;
  }
  std::pair<iterator, bool> note_insertion(std::pair<typename Map::iterator, bool> result) {
    if (result.second) body_->index.add(body_->entries, result.first);
    if (const auto frozen = body_->frozen.lock(); frozen && result.second) frozen->after_insert(result.first->first);
    return {wrap(result.first), result.second};
  }
  const_iterator before_erase(const_iterator place) {
    if (const auto frozen = body_->frozen.lock()) frozen->before_erase(*place);
    body_->index.remove(place);
    return place;
  }

  std::unique_ptr<Body> body_;  // never null
};

}  // namespace keel
