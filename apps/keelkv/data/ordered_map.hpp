#pragma once

#include <functional>
#include <map>
#include <utility>

namespace keelkv {

// A search tree that tells an observer about each change beforehand, so that the observer can read the tree as it was.
// `*` and `->` give the tree for reading. Elements do not move in memory.
template <class K, class V, class T = std::map<K, V, std::less<>>>
class OrderedMap {
 public:
  using Key = K;
  using Tree = T;
  using Element = std::pair<const K, V>;

  class Observer {
   public:
    // The key will be added, changed or erased.
    virtual void before_change(const Key& key) = 0;
    // The map is destroyed, and the observer may swap its elements out. This is the last call.
    virtual void take(Tree& tree) = 0;

   protected:
    ~Observer() = default;
  };

  OrderedMap() = default;
  OrderedMap(const OrderedMap&) = delete;
  OrderedMap& operator=(const OrderedMap&) = delete;
  ~OrderedMap() {
    if (observer_ != nullptr) observer_->take(tree_);
  }

  const Tree& operator*() const { return tree_; }
  const Tree* operator->() const { return &tree_; }

  // Null if there is no such key.
  template <class Name>
  [[nodiscard]] const V* find(const Name& key) const {
    const auto found = tree_.find(key);
    return found == tree_.end() ? nullptr : &found->second;
  }

  // The key must be new.
  V& add(const Key& key) {
    before_change(key);
    return tree_[key];
  }
  // The key must exist. Its value may be changed until the observer next reads.
  template <class Name>
  Element& change(const Name& key) {
    Element& element = *tree_.find(key);
    before_change(element.first);
    return element;
  }
  // The key must exist.
  template <class Name>
  void erase(const Name& key) {
    const auto found = tree_.find(key);
    before_change(found->first);
    tree_.erase(found);
  }

  void observe(Observer* observer) const { observer_ = observer; }

 private:
  void before_change(const Key& key) const {
    if (observer_ != nullptr) [[unlikely]]
      observer_->before_change(key);
  }

  Tree tree_;
  mutable Observer* observer_ = nullptr;  // observing does not change the map
};

}  // namespace keelkv
