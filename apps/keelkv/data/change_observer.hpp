#pragma once

#include <cstdint>
#include <utility>

#include "keel/base/assert.hpp"

namespace keelkv {

// An observer is notified before a collection changes, so that it can read the collection as it was. `Elements` is the
// container of the elements.
template <class Elements>
class ChangeObserver {
 public:
  virtual void before_change(std::uint64_t position) = 0;
  // Takes all elements, because the collection is cleared or destroyed. This is the last call.
  virtual void take(Elements elements) = 0;

 protected:
  ~ChangeObserver() = default;
};

// The observers of one container: at most that of a snapshot and that of an UndoLog.
template <class Observer>
struct ObserverPair {
  Observer* first = nullptr;
  Observer* second = nullptr;  // null if `first` is

  void add(Observer* observer) {
    KEEL_ASSERT(second == nullptr, "a container has at most two observers");
    (first == nullptr ? first : second) = observer;
  }
  void remove(Observer* observer) {
    if (observer == first) first = second;
    second = nullptr;
  }
  template <class Place>
  void before_change(const Place& place) const {
    if (first == nullptr) [[likely]]
      return;
    first->before_change(place);
    if (second != nullptr) second->before_change(place);
  }
};

// A collection's observers. Copies of the collection have none.
template <class Elements>
class Observed {
 public:
  Observed() = default;
  Observed(const Observed&) {}
  Observed& operator=(const Observed&) = delete;

  void add(ChangeObserver<Elements>* observer) const { observers_.add(observer); }
  void remove(ChangeObserver<Elements>* observer) const { observers_.remove(observer); }
  [[nodiscard]] explicit operator bool() const { return observers_.first != nullptr; }
  void before_change(std::uint64_t position) const { observers_.before_change(position); }
  // There is only one observer then, because an UndoLog keeps the collections that it observes alive.
  void before_clear(Elements& elements) const {
    if (observers_.first != nullptr) [[unlikely]]
      std::exchange(observers_.first, nullptr)->take(std::move(elements));
  }

 private:
  mutable ObserverPair<ChangeObserver<Elements>> observers_;  // observing does not change the collection
};

}  // namespace keelkv
