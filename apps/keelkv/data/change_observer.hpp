#pragma once

#include <cstdint>
#include <utility>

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

// A collection's observer, if any. Copies of the collection have none.
template <class Elements>
class Observed {
 public:
  Observed() = default;
  Observed(const Observed&) {}
  Observed& operator=(const Observed&) = delete;

  void set(ChangeObserver<Elements>* observer) const { observer_ = observer; }
  [[nodiscard]] explicit operator bool() const { return observer_ != nullptr; }
  void before_change(std::uint64_t position) const {
    if (observer_ != nullptr) [[unlikely]]
      observer_->before_change(position);
  }
  void before_clear(Elements& elements) const {
    if (observer_ != nullptr) [[unlikely]]
      std::exchange(observer_, nullptr)->take(std::move(elements));
  }

 private:
  mutable ChangeObserver<Elements>* observer_ = nullptr;  // observing does not change the collection
};

}  // namespace keelkv
