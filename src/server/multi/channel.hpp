#pragma once

#include <utility>
#include <vector>

#include "keel/port/executor.hpp"

namespace keel::multi {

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

}  // namespace keel::multi
