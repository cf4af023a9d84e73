#pragma once

#include <vector>

#include "keel/storage/content_store.hpp"

namespace keel {

inline Error not_running() { return {ErrorCode::stopping, "no running replica uses this content store"}; }

// Runs `call` on the node's executor, from any thread.
template <class T, class Call>
void ContentStore::on_executor(Completion<T> done, Call call) {
  std::unique_lock lock(mutex_);
  if (executor_ == nullptr) {
    lock.unlock();
    return done(std::unexpected(not_running()));
  }
  executor_->post([weak = std::weak_ptr(alive_), done = std::move(done), call = std::move(call)]() mutable {
    weak.expired() ? done(std::unexpected(not_running())) : call(std::move(done));
  });
}

// A content that is being fetched from other members, one piece after the other.
struct ContentStore::Arrival {
  std::uint64_t number = 0;     // fetches start in the order of their numbers
  std::vector<NodeId> members;  // the members to ask, in order
  std::size_t asked = 0;        // the position in `members` of the member that is being asked
  int timeouts = 0;             // consecutive timeouts of the member that is being asked
  bool runs = false;
  bool is_listed = false;  // the first of `members` has said that it has the content
  Payload bytes = {};      // the whole content, filled up to `offset`
  std::uint64_t offset = 0;
  std::size_t piece = first_piece;  // the most to ask for: adapts to the speed of the network
  std::vector<Completion<void>> waiting = {};

  static constexpr std::size_t first_piece = 64u << 10;
  static constexpr std::size_t least_piece = 4u << 10;
  static constexpr std::size_t most_piece = 1u << 20;
  static constexpr int patience = 3;              // timeouts after which another member is asked
  static constexpr std::size_t most_at_once = 4;  // limits concurrent fetches, which each need memory for a content
};

}  // namespace keel
