#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <variant>
#include <vector>

#include "keel/node/node.hpp"

namespace keel {

using AppendedCallback = std::move_only_function<void(LogPosition)>;

// Results for callers. They are collected during a turn and delivered together after its work, in order. So a
// completion never runs inside the caller's own call, nor in the middle of the node's work.
class CompletionQueue {
 public:
  template <class T, class Value = Result<T>>
  void add(Completion<T>&& done, Value&& result) {
    queued_.emplace_back(std::in_place_type<Answer<T>>, std::move(done), std::forward<Value>(result));
  }
  void add(AppendedCallback appended, LogPosition position) {
    queued_.emplace_back(Notice{std::move(appended), position});
  }
  [[nodiscard]] bool empty() const { return queued_.empty(); }

  // Delivers what is queued now. What is queued meanwhile is delivered in the next turn; otherwise a caller that
  // retries after every error would block the event loop forever.
  void run() {
    if (!queued_.empty() || next_ < running_.size()) run_queued();
  }
  // Delivers everything, including what a `run` further up the stack has not reached yet.
  void run_all();

  void release_memory() {
    queued_.shrink_to_fit();
    if (next_ < running_.size()) return;
    running_ = std::vector<Item>();
    next_ = 0;
  }

  // Exceptions thrown by completions.
  [[nodiscard]] std::uint64_t caught() const { return caught_; }

 private:
  // Each item moves its parts out before the call, because a nested `run` may destroy the item.
  template <class T>
  struct Answer {
    Completion<T> done;
    Result<T> result;
    void operator()() { Completion<T>(std::move(done))(std::move(result)); }
  };
  struct Notice {
    AppendedCallback appended;
    LogPosition position;
    void operator()() { AppendedCallback(std::move(appended))(position); }
  };
  using Item = std::variant<Answer<Applied>, Answer<Index>, Answer<void>, Answer<StateCheck>,
                            Answer<std::vector<std::byte>>, Answer<AppliedEntries>, Notice>;

  void run_queued();

  std::vector<Item> queued_;
  std::vector<Item> running_;
  std::size_t next_ = 0;  // index into `running_`
  std::uint64_t caught_ = 0;
};

}  // namespace keel
