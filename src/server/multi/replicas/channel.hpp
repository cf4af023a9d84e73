#pragma once

#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"

namespace keel::multi {

// Posts the tasks as one. If a user's callback throws, the remaining tasks still run.
void post_batch(Executor& to, std::vector<Task> batch);

// Carries tasks from one executor to another, in order. All tasks of one round of the sender's loop travel together, so
// threads meet once per batch. Use it on the sender's executor, whose tasks must be destroyed before it.
class Channel {
 public:
  Channel(Executor& from, Executor& to) : from_(from), to_(to) {}

  // Whether both ends are the same executor. Tasks then run inside `send`.
  [[nodiscard]] bool is_direct() const { return &from_ == &to_; }

  template <class Call>
  void send(Call&& task) {
    if (is_direct()) return task();
    add(std::forward<Call>(task));
  }
  // Sends the batched tasks now, without waiting for the end of the round.
  void flush();

 private:
  void add(Task task);

  Executor& from_;
  Executor& to_;
  std::vector<Task> batch_;
};

// The two channels between a host's own executor and the executor of one loop of groups.
struct Bridge {
  Bridge(Executor& host, Executor& loop) : to_loop(host, loop), to_host(loop, host) {}

  Channel to_loop;
  Channel to_host;
};

// Keeps completions on their loop while another thread works. They hold objects that no other thread may destroy.
class HeldCompletions {
 public:
  // A function for the other thread, which runs `done` on the loop unless this object was cleared or destroyed.
  template <class T, class Sender>
  [[nodiscard]] auto hold(Sender& to_loop, Completion<T> done) {
    const auto kept = std::make_shared<Completion<T>>(std::move(done));
    const auto place = held_.insert(held_.end(), kept);
    return [this, &to_loop, weak = std::weak_ptr(kept), place](Result<T> result) {
      to_loop.send([this, weak, place, result = std::move(result)]() mutable {
        const auto waiting = weak.lock();
        if (waiting == nullptr) return;
        held_.erase(place);
        if (*waiting) (*waiting)(std::move(result));
      });
    };
  }
  // A completion's destructor may call this object.
  void clear() { (void)std::exchange(held_, {}); }

 private:
  std::list<std::shared_ptr<void>> held_;
};

}  // namespace keel::multi
