#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

namespace keel {

// A queue that grows to its high-water mark and then allocates no more. Its elements occupy at most two contiguous
// runs. After a move it can only be assigned to or destroyed.
template <class T, std::size_t FirstCapacity = 2>
class Ring {
  static_assert(std::has_single_bit(FirstCapacity));

 public:
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] T& operator[](std::size_t i) { return slots_[(head_ + i) & (capacity_ - 1)]; }
  [[nodiscard]] const T& operator[](std::size_t i) const { return slots_[(head_ + i) & (capacity_ - 1)]; }
  [[nodiscard]] T& front() { return (*this)[0]; }
  [[nodiscard]] const T& front() const { return (*this)[0]; }
  [[nodiscard]] T& back() { return (*this)[size_ - 1]; }
  [[nodiscard]] const T& back() const { return (*this)[size_ - 1]; }

  void push_back(T&& value) {
    if (size_ == capacity_) grow();
    (*this)[size_++] = std::move(value);
  }
  void pop_front() {
    front() = T{};
    head_ = (head_ + 1) & (capacity_ - 1);
    --size_;
  }
  void pop_back() {
    back() = T{};
    --size_;
  }
  void clear() {
    while (!empty())
      pop_back();
  }

  // The contiguous elements starting at `i`, at most `n`.
  [[nodiscard]] std::span<const T> run(std::size_t i, std::size_t n) const {
    const std::size_t start = (head_ + i) & (capacity_ - 1);
    return {slots_.data() + start, std::min(n, capacity_ - start)};
  }

  bool operator==(const Ring& other) const {
    if (size_ != other.size_) return false;
    for (std::size_t i = 0; i < size_; ++i) {
      if (!((*this)[i] == other[i])) return false;
    }
    return true;
  }

 private:
  [[gnu::noinline]] void grow() {
    std::vector<T> larger(slots_.empty() ? FirstCapacity : slots_.size() * 2);
    for (std::size_t i = 0; i < size_; ++i)
      larger[i] = std::move((*this)[i]);
    slots_ = std::move(larger);
    capacity_ = slots_.size();
    head_ = 0;
  }

  std::vector<T> slots_;
  std::size_t capacity_ = 0;  // slots_.size(), which would cost a division; zero or a power of two
  std::size_t head_ = 0;
  std::size_t size_ = 0;
};

}  // namespace keel
