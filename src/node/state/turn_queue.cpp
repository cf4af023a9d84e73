#include "node/state/turn_queue.hpp"

#include <algorithm>
#include <utility>

namespace keel {

void TurnQueue::add(Member& member) {
  due_.push_back(&member);
  newest_ = is_in_turn_ ? nullptr : &member;
  post();
}

void TurnQueue::remove(const Member& member) {
  std::ranges::replace(due_, &member, nullptr);
  std::ranges::replace(running_, &member, nullptr);
  if (newest_ == &member) newest_ = nullptr;
}

void TurnQueue::post() {
  if (std::exchange(is_posted_, true)) return;
  executor_.post([weak = std::weak_ptr(self_)] {
    if (const auto self = weak.lock()) (*self)->run_all();
  });
}

// Members that are added meanwhile wait for the next task, so that sockets get their turn. No turn may run the
// executor's tasks itself, which holds because a host owns its loops.
void TurnQueue::run_all() {
  is_posted_ = false;
  newest_ = nullptr;
  forget_time();
  running_.insert(running_.end(), due_.begin(), due_.end());
  due_.clear();
  try {
    for (Member*& member : running_) {
      if (member != nullptr) take_turn(*std::exchange(member, nullptr), false);
    }
  } catch (...) {
    forget_time();
    post();  // for the members after the one that has thrown
    throw;
  }
  forget_time();
  running_.clear();
}

void TurnQueue::take_newest_turn() {
  due_.pop_back();
  take_turn(*std::exchange(newest_, nullptr), true);
}

void TurnQueue::take_turn(Member& member, bool follows_input) {
  struct InTurn {
    bool& flag;
    ~InTurn() { flag = false; }
  };
  const InTurn in_turn{is_in_turn_ = true};
  member.take_turn(follows_input);
}

}  // namespace keel
