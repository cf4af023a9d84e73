#pragma once

#include <exception>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"

namespace keel::multi {

// Calls `call` for each item, even if a user's callback throws. The last exception is thrown again at the end.
template <class Items, class Call>
void run_for_each(Items& items, Call call) {
  std::exception_ptr thrown;
  for (auto& item : items) {
    try {
      call(item);
    } catch (...) {
      thrown = std::current_exception();
    }
  }
  if (thrown) std::rethrow_exception(thrown);
}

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
    close_bundles();
    add(std::forward<Call>(task));
  }
  // A bundle is one task for many items, such as messages. This returns the open bundle of its type, or sends a new one
  // that is made from `arguments`. The other executor calls its `unpack`. Add to it at once: `send` and `flush` close
  // all bundles, so that no item overtakes a task. Items of different types are not ordered. Not for a direct channel.
  template <class Bundle, class... Arguments>
  [[nodiscard]] Bundle& bundle(Arguments&... arguments) {
    static char type = 0;  // only its address counts
    for (const OpenBundle& each : open_) {
      if (each.type == &type) return *static_cast<Bundle*>(each.bundle);
    }
    auto made = std::make_unique<Bundle>(arguments...);
    Bundle& opened = *made;
    add([made = std::move(made)] { made->unpack(); });
    open_.push_back({&type, &opened});
    return opened;
  }
  void close_bundles() { open_.clear(); }
  // Sends the batched tasks now, without waiting for the end of the round.
  void flush();

 private:
  struct OpenBundle {
    const void* type;
    void* bundle;
  };

  void add(Task task);

  Executor& from_;
  Executor& to_;
  std::vector<Task> batch_;
  std::vector<OpenBundle> open_;  // owned by tasks in `batch_`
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
  // A function for the loop, which runs `done` unless this object was cleared or destroyed. Any thread may destroy it.
  template <class T>
  [[nodiscard]] auto hold(Completion<T> done) {
    const auto kept = std::make_shared<Completion<T>>(std::move(done));
    return [this, weak = std::weak_ptr(kept), place = held_.insert(held_.end(), kept)](Result<T> result) {
      const auto waiting = weak.lock();
      if (waiting == nullptr) return;
      held_.erase(place);
      if (*waiting) (*waiting)(std::move(result));
    };
  }
  // The same for the other thread to call.
  template <class T, class Sender>
  [[nodiscard]] auto hold(Sender& to_loop, Completion<T> done) {
    return [&to_loop, held = hold<T>(std::move(done))](Result<T> result) {
      to_loop.send([held, result = std::move(result)]() mutable { held(std::move(result)); });
    };
  }
  // A completion's destructor may call this object.
  void clear() { (void)std::exchange(held_, {}); }

 private:
  std::list<std::shared_ptr<void>> held_;
};

}  // namespace keel::multi
