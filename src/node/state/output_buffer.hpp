#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "keel/raft/output.hpp"

namespace keel {

// Keeps an Output between turns, so that Raft::take_output can reuse its memory.
class OutputBuffer {
 public:
  enum class Users : std::uint8_t { one, many };
  // Raft swaps its vectors with those of the Output. Among many nodes, each would in time hold the largest vector that
  // any has needed, so only vectors up to this capacity are passed on.
  static constexpr std::size_t max_shared_capacity = 8;

  explicit OutputBuffer(Users users) : users_(users) {}

  // A second borrower gets another object.
  [[nodiscard]] std::unique_ptr<Output> borrow() { return kept_ ? std::move(kept_) : std::make_unique<Output>(); }
  void give_back(std::unique_ptr<Output> output) {
    // The next turn may come when the messages have left the processor's cache.
    output->send.clear();
    output->send_after_write.clear();
    if (users_ == Users::many) {
      drop_if_large(output->send);
      drop_if_large(output->send_after_write);
      drop_if_large(output->reads_ready);
      drop_if_large(output->events);
      if (output->write) drop_if_large(output->write->batch.entries);
    }
    kept_ = std::move(output);
  }
  void release_memory() { kept_.reset(); }

 private:
  template <class T>
  static void drop_if_large(std::vector<T>& items) {
    if (items.capacity() > max_shared_capacity) items = std::vector<T>();
  }

  const Users users_;
  std::unique_ptr<Output> kept_;
};

}  // namespace keel
